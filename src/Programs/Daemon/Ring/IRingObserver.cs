using Membership.Cpg;
using Membership.Links;
using Membership.Node;
using Membership.Quorum;
using Membership.Totem;

namespace Membership.Daemon.Ring;

/// <summary>
/// Receives all events from the node and its I/O host, in order, on the ring thread. Must not block and should not allocate per message.
/// </summary>
/// <remarks>An exception from an observer stops the daemon, just like an exception from the node.</remarks>
internal interface IRingObserver : INodeObserver
{
    /// <summary>Sets the timestamp for the next events, which is the time of the input that caused them.</summary>
    /// <param name="now">The time on the ring host's clock.</param>
    /// <param name="time">The same time in CLOCK_MONOTONIC nanoseconds, as used for <c>t_ns</c> in event streams.</param>
    void SetTime(Instant now, long time)
    {
    }

    /// <summary>Reports that the node accepted a client message. The message's later delivery carries the same counter.</summary>
    void OnMessageAccepted(ulong counter)
    {
    }

    /// <summary>Reports that the node has processed the token and has either forwarded it or is holding it.</summary>
    /// <param name="duration">The time since the token arrived.</param>
    /// <param name="counters">The node's Totem counters. Must not be modified.</param>
    void OnTokenVisited(TimeSpan duration, TotemCounters counters)
    {
    }

    /// <summary>Reports an input that took at least one millisecond of CPU time on the ring thread.</summary>
    /// <param name="input">
    /// The kind of input, as named by <see cref="NodeEventFormatter.Format(in NodeInput)"/>. A command that gave the node no input is named
    /// <c>query</c>.
    /// </param>
    /// <param name="cpuTime">The CPU time that the ring thread spent on the input.</param>
    /// <param name="now">The time at which processing began.</param>
    void OnInputMeasured(string input, TimeSpan cpuTime, Instant now)
    {
    }

    /// <summary>Reports that a quorum record has been written to disk.</summary>
    void QuorumPersisted(QuorumRecord record)
    {
    }

    /// <summary>Reports an event about the sockets or the state directory that should be logged.</summary>
    void OnHostEvent(RingHostEvent hostEvent);

    /// <summary>
    /// Marks the end of a ring loop iteration, so that the observer can wake the consumers of its events. Called only if the iteration
    /// reported an event.
    /// </summary>
    void OnBatchEnd();

    /// <summary>
    /// Returns how long the ring thread should pause so that slow clients can catch up. Called after each <see cref="OnBatchEnd"/>.
    /// </summary>
    /// <remarks>The pause delays the token and therefore the whole ring, so it must not exceed <paramref name="max"/>.</remarks>
    TimeSpan GetBackpressurePause(TimeSpan max) => TimeSpan.Zero;

    /// <summary>
    /// Reports that the node has left the cluster. The only later call is the <see cref="OnBatchEnd"/> of the current iteration.
    /// </summary>
    void Left();
}

/// <summary>
/// Receives the result of each submitted message on the ring thread. One sink serves many messages, which are identified by tag.
/// </summary>
internal interface ISubmitResultSink
{
    /// <summary>
    /// Reports whether the node accepted a message. After the last result of a <see cref="Submission"/>, the caller owns its memory again.
    /// The status is never <see cref="GroupRequestStatus.QueueFull"/>, because the host waits instead. Raw ring messages, which belong to
    /// no group, use the same status values.
    /// </summary>
    void OnSubmitResult(ulong tag, SendResult result, bool isLast);
}

/// <summary>An event from the ring thread's I/O layer that should be logged.</summary>
internal abstract record RingHostEvent
{
    private RingHostEvent()
    {
    }

    /// <summary>
    /// A link's address cannot be bound. The node runs on its other links and retries every
    /// <see cref="RingHostOptions.BindRetryInterval"/>. Reported again only when the errno changes.
    /// </summary>
    public sealed record LinkNotBound(LinkId Link, string Address, int Errno, string ErrorText) : RingHostEvent;

    /// <summary>A link that previously failed to bind is now bound.</summary>
    public sealed record LinkBound(LinkId Link, string Address) : RingHostEvent;

    /// <summary>The kernel granted a smaller socket buffer than requested, so traffic bursts may cause packet loss.</summary>
    public sealed record SmallSocketBuffer(LinkId Link, int RequestedBytes, int GrantedBytes) : RingHostEvent;

    /// <summary>The kernel rejected UDP segmentation offload on a link. Datagrams are sent individually from now on.</summary>
    public sealed record SegmentationDisabled(LinkId Link, int Errno) : RingHostEvent;

    /// <summary>
    /// The TCP listener for tripwires cannot be opened on a link. UDP still works, but process crashes are detected slightly later on that
    /// link.
    /// </summary>
    public sealed record TripwireListenFailed(LinkId Link, string Address, int Errno) : RingHostEvent;

    /// <summary>The scheduling priority of the ring thread. Reported once, when the thread starts.</summary>
    /// <param name="Nice">The thread's nice value (see setpriority(2)). A lower value means a higher priority.</param>
    /// <param name="Errno">The error that prevented raising the priority, or 0 on success.</param>
    public sealed record Priority(int Nice, int Errno) : RingHostEvent;

    /// <summary>The fault injection rules changed. Contains the complete new list.</summary>
    public sealed record FaultsInjected(IReadOnlyList<FaultRule> Rules) : RingHostEvent;

    /// <summary>
    /// One input kept the ring thread busy for more than a third of <paramref name="LinkDown"/>, the timeout after which peers consider
    /// this node failed.
    /// </summary>
    public sealed record SlowInput(string Input, TimeSpan CpuTime, TimeSpan LinkDown) : RingHostEvent;

    /// <summary>A test used fault injection to suspend the ring thread.</summary>
    public sealed record Frozen(TimeSpan Duration) : RingHostEvent;
}
