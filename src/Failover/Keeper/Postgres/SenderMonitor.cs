using Membership.KeeperContract;

namespace Membership.Keeper.Postgres;

/// <summary>Judges from successive readings which secondaries keep up with the primary.</summary>
/// <param name="maxStall">A secondary that has not flushed a position within this time holds commits up.</param>
internal sealed class SenderMonitor(TimeSpan maxStall, TimeProvider time)
{
    /// <summary>A secondary that keeps stalling is not waited for again at once, or it would stall commits over and over.</summary>
    private const int StallsPerPenalty = 4;

    /// <summary>A stall counts as a repetition if the previous one ended within this many times the limit.</summary>
    private const int StallsRemembered = 12;

    private readonly Dictionary<CopyReference, (ulong Position, long Since)> _awaited = [];
    private readonly Dictionary<uint, long> _penalizedAt = [];
    private readonly Dictionary<uint, (long Since, long SeenAt)> _lastStalls = [];

    /// <summary>Forgets the waits so far, because the primary itself has been cut off.</summary>
    public void Excuse() => _awaited.Clear();

    /// <summary>Records that a secondary has held commits up.</summary>
    public void Penalize(uint node) => _penalizedAt[node] = time.GetTimestamp();

    /// <summary>Returns the secondaries that stream and do not stall.</summary>
    /// <param name="waitSet">The secondaries for which commits wait. They have every acknowledged write, so their lag is 0.</param>
    public List<CopyConnection> Judge(SenderSnapshot snapshot, IReadOnlyList<CopyReference> waitSet)
    {
        foreach (var gone in _awaited.Keys.Except(snapshot.Secondaries.Keys).ToList()) _awaited.Remove(gone);
        List<CopyConnection> connected = [];
        foreach (var (copy, flushed) in snapshot.Secondaries.OrderBy(static pair => (pair.Key.Node, pair.Key.Identity)))
        {
            var isKnown = _awaited.TryGetValue(copy, out var awaited);
            var hasKeptUp = flushed >= snapshot.Flushed
                || (isKnown && flushed >= awaited.Position && time.GetElapsedTime(awaited.Since) < maxStall);
            if (!isKnown || flushed >= awaited.Position) _awaited[copy] = awaited = (snapshot.Flushed, time.GetTimestamp());
            var isWaitedFor = waitSet.Contains(copy);
            if (isWaitedFor && time.GetElapsedTime(awaited.Since) >= maxStall)
            {
                if (_lastStalls.TryGetValue(copy.Node, out var last) && last.Since != awaited.Since
                    && time.GetElapsedTime(last.SeenAt) < maxStall * StallsRemembered)
                    Penalize(copy.Node);
                _lastStalls[copy.Node] = (awaited.Since, time.GetTimestamp());
                continue;
            }

            var isPenalized = _penalizedAt.TryGetValue(copy.Node, out var at) && time.GetElapsedTime(at) < maxStall * StallsPerPenalty;
            var lag = isWaitedFor || flushed >= snapshot.Flushed ? 0 : snapshot.Flushed - flushed;
            connected.Add(new CopyConnection(copy.Node, copy.Identity, (hasKeptUp || isWaitedFor) && !isPenalized, lag));
        }

        return connected;
    }
}
