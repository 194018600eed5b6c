using Membership.Links;
using Membership.Quorum;
using Membership.Replication;

namespace Membership.Failover.Activity;

/// <summary>Tracks how far each member's disk has stored the table in this view, and decides when a change is durable.</summary>
/// <remarks>
/// An exclusive grant takes effect only when every quorum that can form without its node includes a disk that has it. Otherwise the other
/// nodes could restart, forget the grant and make another. The queries read the current quorum state, so only a node's own actions may
/// depend on them, never the replicated state.
/// </remarks>
internal sealed class DiskAcknowledgements
{
    private readonly SortedDictionary<NodeId, LogPosition> _stored = [];
    private readonly SortedDictionary<NodeId, LogPosition> _restartLeases = [];

    /// <summary>The position of the last change that waits for disks; the default value if there is none in this view.</summary>
    public LogPosition LastAwaited { get; private set; }

    /// <summary>Returns true if absent nodes could be quorate without any member, alone or with the witness's votes.</summary>
    public static bool CanAbsentNodesAct(NodeEvidence nodes, QuorumState? quorum) => CanOthersAct([.. nodes.Members.Keys], quorum);

    /// <summary>Returns true if the only other node that can be quorate starts nothing without proof that this one is down.</summary>
    public static bool DoesPeerNeedProof(QuorumState? quorum) => quorum is { IsTwoNode: true, NodesQuorateAlone.Count: 2 };

    /// <summary>Returns true if the view has one member, and the absent nodes can be quorate only with the witness's votes.</summary>
    public static bool DoOthersNeedWitness(NodeEvidence nodes, QuorumState? quorum) =>
        nodes.Members.Count == 1 && quorum is { WitnessVotes: > 0, NodesQuorateAlone.Count: 0 } && CanAbsentNodesAct(nodes, quorum)
        && !quorum.IsQuorumWithout([.. nodes.Members.Keys], quorum.WitnessVotes);

    /// <summary>Asks the members to report when their disks have this position.</summary>
    public void Await(LogPosition position) => LastAwaited = position;

    public void AwaitRestartLease(NodeId node, LogPosition position) => _restartLeases[node] = LastAwaited = position;

    public void OnStored(NodeId node, LogPosition position)
    {
        if (!_stored.TryGetValue(node, out var before) || position.IsAfter(before)) _stored[node] = position;
    }

    public void Reset()
    {
        _stored.Clear();
        _restartLeases.Clear();
        LastAwaited = default;
    }

    /// <summary>Returns the disks that a starting grant waits for, of which it needs at least one more. Empty if it may start.</summary>
    public IReadOnlyList<NodeId> GetAwaitedDisks(NodeEvidence nodes, QuorumState? quorum, InstanceActivity instance, in Grant grant) =>
        instance.Traits.IsExclusive && grant is { Phase: GrantPhase.Starting, GrantedAt: { } position }
            ? GetAwaitedDisks(nodes, quorum, grant.Node, position)
            : [];

    /// <summary>Returns the disks that a change must still reach before the given node may rely on it. Empty if it is durable.</summary>
    public IReadOnlyList<NodeId> GetAwaitedDisks(NodeEvidence nodes, QuorumState? quorum, NodeId node, LogPosition position)
    {
        List<NodeId> awaited = [.. nodes.Members.Keys.Where(member => !HasStored(member, position))];
        if (awaited.Contains(node)) return [node];

        // In two-node mode the other node is quorate alone, but its view never becomes clear without proof that this node is down.
        if (awaited.Count == 0 || quorum is null || quorum.IsTwoNode) return [];
        return quorum.IsQuorumWithout([.. nodes.Members.Keys.Except(awaited)]) ? awaited : [];
    }

    /// <summary>Returns true if the node's restart lease is on its own disk, and on a disk of every quorum without the witness.</summary>
    public bool IsRestartLeaseStored(NodeEvidence nodes, QuorumState? quorum, NodeId node)
    {
        if (!_restartLeases.TryGetValue(node, out var position)) return false;
        List<NodeId> informed = [.. nodes.Members.Keys.Where(member => HasStored(member, position))];
        if (DoesPeerNeedProof(quorum) || DoOthersNeedWitness(nodes, quorum)) return informed.Count == nodes.Members.Count;
        return informed.Contains(node) && !CanOthersAct(informed, quorum);
    }

    public DiskAcknowledgements Copy()
    {
        var copy = new DiskAcknowledgements { LastAwaited = LastAwaited };
        foreach (var (node, position) in _stored) copy._stored.Add(node, position);
        foreach (var (node, position) in _restartLeases) copy._restartLeases.Add(node, position);
        return copy;
    }

    public bool HasStored(NodeId member, LogPosition position) => _stored.TryGetValue(member, out var stored) && !position.IsAfter(stored);

    private static bool CanOthersAct(List<NodeId> nodes, QuorumState? quorum) =>
        quorum is not null && (quorum.NodesQuorateAlone.Except(nodes).Any() || quorum.IsQuorumWithout(nodes));
}
