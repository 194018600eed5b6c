using Membership.Cpg;
using Membership.Links;
using Membership.Node;
using Membership.Quorum;
using Membership.Totem;

namespace Membership.Daemon.Ring;

/// <summary>Sees everything a node and its host report, in order, on the ring thread. Must not block and should not allocate per message.</summary>
/// <remarks>An exception thrown by an observer stops the daemon as one of the node would.</remarks>
internal interface IRingObserver : INodeObserver
{
    /// <summary>The instant of the input that caused what is reported next.</summary>
    /// <param name="now">On the clock of the host.</param>
    /// <param name="time">The same as CLOCK_MONOTONIC, nanoseconds: the <c>t_ns</c> of event streams.</param>
    void SetTime(Instant now, long time)
    {
    }

    /// <summary>The node took a message of a client; it comes back with this counter.</summary>
    void Accepted(ulong counter)
    {
    }

    /// <summary>The token was here and was passed on, or is held.</summary>
    /// <param name="duration">From its arrival to now.</param>
    /// <param name="counters">Of the node, for reading only.</param>
    void TokenVisited(TimeSpan duration, TotemCounters counters)
    {
    }

    /// <summary>An input kept the ring thread busy for at least a millisecond.</summary>
    /// <param name="input">What it was, as <see cref="Describe.Of(in NodeInput)"/> says it; a command that did not feed the node is a <c>query</c>.</param>
    /// <param name="processor">Of this thread.</param>
    /// <param name="now">When it began.</param>
    void InputTook(string input, TimeSpan processor, Instant now)
    {
    }

    /// <summary>What quorum wanted to keep is on the disk.</summary>
    void QuorumPersisted(QuorumRecord record)
    {
    }

    /// <summary>Something of the sockets or the state directory for the log.</summary>
    void HostFact(RingHostFact fact);

    /// <summary>End of one turn of the loop: whoever waits for what was reported since the last call can be woken now. Only called when something was reported.</summary>
    void BatchEnd();

    /// <summary>How long the ring thread should stand back now, for the sake of clients that cannot keep up. After each <see cref="BatchEnd"/>.</summary>
    /// <remarks>A token that comes waits meanwhile, and with it the whole ring: never longer than <paramref name="max"/>.</remarks>
    TimeSpan StandBack(TimeSpan max) => TimeSpan.Zero;

    /// <summary>The node has left; only the <see cref="BatchEnd"/> of this turn follows.</summary>
    void Left();
}

/// <summary>Learns on the ring thread what became of one submit. One object serves many submits; the tag tells them apart.</summary>
internal interface ISubmitSink
{
    /// <summary>The node's answer; after the last one of a <see cref="Submission"/> its memory belongs to the caller again. Never <see cref="GroupStatus.QueueFull"/>: the host waits instead.
    /// Messages of the raw ring are answered with the same words.</summary>
    void Submitted(ulong tag, SendResult result, bool isLast);
}

/// <summary>Things about sockets worth a line in the log.</summary>
internal abstract record RingHostFact
{
    private RingHostFact()
    {
    }

    /// <summary>The address of a link cannot be bound; tried again every <see cref="RingHostOptions.BindRetry"/>, the node runs on the others. Reported once per change of errno.</summary>
    public sealed record LinkNotBound(LinkId Link, string Address, int Errno, string What) : RingHostFact;

    /// <summary>A link that could not be bound is bound now.</summary>
    public sealed record LinkBound(LinkId Link, string Address) : RingHostFact;

    /// <summary>The kernel granted less socket buffer than asked for: bursts may be lost.</summary>
    public sealed record SmallSocketBuffer(LinkId Link, int AskedBytes, int GotBytes) : RingHostFact;

    /// <summary>Segmentation offload was refused on a link; datagrams go one by one from now on.</summary>
    public sealed record NoSegmentation(LinkId Link, int Errno) : RingHostFact;

    /// <summary>Tripwires cannot be listened for on a link (the UDP part works); crashes of processes are seen a little later there.</summary>
    public sealed record NoTripwires(LinkId Link, string Address, int Errno) : RingHostFact;

    /// <summary>The priority of the ring thread. Reported once, at its start.</summary>
    /// <param name="Nice">Its nice value, see setpriority(2); lower is favoured.</param>
    /// <param name="Errno">Why it could not be raised; 0 when it was.</param>
    public sealed record Priority(int Nice, int Errno) : RingHostFact;

    /// <summary>Injected faults changed; the whole list.</summary>
    public sealed record FaultsInjected(IReadOnlyList<FaultRule> Rules) : RingHostFact;

    /// <summary>One input kept the ring thread busy for more than a third of <paramref name="LinkDown"/>, after which the others take this node for dead.</summary>
    public sealed record SlowInput(string Input, TimeSpan Processor, TimeSpan LinkDown) : RingHostFact;

    /// <summary>The ring thread was stopped on request of a test.</summary>
    public sealed record Frozen(TimeSpan For) : RingHostFact;
}
