using Membership.Dlm;
using Membership.Links;

namespace Membership.Daemon.Fencing;

/// <summary>Detects, across successive scans of all locks, a local client that has waited a long time for a lock that no member holds. Does no I/O and reads no clock.</summary>
/// <param name="self">The id of the local node.</param>
internal sealed class LongWaits(NodeId self)
{
    /// <summary>The minimum wait that justifies fencing a node.</summary>
    public static readonly TimeSpan LongFrom = TimeSpan.FromSeconds(10);

    /// <summary>The maximum number of tracked requests. One long wait is enough to trigger fencing, and most requests wait for the same node.</summary>
    private const int FollowedMax = 1024;

    private Dictionary<(uint Session, ulong Request), Instant> _since = [];   // when each wait was first seen, as of the previous scan
    private Dictionary<(uint Session, ulong Request), Instant> _next = [];    // the same map for the scan in progress

    /// <summary>Adds one lock to the current scan.</summary>
    /// <param name="state">The lock's holders and waiters.</param>
    /// <param name="now">The current time.</param>
    public void See(LockState state, Instant now)
    {
        if (state.Lines.Any(static line => line is { Held: not null, IsLost: false })) return;   // the holder is a member and will release the lock
        foreach (var line in state.Lines.Where(line => line.Held is null && line.Session.Node == self).Take(FollowedMax - _next.Count))
            _next[(line.Session.Number, line.Request)] = _since.GetValueOrDefault((line.Session.Number, line.Request), now);
    }

    /// <summary>Clears all tracked waits. Called when no request can be waiting for a missing node.</summary>
    public void Forget() => (_since, _next) = ([], []);

    /// <summary>Finishes the current scan and returns true if a tracked request has waited at least <see cref="LongFrom"/>.</summary>
    public bool End(Instant now)
    {
        (_since, _next) = (_next, []);
        return _since.Values.Any(since => now - since >= LongFrom);
    }
}
