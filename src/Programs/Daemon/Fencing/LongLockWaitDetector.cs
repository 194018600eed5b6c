using Membership.Dlm;
using Membership.Links;

namespace Membership.Daemon.Fencing;

/// <summary>
/// Detects, across successive scans of all locks, a local client that has waited a long time for a lock that no member holds. Does no I/O
/// and reads no clock.
/// </summary>
/// <param name="self">The id of the local node.</param>
internal sealed class LongLockWaitDetector(NodeId self)
{
    /// <summary>The minimum wait that justifies fencing a node.</summary>
    public static readonly TimeSpan Threshold = TimeSpan.FromSeconds(10);

    /// <summary>
    /// The maximum number of tracked requests. One long wait is enough to trigger fencing, and most requests wait for the same node.
    /// </summary>
    private const int TrackedRequestsMax = 1024;

    // When each wait was first seen, as of the previous scan.
    private Dictionary<(uint Session, ulong Request), Instant> _previousScan = [];
    private Dictionary<(uint Session, ulong Request), Instant> _currentScan = [];    // the same map for the scan in progress

    /// <summary>Adds one lock to the current scan.</summary>
    /// <param name="state">The lock's holders and waiters.</param>
    /// <param name="now">The current time.</param>
    public void AddLockToScan(LockState state, Instant now)
    {
        // The holder is a member and will release the lock.
        if (state.Entries.Any(static line => line is { Held: not null, IsLost: false })) return;
        foreach (var line in state.Entries.Where(line => line.Held is null && line.Session.Node == self)
            .Take(TrackedRequestsMax - _currentScan.Count))
            _currentScan[(line.Session.Number, line.Request)] = _previousScan.GetValueOrDefault((line.Session.Number, line.Request), now);
    }

    /// <summary>Clears all tracked waits. Called when no request can be waiting for a missing node.</summary>
    public void Reset() => (_previousScan, _currentScan) = ([], []);

    /// <summary>Finishes the current scan and returns true if a tracked request has waited at least <see cref="Threshold"/>.</summary>
    public bool FinishScan(Instant now)
    {
        (_previousScan, _currentScan) = (_currentScan, []);
        return _previousScan.Values.Any(since => now - since >= Threshold);
    }
}
