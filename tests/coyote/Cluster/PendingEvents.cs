using Membership.Virtual;

namespace Membership.Exploration.Cluster;

/// <summary>The pending simulation events, unsorted. The explorer inspects all of them and removes the one that it chooses.</summary>
internal sealed class PendingEvents : IEventScheduler
{
    private ScheduledEvent[] _events = new ScheduledEvent[64];

    public int Count { get; private set; }

    public long NextEventTime => _events[FindEarliest()].At;

    public ref readonly ScheduledEvent this[int index] => ref _events[index];

    public void Push(in ScheduledEvent due)
    {
        if (Count == _events.Length) Array.Resize(ref _events, Count * 2);
        _events[Count++] = due;
    }

    public ScheduledEvent Pop() => RemoveAt(FindEarliest());

    /// <summary>Removes and returns the event at an index. The last event moves into its slot.</summary>
    public ScheduledEvent RemoveAt(int index)
    {
        var taken = _events[index];
        _events[index] = _events[--Count];
        _events[Count] = default;
        return taken;
    }

    private int FindEarliest()
    {
        var first = 0;
        for (var i = 1; i < Count; i++)
        {
            if (IsBefore(_events[i], _events[first])) first = i;
        }
        return first;
    }

    public static bool IsBefore(in ScheduledEvent left, in ScheduledEvent right) =>
        left.At != right.At ? left.At < right.At : left.TieBreaker < right.TieBreaker;
}
