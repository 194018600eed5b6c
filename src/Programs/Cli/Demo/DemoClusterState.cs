using System.Buffers.Binary;
using System.Net;
using Membership.V1;

namespace Membership.Cli.Demo;

/// <summary>The demo's current knowledge of one node.</summary>
internal sealed class DemoNodeState(int id)
{
    /// <summary>The node id, starting at 1.</summary>
    public int Id { get; } = id;

    /// <summary>The daemon's process id, or null while the daemon is not running.</summary>
    public int? ProcessId { get; set; }

    /// <summary>The node's current regular view, or null while its event stream is disconnected.</summary>
    public View? View { get; set; }

    /// <summary>Whether the node is in a transitional view, between two regular views.</summary>
    public bool IsInTransitionalView { get; set; }

    /// <summary>The node's latest status, or null if the last status request got no response.</summary>
    public GetStatusResponse? Status { get; set; }

    /// <summary>The number of messages that the node has delivered since the demo started, across daemon restarts.</summary>
    public long DeliveredCount { get; set; }

    /// <summary>The node's recent delivery rate, in messages per second.</summary>
    public double DeliveriesPerSecond { get; set; }

    /// <summary>The node's resource table. Null until the node reports it and while its daemon is not running.</summary>
    public ResourceTable? Resources { get; set; }

    /// <summary>When the node's freeze ends, as a timestamp of the demo's clock, or null if it is not frozen.</summary>
    public long? FrozenUntil { get; set; }

    /// <summary>The members of the node's view in ascending order. Empty if it has no view.</summary>
    public IReadOnlyList<int> ViewMembers => View is null ? [] : [.. View.Members.Select(member => (int)member.Node)];

    internal long DeliveredAtLastSample { get; set; }

    internal long LastSampleAt { get; set; }
}

/// <summary>
/// The demo's model of the cluster. Owned by one event loop, which updates it from events. The screen, the scripts and the log read it.
/// </summary>
internal sealed class DemoClusterState
{
    /// <summary>The maximum number of recent log entries kept for the screen.</summary>
    public const int LogEntriesMax = 200;

    private static readonly TimeSpan RateWindow = TimeSpan.FromSeconds(1);
    private readonly TimeProvider _time;
    private readonly long _startedAt;
    private readonly List<DemoLogEntry> _logEntries = [];

    /// <summary>
    /// Creates the state for nodes 1 to <paramref name="nodes"/>, all stopped. <paramref name="service"/> is the demo service's address, or
    /// null if there is no service.
    /// </summary>
    public DemoClusterState(int nodes, TimeProvider time, IPEndPoint? service = null)
    {
        ServiceAddress = service;
        _time = time;
        _startedAt = time.GetTimestamp();
        Nodes = [.. Enumerable.Range(1, nodes).Select(id => new DemoNodeState(id) { LastSampleAt = _startedAt })];
        Availability = new AvailabilityTracker(time);
    }

    /// <summary>All nodes in ascending id order.</summary>
    public IReadOnlyList<DemoNodeState> Nodes { get; }

    /// <summary>Verifies that the nodes deliver messages in the same order.</summary>
    public DeliveryOrderVerifier OrderVerifier { get; } = new();

    /// <summary>The address of the demo service, or null if there is no service.</summary>
    public IPEndPoint? ServiceAddress { get; }

    /// <summary>Tracks the responses of the demo service.</summary>
    public AvailabilityTracker Availability { get; }

    /// <summary>
    /// The service's status from the newest resource table of any node, or null if no node has reported one. A frozen or partitioned node
    /// may have an older table.
    /// </summary>
    public ResourceStatus? ServiceStatus => Nodes.Select(node => node.Resources).OfType<ResourceTable>()
        .MaxBy(table => (table.Era, table.Place, table.Quorate))?.Resources.FirstOrDefault(
            resource => resource.Name == DemoService.ResourceName);

    /// <summary>The currently injected faults.</summary>
    public FaultPlan Faults { get; private set; } = FaultPlan.None;

    /// <summary>The number of delivery receipts for the messages that the demo generates.</summary>
    public long ReceiptCount { get; private set; }

    /// <summary>The number of generated messages whose receipt reported a failure.</summary>
    public long FailedMessageCount { get; private set; }

    /// <summary>A description of each daemon exit that the demo did not request.</summary>
    public IReadOnlyList<string> UnexpectedExits => _unexpectedExits;

    /// <summary>The recent log entries, oldest first.</summary>
    public IReadOnlyList<DemoLogEntry> LogEntries => _logEntries;

    private readonly List<string> _unexpectedExits = [];

    /// <summary>Gets the node with the given id.</summary>
    public DemoNodeState this[int node] => Nodes[node - 1];

    /// <summary>The time since the demo started.</summary>
    public TimeSpan Elapsed => _time.GetElapsedTime(_startedAt);

    /// <summary>Returns true if the given nodes are all in the same regular view and that view has no other members.</summary>
    public bool ShareExactView(IEnumerable<int> nodes)
    {
        var wanted = nodes.Order().ToList();
        var first = this[wanted[0]].View;
        return first is not null
            && wanted.All(node =>
                this[node].View?.Id == first.Id && !this[node].IsInTransitionalView && this[node].ViewMembers.SequenceEqual(wanted));
    }

    /// <summary>Applies one event. Returns the line to log for it, or null if there is none.</summary>
    public string? Apply(DemoEvent demoEvent)
    {
        var line = UpdateState(demoEvent);
        if (line is null) return null;
        _logEntries.Add(new DemoLogEntry(Elapsed, line));
        if (_logEntries.Count > LogEntriesMax) _logEntries.RemoveAt(0);
        return line;
    }

    private string? UpdateState(DemoEvent demoEvent)
    {
        switch (demoEvent)
        {
            case DemoEvent.DaemonStarted started:
                this[started.Node].ProcessId = started.ProcessId;
                return $"n{started.Node} started (pid {started.ProcessId})";
            case DemoEvent.DaemonExited exited:
                return OnExited(exited);
            case DemoEvent.StreamOpened began:
                OrderVerifier.StartTracking(began.Node);
                return null;
            case DemoEvent.RingEventsReceived stream:
                return OnRingEvents(this[stream.Node], stream.Events);
            case DemoEvent.StreamEnded ended:
                OrderVerifier.StopTracking(ended.Node);
                this[ended.Node].View = null;
                this[ended.Node].IsInTransitionalView = false;
                return ended.Reason is null ? null : $"n{ended.Node}: event stream closed: {ended.Reason}";
            case DemoEvent.StatusPolled status:
                this[status.Node].Status = status.Response;
                return null;
            case DemoEvent.ResourceTableChanged resources:
                return OnResources(this[resources.Node], resources.Table);
            case DemoEvent.RequestCompleted completed:
                return OnRequestCompleted(completed.Result);
            case DemoEvent.StatisticsReset:
                Availability.ResetStatistics();
                return null;
            case DemoEvent.ReceiptsReceived receipts:
                ReceiptCount += receipts.Delivered;
                FailedMessageCount += receipts.Failed;
                return null;
            case DemoEvent.FaultsChanged faults:
                Faults = faults.Plan;
                return $"faults: {faults.Plan.Describe(Nodes.Count)}";
            case DemoEvent.NodeFrozen frozen:
                this[frozen.Node].FrozenUntil = _time.GetTimestamp() + (long)(frozen.Duration.TotalSeconds * _time.TimestampFrequency);
                return $"n{frozen.Node} frozen for {frozen.Duration.TotalSeconds:0.#} s";
            case DemoEvent.StepEnded step:
                return $"{(step.Failure is null ? "PASS" : "FAIL")} {step.Title}{(step.Failure is null ? "" : $": {step.Failure}")} "
                    + $"({DemoText.FormatRequestStatistics(step.Statistics)})";
            case DemoEvent.Note note:
                return note.Text;
            case DemoEvent.Tick:
                UpdateRates();
                return null;
            default:
                throw new System.Diagnostics.UnreachableException($"unknown event: {demoEvent}");
        }
    }

    private string OnExited(DemoEvent.DaemonExited exited)
    {
        var node = this[exited.Node];
        node.ProcessId = null;
        node.Status = null;
        node.View = null;
        node.Resources = null;
        node.FrozenUntil = null;
        if (exited.Expected) return $"n{exited.Node} exited (exit code {exited.Code})";
        var description = $"n{exited.Node} exited unexpectedly with exit code {exited.Code}";
        _unexpectedExits.Add(description);
        return description;
    }

    // Logs each change of the service's state or owner once, when the first node reports it.
    private string? OnResources(DemoNodeState node, ResourceTable table)
    {
        var before = ServiceStatus;
        node.Resources = table;
        return ServiceStatus is { } now && (now.State, now.Owner) != (before?.State, before?.Owner) ? DemoText.FormatService(now) : null;
    }

    private string? OnRequestCompleted(RequestResult answer)
    {
        var before = Availability.CurrentInstance;
        Availability.Add(answer);
        return Availability.CurrentInstance is { } owner && owner != before ? $"the service is responding from n{owner.Node}" : null;
    }

    private string? OnRingEvents(DemoNodeState node, IReadOnlyList<RingEvent> events)
    {
        string? line = null;
        foreach (var item in events)
        {
            switch (item.EventCase)
            {
                case RingEvent.EventOneofCase.View:
                    line = OnView(node, item.View);
                    break;
                case RingEvent.EventOneofCase.Message:
                    OnMessage(node, item.Message);
                    break;
                default:
                    break; // Ignore event types added by a newer daemon.
            }
        }

        return line;
    }

    private string? OnView(DemoNodeState node, View view)
    {
        OrderVerifier.EnterView(node.Id, view.Id);
        node.IsInTransitionalView = view.Transitional;
        if (view.Transitional) return null;
        node.View = view;
        return $"n{node.Id}: view {view.Number}, members {DemoText.FormatNodes(node.ViewMembers)}";
    }

    private void OnMessage(DemoNodeState node, RingMessage message)
    {
        node.DeliveredCount++;
        var payload = message.Sha256.Length >= sizeof(ulong) ? BinaryPrimitives.ReadUInt64BigEndian(message.Sha256.Span) : 0;
        OrderVerifier.RecordDelivery(
            node.Id, new DeliveredMessageKey(message.Seq, message.Index, message.Sender, message.Counter, payload));
    }

    private void UpdateRates()
    {
        foreach (var node in Nodes)
        {
            var passed = _time.GetElapsedTime(node.LastSampleAt);
            if (passed < RateWindow) continue;
            node.DeliveriesPerSecond = (node.DeliveredCount - node.DeliveredAtLastSample) / passed.TotalSeconds;
            node.DeliveredAtLastSample = node.DeliveredCount;
            node.LastSampleAt = _time.GetTimestamp();
            if (node.FrozenUntil < node.LastSampleAt) node.FrozenUntil = null;
        }
    }
}

/// <summary>One entry in the demo's event log.</summary>
/// <param name="At">The time since the demo started.</param>
/// <param name="Text">The description of the event.</param>
internal sealed record DemoLogEntry(TimeSpan At, string Text);
