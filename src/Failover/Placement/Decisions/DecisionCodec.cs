using Membership.Failover.Planner;
using Membership.Quorum;

namespace Membership.Failover;

/// <summary>Serializes the parts of the steps in a decision log.</summary>
internal static class DecisionCodec
{
    /// <summary>Writes the parts of a quorum state on which the recorded decisions depend.</summary>
    public static void Write(StateWriter writer, QuorumState quorum)
    {
        writer.WriteUInt64(quorum.Votes);
        writer.WriteUInt64(quorum.Needed);
        writer.WriteBoolean(quorum.IsTwoNode);
        writer.WriteNodeIds(quorum.NodesQuorateAlone);
        writer.WriteNodeIds(quorum.PossiblyActiveAbsentNodes);
        writer.WriteUInt16((ushort)quorum.Members.Count);
        foreach (var member in quorum.Members)
        {
            writer.WriteNodeId(member.Node);
            writer.WriteUInt64(member.Votes);
            writer.WriteBoolean(member.IsPresent);
        }
    }

    public static QuorumState ReadQuorum(ref StateReader reader)
    {
        var (votes, needed, isTwoNode, alone, possiblyActive) =
            (reader.ReadUInt64(), reader.ReadUInt64(), reader.ReadBoolean(), reader.ReadNodeIds(), reader.ReadNodeIds());
        var members = new QuorumMember[reader.ReadCount(sizeof(ushort) + sizeof(ulong) + 1)];
        for (var i = 0; i < members.Length; i++)
            members[i] = new QuorumMember(reader.ReadNodeId(), reader.ReadUInt64(), reader.ReadBoolean());
        var conditions = isTwoNode ? QuorumConditions.TwoNode : QuorumConditions.None;
        return new QuorumState(null, true, votes, needed, 0, "", members, 0, false, false, conditions)
        { NodesQuorateAlone = alone, PossiblyActiveAbsentNodes = possiblyActive };
    }

    public static void Write(StateWriter writer, ulong digest, IReadOnlyList<ResourceSpec> resources)
    {
        writer.WriteUInt64(digest);
        writer.WriteUInt16((ushort)resources.Count);
        foreach (var spec in resources) ResourceSpecCodec.Write(writer, spec);
    }

    public static (ulong Digest, IReadOnlyList<ResourceSpec> Resources) ReadConfiguration(ref StateReader reader)
    {
        var digest = reader.ReadUInt64();
        var resources = new ResourceSpec[reader.ReadCount(1)];
        for (var i = 0; i < resources.Length; i++) resources[i] = ResourceSpecCodec.Read(ref reader);
        if (ResourceRelations.AreMalformed(resources)) reader.MarkFailed();
        return (digest, resources);
    }
}
