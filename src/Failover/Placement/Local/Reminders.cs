using Membership.Links;

namespace Membership.Failover.Local;

/// <summary>Timers that each submit an operation, so that a timeout takes effect at the same log position on all members.</summary>
/// <remarks>A timer's key is the operation and its delay: the same operation with another delay never inherits a deadline.</remarks>
internal sealed class Reminders
{
    private Dictionary<(Operation Operation, TimeSpan Delay), Instant> _due = [];

    /// <summary>When <see cref="Take"/> next returns something.</summary>
    public Instant Next { get; private set; } = Instant.Never;

    /// <summary>Replaces the set of timers. A timer that was already running keeps its deadline.</summary>
    public void Set(Instant now, IEnumerable<(Operation Operation, TimeSpan Delay)> wanted)
    {
        Dictionary<(Operation Operation, TimeSpan Delay), Instant> next = [];
        foreach (var timer in wanted) next[timer] = _due.TryGetValue(timer, out var due) ? due : now + timer.Delay;
        _due = next;
        UpdateNext();
    }

    /// <summary>Removes the timers that are due and returns their operations.</summary>
    public IReadOnlyList<Operation> Take(Instant now)
    {
        var taken = _due.Where(reminder => reminder.Value <= now).Select(static reminder => reminder.Key).ToList();
        foreach (var timer in taken) _due.Remove(timer);
        UpdateNext();
        return taken.ConvertAll(static timer => timer.Operation);
    }

    private void UpdateNext() => Next = _due.Count == 0 ? Instant.Never : _due.Values.Min();   // cached: read after every packet
}
