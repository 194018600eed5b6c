using Membership.Links;

namespace Membership.Failover.Local;

/// <summary>What this node will say on behalf of all when its time has come: in the order it takes effect at one place.</summary>
/// <remarks>A timer's key is the operation and its delay: the same operation with another delay never inherits a deadline.</remarks>
internal sealed class Reminders
{
    private Dictionary<(Operation Word, TimeSpan After), Instant> _due = [];

    /// <summary>When <see cref="Take"/> next returns something.</summary>
    public Instant Next { get; private set; } = Instant.Never;

    /// <summary>Exactly these are wanted from now on; the time of those that were wanted before goes on.</summary>
    public void Want(Instant now, IEnumerable<(Operation Word, TimeSpan After)> wanted)
    {
        Dictionary<(Operation Word, TimeSpan After), Instant> next = [];
        foreach (var timer in wanted) next[timer] = _due.TryGetValue(timer, out var due) ? due : now + timer.After;
        _due = next;
        NoteNext();
    }

    /// <summary>Those whose time has come, once.</summary>
    public IReadOnlyList<Operation> Take(Instant now)
    {
        var taken = _due.Where(reminder => reminder.Value <= now).Select(static reminder => reminder.Key).ToList();
        foreach (var timer in taken) _due.Remove(timer);
        NoteNext();
        return taken.ConvertAll(static timer => timer.Word);
    }

    private void NoteNext() => Next = _due.Count == 0 ? Instant.Never : _due.Values.Min();   // it is asked for after every packet
}
