using Membership.V1;

namespace Membership.Cli.Demo;

/// <summary>An event sent to the demo's event loop, which is the only owner of the cluster state.</summary>
internal abstract record DemoEvent
{
    private DemoEvent()
    {
    }

    /// <summary>A daemon was started.</summary>
    public sealed record DaemonStarted(int Node, int ProcessId) : DemoEvent;

    /// <summary>A daemon exited. <c>Expected</c> is true if the demo stopped or killed it.</summary>
    public sealed record DaemonExited(int Node, int Code, bool Expected) : DemoEvent;

    /// <summary>A node's stream of views and messages was opened.</summary>
    public sealed record StreamOpened(int Node) : DemoEvent;

    /// <summary>A batch of events arrived on a node's stream.</summary>
    public sealed record RingEventsReceived(int Node, IReadOnlyList<RingEvent> Events) : DemoEvent;

    /// <summary>
    /// A node's stream closed. <c>Reason</c> is null if the daemon exited, which <see cref="DaemonExited"/> reports separately.
    /// </summary>
    public sealed record StreamEnded(int Node, string? Reason) : DemoEvent;

    /// <summary>A status request to a node completed. The response is null if the request timed out.</summary>
    public sealed record StatusPolled(int Node, GetStatusResponse? Response) : DemoEvent;

    /// <summary>Receipts arrived for messages sent through a node.</summary>
    public sealed record ReceiptsReceived(int Node, int Delivered, int Failed) : DemoEvent;

    /// <summary>A node's resource table changed.</summary>
    public sealed record ResourceTableChanged(int Node, ResourceTable Table) : DemoEvent;

    /// <summary>A request to the demo service succeeded or failed.</summary>
    public sealed record RequestCompleted(RequestResult Result) : DemoEvent;

    /// <summary>Resets the request statistics of the demo service.</summary>
    public sealed record StatisticsReset : DemoEvent;

    /// <summary>The injected faults changed.</summary>
    public sealed record FaultsChanged(FaultPlan Plan) : DemoEvent;

    /// <summary>A node's ring thread was frozen for the given duration.</summary>
    public sealed record NodeFrozen(int Node, TimeSpan Duration) : DemoEvent;

    /// <summary>A line of text to show to the user.</summary>
    public sealed record Note(string Text) : DemoEvent;

    /// <summary>A script step finished. Carries the request statistics for the step. <c>Failure</c> is null if the step passed.</summary>
    public sealed record StepEnded(string Id, string Title, string? Failure, RequestStatistics Statistics) : DemoEvent;

    /// <summary>
    /// Registers a waiter for a condition. The event loop handles this event itself and does not apply it to the cluster state.
    /// </summary>
    public sealed record WaiterAdded(ConditionWaiter Waiter) : DemoEvent;

    /// <summary>A periodic timer tick that makes the event loop check the waiters and refresh the screen.</summary>
    public sealed record Tick : DemoEvent;
}
