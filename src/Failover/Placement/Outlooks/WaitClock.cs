using Membership.Links;
using Membership.Quorum;
using Membership.Replication;

namespace Membership.Failover.Outlooks;

/// <summary>Remembers when each wait began, so that its deadline stays the same from one description of the table to the next.</summary>
/// <param name="timers">Null for a forecast, in which every wait has just begun.</param>
internal sealed class WaitClock(ILocalTimers? timers = null)
{
    /// <summary>The time in which the members order an operation and store it, after a timer has ended.</summary>
    private static readonly TimeSpan OrderingTime = TimeSpan.FromSeconds(3);

    private Dictionary<(Wait, LogPosition), Instant> _earlier = [], _current = [];
    private Instant _now;

    public ILocalTimers? Timers => timers;

    /// <summary>Begins a description. Any wait that the previous one did not ask for has ended.</summary>
    public WaitClock At(Instant now)
    {
        (_earlier, _current, _now) = (_current, _earlier, now);
        _current.Clear();
        return this;
    }

    /// <summary>Returns the outlook of a wait.</summary>
    /// <param name="wait">The wait.</param>
    /// <param name="occasion">Distinguishes this wait from an earlier one of the same kind, such as one in another view.</param>
    /// <param name="getEnd">Returns the end of the wait's timer from the time at which the wait began.</param>
    /// <param name="remedies">The ways to end the wait without the timer.</param>
    public Outlook.Until Until(Wait wait, LogPosition occasion, Func<Instant, Instant> getEnd, IEnumerable<Remedy> remedies)
    {
        var since = _current[(wait, occasion)] = _earlier.GetValueOrDefault((wait, occasion), _now);
        return new Outlook.Until(wait, getEnd(since) + OrderingTime, remedies);
    }
}
