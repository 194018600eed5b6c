using Membership.Links;

namespace Membership.Totem;

/// <summary>The timers of the ring protocol. Each has one fixed slot, so a cancelled timer can never fire.</summary>
internal enum TotemTimer
{
    /// <summary>Fires when no token has arrived within the token timeout.</summary>
    TokenLoss,

    /// <summary>Fires to retransmit the token or commit token when there has been no sign that the successor received it.</summary>
    TokenRetransmit,

    /// <summary>Fires when the idle token must be passed on.</summary>
    Hold,

    /// <summary>Fires when a sole sender must stop keeping the token for its next message.</summary>
    Linger,

    /// <summary>Fires to request the token, or request it again, when a message is queued and the token has not arrived.</summary>
    HoldCancel,

    /// <summary>Fires to retransmit the Join message.</summary>
    Join,

    /// <summary>Fires at the consensus timeout, to exclude the nodes that have not agreed.</summary>
    Consensus,

    /// <summary>Fires when connectivity has been stable long enough to attempt a merge.</summary>
    Settle,

    /// <summary>Fires to announce this ring to reachable nodes outside it.</summary>
    Announce,

    /// <summary>Fires when a peer's hold-down (flap damping) period ends.</summary>
    HoldDown,

    /// <summary>Fires to check whether the node can leave yet, or to repeat the Leave message.</summary>
    Leave,

    /// <summary>The number of timers.</summary>
    Count,
}

/// <summary>Stores the deadline of each ring protocol timer.</summary>
internal sealed class TimerTable
{
    private readonly Instant[] _deadlines = new Instant[(int)TotemTimer.Count];
    private Instant _earliest = Instant.Never;
    private bool _isStale;

    public TimerTable() => Array.Fill(_deadlines, Instant.Never);

    /// <summary>The earliest deadline, or <see cref="Instant.Never"/> if no timer is armed.</summary>
    public Instant EarliestDeadline
    {
        get
        {
            if (!_isStale) return _earliest;
            _earliest = Instant.Never;
            foreach (var due in _deadlines)
            {
                if (due < _earliest) _earliest = due;
            }

            _isStale = false;
            return _earliest;
        }
    }

    public bool IsArmed(TotemTimer timer) => _deadlines[(int)timer] != Instant.Never;

    public Instant GetDeadline(TotemTimer timer) => _deadlines[(int)timer];

    public void Arm(TotemTimer timer, Instant at)
    {
        _deadlines[(int)timer] = at;
        _isStale = true;
    }

    public void Cancel(TotemTimer timer) => Arm(timer, Instant.Never);

    /// <summary>If the timer is due at <paramref name="now"/>, cancels it and returns true.</summary>
    public bool TryExpire(TotemTimer timer, Instant now)
    {
        if (_deadlines[(int)timer] > now) return false;
        Cancel(timer);
        return true;
    }

    /// <summary>Delays every timer that is due before <paramref name="earliest"/> until that time. Used after a local stall.</summary>
    public void PostponeAllUntil(Instant earliest)
    {
        for (var i = 0; i < _deadlines.Length; i++)
        {
            if (_deadlines[i] < earliest) _deadlines[i] = earliest;
        }

        _isStale = true;
    }
}
