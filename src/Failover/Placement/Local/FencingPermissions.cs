using Membership.Failover.Fencing;
using Membership.Links;
using Membership.Quorum;
using Membership.Replication;

namespace Membership.Failover.Local;

/// <summary>Decides whether and when this node may power off another.</summary>
/// <remarks>
/// In two-node mode, a node that started behind a partition does not fence. Otherwise each fenced node would boot and fence the healthy
/// owner, forever. The nodes of such a pair take turns (<see cref="FencingTurn"/>).
/// </remarks>
internal sealed class FencingPermissions(LocalContext context)
{
    /// <summary>After this time a node may fence one that it has never met, which lets a booting node join first.</summary>
    private static readonly TimeSpan StartupGrace = TimeSpan.FromMinutes(2);

    private readonly SortedSet<NodeId> _met = [];   // in a primary view, by this daemon or by one that it continues
    private readonly Dictionary<NodeId, Partition> _partitions = [];
    private readonly Dictionary<NodeId, PairRanks> _agreedRanks = [];   // by peer
    private Instant _startedAt = Instant.Never;
    private Instant _unobservedSince = Instant.Never;

    /// <summary>The time from which this node may fence nodes that it has never met.</summary>
    public Instant StartupGraceEnd => _startedAt == Instant.Never ? Instant.Never : _startedAt + StartupGrace;

    /// <param name="endedAt">When the previous daemon ended, which is when its peers lost this node.</param>
    public void Inherit(FencingMemory memory, Instant endedAt)
    {
        _startedAt = memory.StartedAt;
        if (memory.Peers.Any(static peer => peer.IsMet)) _unobservedSince = FailoverNode.Min(memory.UnobservedSince, endedAt);
        foreach (var peer in memory.Peers)
        {
            if (peer.IsMet) _met.Add(peer.Node);
            if (peer.Partition is { } partition) _partitions[peer.Node] = partition;
            _agreedRanks[peer.Node] = peer.Ranks;
        }
    }

    /// <summary>Returns the value that <see cref="Inherit"/> takes in the next daemon.</summary>
    public FencingMemory Remember(IReadOnlyDictionary<NodeId, string> wrongDevices) => new(
        _startedAt, _unobservedSince,
        [
            .. _met.Union(_partitions.Keys).Union(wrongDevices.Keys).Order().Select(node => new PeerMemory(
                node, _met.Contains(node), _agreedRanks.GetValueOrDefault(node),
                _partitions.TryGetValue(node, out var partition) ? partition : null, wrongDevices.GetValueOrDefault(node))),
        ]);

    public void OnView() => _met.UnionWith(context.Table.Members);

    /// <summary>Records which nodes are absent. Nodes without devices count too, as the file may gain some during a partition.</summary>
    public void Observe(Instant now, FencingPlan plan, IEnumerable<NodeId> targets)
    {
        _startedAt = FailoverNode.Min(_startedAt, now);
        foreach (var peer in context.Table.Quorum?.NodesQuorateAlone ?? [])
        {
            if (peer != context.Self && context.CanDecide && context.Table.IsMember(peer))
                _agreedRanks[peer] = context.RankRule.GetRanks(context.Self, peer);
        }

        if (!context.IsLive || plan == FencingPlan.None) return;
        foreach (var node in _met.Union(targets))
        {
            if (context.Table.IsMember(node)) _partitions.Remove(node);
            else if (!_partitions.ContainsKey(node))
                _partitions[node] = Partition.Begin(now, FailoverNode.Min(_unobservedSince, now), plan, context.Grace, GetRestartWait());
        }

        _unobservedSince = Instant.Never;
    }

    public bool MayFence(Instant now, NodeId node) =>
        !IsSpared(node) && (_met.Contains(node) || (CannotFenceBack(node) && now >= StartupGraceEnd));

    /// <summary>
    /// Returns true for a healthy member whose release is too old. The table counts it as absent, but only an operator's command fences it
    /// (invariant I77).
    /// </summary>
    public bool IsSpared(NodeId node) => context.Table.Quorum is { } quorum && quorum.OutdatedMembers.Contains(node) && !IsWantedOff(node);

    /// <summary>
    /// Returns false if fencing a member would cost the others their quorum: they would run nothing, and nobody would power the member on
    /// again. An operator's command overrides this.
    /// </summary>
    public bool KeepsQuorumWithout(NodeId node)
    {
        if (!context.Table.IsMember(node) || IsWantedOff(node)) return true;
        if (context.Table.Quorum is not { } quorum) return false;
        var votes = quorum.Members
            .Where(member => member.IsPresent && member.Node == node)
            .Aggregate(0UL, static (sum, member) => sum + member.Votes);
        return quorum.Votes >= quorum.Needed + votes;
    }

    /// <summary>Returns true if only an earlier voting configuration lets the node be quorate alone, so it has to stay off.</summary>
    public static bool MustStayOff(QuorumState? quorum, NodeId node) =>
        quorum is not null && quorum.NodesQuorateAlone.Contains(node) && !quorum.IsTwoNode;

    public bool IsWantedOff(NodeId node) => context.Table.Fencing.Records.Find(node) is { IsWantedOff: true };

    public FencingTurn GetTurn(Instant now, FenceTarget target, FencingPlan plan)
    {
        var (node, unlimited) = (target.Node, new FencingTurn(now, target.OffWithin, TimeSpan.Zero));
        if (context.Table.IsMember(node) || IsWantedOff(node)) return unlimited;
        if (!MayFence(now, node) || context.Table.Quorum is not { } quorum) return FencingTurn.None;
        if (quorum.NodesQuorateAlone.Contains(node)) return GetTurnOfPair(target);

        // A node that may have had a primary view of its own may have decided to fence this one.
        var from = quorum.PossiblyActiveAbsentNodes.Contains(node) ? now + plan.Delay : now;
        var graceEnd = context.Table.Fencing.IsUrgent(node) ? now : _partitions.GetValueOrDefault(node).GraceEnd;
        return unlimited with { From = from > graceEnd ? from : graceEnd };
    }

    private FencingTurn GetTurnOfPair(FenceTarget target)
    {
        var (peer, fencing, agreed) = (target.Node, context.Table.Fencing, _agreedRanks.GetValueOrDefault(target.Node));
        return _partitions[peer].GetTurnOfPair(
            fencing.GetTurnOfPair(context.Self, peer, agreed, context.Rank),
            fencing.GetTurnOfPair(peer, context.Self, new PairRanks(agreed.Peer, agreed.Own), agreed.Peer), target.OffWithin);
    }

    private TimeSpan GetRestartWait() => ReplicationOptions.GetLeaseExpiryWait(
        TimeSpan.FromMilliseconds(context.Table.RestartLeases.GetValueOrDefault(context.Self).Milliseconds));

    /// <summary>Returns true if the node would have no quorum after its boot, so that no loop of fencing can begin.</summary>
    private bool CannotFenceBack(NodeId node) =>
        HasMajority() || (context.Table.Quorum is { IsQuorate: true } quorum && !quorum.NodesQuorateAlone.Contains(node));

    private bool HasMajority()
    {
        var members = context.Table.Quorum?.Members ?? [];
        var present = members.Where(static member => member.IsPresent).Sum(static member => (decimal)member.Votes);
        return present * 2 > members.Sum(static member => (decimal)member.Votes);
    }
}
