using Membership.KeeperContract;

namespace Membership.Keeper.Postgres;

/// <summary>Judges from successive readings which secondaries keep up with the primary.</summary>
/// <param name="maxStall">A secondary that has not flushed a position within this time holds commits up.</param>
internal sealed class SenderMonitor(TimeSpan maxStall, TimeProvider time)
{
    /// <summary>A secondary that has stalled is not waited for again at once, or it would stall commits over and over.</summary>
    private const int StallsPerPenalty = 4;

    private readonly Dictionary<CopyReference, (ulong Position, long Since)> _awaited = [];
    private readonly Dictionary<uint, long> _stalledAt = [];

    /// <summary>Records that a secondary has held commits up.</summary>
    public void Penalize(uint node) => _stalledAt[node] = time.GetTimestamp();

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
                Penalize(copy.Node);
                continue;
            }

            var isPenalized = _stalledAt.TryGetValue(copy.Node, out var at) && time.GetElapsedTime(at) < maxStall * StallsPerPenalty;
            var lag = isWaitedFor || flushed >= snapshot.Flushed ? 0 : snapshot.Flushed - flushed;
            connected.Add(new CopyConnection(copy.Node, copy.Identity, (hasKeptUp || isWaitedFor) && !isPenalized, lag));
        }

        return connected;
    }
}
