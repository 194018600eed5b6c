namespace Membership.Failover.Local;

/// <summary>Keeps this node's rank current.</summary>
/// <remarks>The table forgets the faults of an absent node, which would then look better off although it has the same ones.</remarks>
internal sealed class RankTracker(LocalContext context, KeeperTracker keeper)
{
    private List<NotReadyResource> _sharedFaults = [];   // as of the last view with all nodes

    public void Update(IReadOnlyList<NotReadyResource> notReady)
    {
        var shared = context.RankRule.FindSharedFaults(context.Self, notReady);
        _sharedFaults = shared ?? _sharedFaults.FindAll(notReady.Contains);
        context.Rank = context.RankRule.GetRank(
            context.Self, shared is null ? notReady.Except(_sharedFaults) : notReady, context.IsLive ? null : keeper.Entries.ContainsKey);
    }
}
