using Membership.KeeperContract;

namespace Membership.Keeper.Postgres;

/// <summary>Derives the positions of a primary and its secondaries from successive readings.</summary>
internal sealed class ReplayMonitor(uint self, TimeProvider time)
{
    /// <summary>Each change goes to all nodes, and the keeper's own commits move the position of an idle database too.</summary>
    private static readonly TimeSpan PositionInterval = TimeSpan.FromSeconds(5);

    private ulong _earlierEnd;
    private List<CopyReplay> _positions = [];
    private long _sampledAt;

    /// <summary>A secondary keeps up if it has replayed what the primary had at the reading before.</summary>
    public IReadOnlyList<CopyReplay> Observe(SenderSnapshot snapshot)
    {
        List<CopyReplay> positions =
        [
            new(self, snapshot.Timeline, snapshot.Flushed, 0),
            .. from each in snapshot.Replayed.OrderBy(static each => each.Key)
               let lag = each.Value < Math.Min(_earlierEnd, snapshot.Flushed) ? snapshot.Flushed - each.Value : 0
               select new CopyReplay(each.Key, snapshot.Timeline, each.Value, lag),
        ];
        _earlierEnd = snapshot.Flushed;
        if (time.GetElapsedTime(_sampledAt) >= PositionInterval || !positions.Select(GetLag).SequenceEqual(_positions.Select(GetLag)))
            (_positions, _sampledAt) = (positions, time.GetTimestamp());
        return _positions;

        static (uint, ulong) GetLag(CopyReplay position) => (position.Node, position.LagBytes);
    }
}
