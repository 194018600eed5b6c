using Membership.Links;

namespace Membership.Testing;

/// <summary>A node that runs on virtual time. It reports its next deadline and is ticked at that time.</summary>
internal interface ITimedNode
{
    /// <summary>The time of the node's next tick, or <see cref="Instant.Never"/> while it is not running.</summary>
    Instant NextDeadline { get; }

    void OnTick();
}

/// <summary>A single-threaded discrete-event clock for a cluster. It jumps to the next due event or node deadline.</summary>
/// <remarks>
/// Events due at the same instant run in scheduling order, before that instant's node deadlines. Neither allocates memory.
/// </remarks>
/// <typeparam name="TNode">The type of the nodes to tick.</typeparam>
/// <typeparam name="TEvent">The type of the scheduled events, usually packet arrivals.</typeparam>
/// <param name="start">The initial time.</param>
internal abstract class DiscreteEventScheduler<TNode, TEvent>(Instant start = default) where TNode : class, ITimedNode
{
    /// <summary>The interval of virtual time at which a condition is polled.</summary>
    private static readonly TimeSpan ConditionPollInterval = TimeSpan.FromMilliseconds(1);

    private readonly PriorityQueue<TEvent, (long Due, long Order)> _events = new(initialCapacity: 512);
    private long _nextEventNumber;

    public List<TNode> Nodes { get; } = [];

    public Instant Now { get; private set; } = start;

    /// <summary>The scheduled events that have not run yet, in no particular order.</summary>
    protected IEnumerable<TEvent> PendingEvents => _events.UnorderedItems.Select(static pending => pending.Element);

    public void Schedule(TimeSpan delay, TEvent scheduledEvent) =>
        _events.Enqueue(scheduledEvent, ((Now + delay).Nanoseconds, _nextEventNumber++));

    /// <summary>Advances virtual time by the given duration.</summary>
    public void RunFor(TimeSpan time)
    {
        var end = Now + time;
        while (RunNext(end)) continue;
    }

    /// <summary>Advances virtual time until the condition is true. Returns false if the limit is reached first.</summary>
    public bool RunUntil(Func<bool> condition, TimeSpan limit)
    {
        for (var end = Now + limit; !condition(); RunFor(ConditionPollInterval))
        {
            if (Now >= end) return false;
        }
        return true;
    }

    /// <summary>Runs the next due event or node tick. If none is due by the end time, advances to that time and returns false.</summary>
    private bool RunNext(Instant end)
    {
        var (next, due) = (Instant.Never, default(TNode));
        foreach (var node in Nodes)
        {
            if (node.NextDeadline < next) (next, due) = (node.NextDeadline, node);
        }
        if (_events.TryPeek(out _, out var first) && first.Due <= next.Nanoseconds) (next, due) = (new Instant(first.Due), null);
        if (next > end)
        {
            Now = end;
            return false;
        }
        if (next > Now) Now = next;
        if (due is null) RunEvent(_events.Dequeue());
        else due.OnTick();
        return true;
    }

    protected abstract void RunEvent(TEvent scheduledEvent);
}
