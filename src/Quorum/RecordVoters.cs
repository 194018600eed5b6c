using Membership.Links;

namespace Membership.Quorum;

/// <summary>
/// The votes that decide when a record (an in-sync record or the table of checkpoints) is durable, and when a view cannot have missed one.
/// </summary>
/// <remarks>
/// A record has voters of its own, because an operator can give a partition quorum that shares no node with the previous quorum. The
/// record's writer makes them follow the cluster's voters by joint consensus.
/// </remarks>
/// <param name="Votes">Twice the votes of each node, plus one for the tie-breaker node, in ascending node order.</param>
/// <param name="WitnessVotes">Twice the votes of the witness, which stores no record; at most those of all nodes.</param>
/// <param name="IsPair">The cluster is in two-node mode, where each node continues alone once its peer is off.</param>
public sealed record RecordVoters(IReadOnlyList<(NodeId Node, ulong Votes)> Votes, ulong WitnessVotes, bool IsPair)
{
    private ulong Majority => ((Count(static _ => true) + WitnessVotes) / 2) + 1;

    /// <summary>Returns the voters of the cluster's current voting configuration.</summary>
    public static RecordVoters From(QuorumState quorum)
    {
        var votes =
            from member in quorum.Members
            where member.Votes > 0
            select (member.Node, (2 * member.Votes) + (member.Node == quorum.TieBreakerNode ? 1UL : 0));

        // An operator may leave the nodes fewer votes than the witness. If it were a majority alone, all nodes would be no read quorum.
        var nodeVotes = quorum.Members.Aggregate(0UL, static (sum, member) => sum + member.Votes);
        return new RecordVoters([.. votes], 2 * Math.Min(quorum.WitnessVotes, nodeVotes), quorum.IsTwoNode);
    }

    /// <summary>Returns true if a record is durable once exactly these nodes have stored it.</summary>
    /// <param name="hasStored">Whether a node has stored the record.</param>
    /// <param name="isOff">Whether an absent node has been off, or has stopped cleanly, during its current absence.</param>
    /// <param name="countsWitness">The view has the witness's votes, and every member has stored the record.</param>
    public bool IsWriteQuorum(Func<NodeId, bool> hasStored, Func<NodeId, bool> isOff, bool countsWitness) => IsPair
        ? Votes.All(voter => hasStored(voter.Node) || isOff(voter.Node))
        : Count(hasStored) + (countsWitness ? WitnessVotes : 0) >= Majority;

    /// <summary>Returns true if every write quorum includes one of the members that remember what they have stored.</summary>
    /// <param name="remembers">Whether a node is a member and has lost nothing that it stored.</param>
    /// <param name="hasStayedUp">Whether such a member's daemon has run since it last knew the newest record.</param>
    /// <param name="wasInEveryGrant">One such member has been in every ring that had the witness's votes since this record.</param>
    public bool IsReadQuorum(Func<NodeId, bool> remembers, Func<NodeId, bool> hasStayedUp, bool wasInEveryGrant) => IsPair
        ? Votes.All(voter => remembers(voter.Node)) || Votes.Any(voter => hasStayedUp(voter.Node))
        : Count(node => !remembers(node)) + (wasInEveryGrant ? 0 : WitnessVotes) < Majority;

    public bool Equals(RecordVoters? other) =>
        other is not null && (WitnessVotes, IsPair) == (other.WitnessVotes, other.IsPair) && Votes.SequenceEqual(other.Votes);

    public override int GetHashCode() => Votes.Count;

    public void Write(StateWriter writer)
    {
        writer.WriteUInt16((ushort)Votes.Count);
        foreach (var (node, votes) in Votes)
        {
            writer.WriteNodeId(node);
            writer.WriteUInt64(votes);
        }

        writer.WriteUInt64(WitnessVotes);
        writer.WriteBoolean(IsPair);
    }

    public static RecordVoters Read(ref StateReader reader)
    {
        var votes = new (NodeId, ulong)[reader.ReadCount(sizeof(ushort) + sizeof(ulong))];
        for (var i = 0; i < votes.Length; i++) votes[i] = (reader.ReadNodeId(), reader.ReadUInt64());
        return new RecordVoters(votes, reader.ReadUInt64(), reader.ReadBoolean());
    }

    private ulong Count(Func<NodeId, bool> counts) => Votes.Aggregate(0UL, (sum, voter) => sum + (counts(voter.Node) ? voter.Votes : 0));
}
