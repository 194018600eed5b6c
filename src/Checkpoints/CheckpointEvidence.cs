using Membership.Links;
using Membership.Quorum;
using Membership.Totem;

namespace Membership.Checkpoints;

/// <summary>What the members of one view have said about their disks, and the quorums that follow from it.</summary>
internal sealed class CheckpointEvidence(View view)
{
    public NodeId[] Members { get; } = [.. view.Members.Select(static member => member.Node)];

    public SortedDictionary<NodeId, CheckpointMessage.Report> Reports { get; } = [];

    /// <summary>For each member, the witness's latest grant to a ring without it.</summary>
    public SortedDictionary<NodeId, WitnessGrantId> MissedGrants { get; } = [];

    public SortedDictionary<NodeId, ulong> StoredSteps { get; } = [];

    /// <summary>The absent nodes that were fenced, confirmed down or cleanly stopped at some time in this view.</summary>
    public SortedSet<NodeId> Off { get; } = [];

    /// <summary>The lowest member with the newest table. Valid once all have reported.</summary>
    public NodeId Donor { get; private set; }

    public CheckpointHeader? Newest { get; private set; }

    /// <summary>No member shows that a checkpoint has ever been written.</summary>
    public bool IsUnused => Newest is not { IsUsed: true } && !IsAnyDamaged;

    private bool IsAnyDamaged => Reports.Values.Any(static report => report.IsDamaged);

    public void Add(NodeId sender, CheckpointMessage.Report report)
    {
        if (!Reports.TryAdd(sender, report)) return;
        var order = Nullable.Compare(report.Header?.Position, Newest?.Position);
        if (Reports.Count == 1 || order > 0 || (order == 0 && sender < Donor)) (Donor, Newest) = (sender, report.Header);
    }

    public NodeId[] FindMissingReporters(QuorumState quorum) =>
        [.. Members.Where(node => !Reports.ContainsKey(node) && !quorum.OutdatedMembers.Contains(node))];

    /// <summary>Returns why the view must not adopt the newest table (C3), or null if it may.</summary>
    public CheckpointWait? FindAdoptionObstacle(QuorumState quorum)
    {
        if (Newest is { Voters.Count: > 0 } newest)
        {
            return IsReadQuorum(newest)
                ? FindWriteObstacle(newest.Voters, quorum)
                : new CheckpointWait(CheckpointWaitReason.ReadQuorum, [.. ListNodes(newest.Voters).Where(node => !Remembers(node))]);
        }

        NodeId[] unknown =
            [.. quorum.Members.Select(static member => member.Node).Where(node => Reports.GetValueOrDefault(node)?.IsDamaged != false)];
        if (unknown.Length == 0 && !IsAnyDamaged) return null;
        return new CheckpointWait(IsUnused ? CheckpointWaitReason.FirstTable : CheckpointWaitReason.ReadQuorum, unknown);
    }

    /// <summary>Returns why a table would not be durable even on the disks of all members, or null if it would.</summary>
    public CheckpointWait? FindWriteObstacle(IReadOnlyList<RecordVoters> voters, QuorumState quorum) =>
        IsWriteQuorum(voters, quorum, Reports.ContainsKey)
            ? null
            : new CheckpointWait(
                quorum.IsTwoNode && voters[^1].IsPair ? CheckpointWaitReason.PeerOff : CheckpointWaitReason.WriteQuorum,
                [.. ListNodes(voters).Where(node => !Reports.ContainsKey(node))]);

    public bool IsDurable(ulong step, IReadOnlyList<RecordVoters> voters, QuorumState quorum) =>
        IsWriteQuorum(voters, quorum, node => HasStored(node, step));

    public bool HasStored(NodeId node, ulong step) => StoredSteps.TryGetValue(node, out var stored) && stored >= step;

    private bool IsWriteQuorum(IReadOnlyList<RecordVoters> all, QuorumState quorum, Func<NodeId, bool> hasStored)
    {
        // A grant counts even after it has ended, such as with the witness's removal, because the absent nodes have missed it for good.
        var wasGranted = quorum.WitnessGranted || MissedGrants.Count > 0
            || (Members is [var only] && Reports.GetValueOrDefault(only) is { IsMarked: true });

        // The witness only knows which nodes were in a ring, so each of them must have the table.
        var countsWitness = wasGranted && Members.All(hasStored);
        return all.All(voters => voters.IsWriteQuorum(hasStored, node => Off.Contains(node) && !Members.Contains(node), countsWitness));
    }

    private bool IsReadQuorum(CheckpointHeader newest)
    {
        var wasInEveryGrant = MissedGrants.Any(missed => Remembers(missed.Key) && missed.Value.IsAtOrBefore(newest.Grant));
        return Members.Any(node => IsOnBranch(node) && Reports[node].IsMarked)
            || newest.Voters.All(
                voters => voters.IsReadQuorum(Remembers, node => IsOnBranch(node) && Reports[node].HasStayedUp, wasInEveryGrant));

        bool IsOnBranch(NodeId node) => Reports.GetValueOrDefault(node)?.Header?.Branch == newest.Branch;
    }

    private bool Remembers(NodeId node) => Reports.GetValueOrDefault(node)?.Header is { WasAdopted: true };

    private static IEnumerable<NodeId> ListNodes(IReadOnlyList<RecordVoters> all) =>
        all.SelectMany(static voters => voters.Votes).Select(static voter => voter.Node).Distinct().Order();
}
