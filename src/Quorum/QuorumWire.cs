using Membership.Links;

namespace Membership.Quorum;

/// <summary>The messages of quorum. They must stay below <see cref="QuorumServiceRanges.Checkpoints"/>.</summary>
/// <remarks>
/// Each begins with the kind and the ring id: representative u16, sequence u64, incarnation u64. A blob or a text is a length u32 and that
/// many bytes.
/// </remarks>
internal enum QuorumMessageKind : byte
{
    // The number 1 is retired.

    /// <summary>A proposal to change the voting configuration or to end wait-for-all.</summary>
    /// <remarks>Tag u64, kind u8, node u16, votes u64, overrides u8 (1: requested without quorum).</remarks>
    Propose = 2,

    /// <summary>The sender has persisted the pending configuration with the given number.</summary>
    Acknowledge = 3,

    /// <summary>Announces whether the sender holds the witness's grant for this view.</summary>
    /// <remarks>Granted u8, the witness's epoch u32, and the minimum era of the replicated tables u32.</remarks>
    Witness = 4,

    /// <summary>A member's quorum record, its voter sets and its file, sent once in each view that has new members.</summary>
    /// <remarks>Flags u8 (bit 0: wait-for-all is active; 1: quorate just before this view; 2: has no record), then the record.</remarks>
    Report = 5,

    /// <summary>The sender has reloaded its configuration file.</summary>
    /// <remarks>
    /// Error (text, empty if there is none), voter set (blob), request u64. Once there is a desired version: managed u8, and the digest of
    /// the bundle that the file came from (text, empty if there is none).
    /// </remarks>
    File = 6,

    /// <summary>The highest configuration number that the witness has persisted, as reported to the sender.</summary>
    WitnessVotingNumber = 7,

    /// <summary>An operator asks every member to reload its configuration file.</summary>
    /// <remarks>A random request u64.</remarks>
    ReadFiles = 8,

    /// <summary>
    /// The sender's highest supported protocol version and the version that it uses, then an optional number that receivers ignore. A
    /// sender whose record needs conversion repeats its highest version there, and adds its oldest one. Sent before the report.
    /// </summary>
    /// <remarks>Each is a u32, and further bytes belong to newer releases. A member whose report comes first supports version 0.</remarks>
    ProtocolVersion = 9,

    /// <summary>
    /// The number of the latest witness grant to a ring without the sender. Precedes a <see cref="Witness"/> message that announces a
    /// grant.
    /// </summary>
    /// <remarks>A u32, whose highest value means that the witness does not know.</remarks>
    LastGrantElsewhere = 10,
}

/// <summary>The kind of change that a proposal requests.</summary>
internal enum ProposalKind : byte
{
    SetVotes = 1,

    /// <summary>Sets the expected votes, including the witness's.</summary>
    SetExpected = 2,

    CancelWaitForAll = 3,

    /// <summary>Excludes the absent voters, because the last-man-standing window has elapsed.</summary>
    ExcludeAbsent = 4,

    /// <summary>Excludes the votes of the given node, which left cleanly.</summary>
    Downscale = 5,

    /// <summary>Ends wait-for-all on all members, because the sender's start wait has elapsed.</summary>
    /// <remarks>Nodes without a record still do not count.</remarks>
    EndWait = 6,

    /// <summary>An operator confirms that a node is down, so the cluster stops waiting for it.</summary>
    ConfirmDown = 7,

    /// <summary>Commits the next version of the managed configuration.</summary>
    /// <remarks>The version follows the proposal, and then the nodes that are confirmed to stay down (count u16, that many u16).</remarks>
    SetDesired = 8,
}

/// <summary>Serializes the quorum record for messages and for disk. The readers validate lengths, counts, order and limits.</summary>
internal static class QuorumRecordCodec
{
    /// <summary>The minimum size of a serialized voting configuration: its number, three empty lists and the expected votes.</summary>
    private const int VotingBytesMin = sizeof(ulong) + 1 + 1 + sizeof(ulong) + 1;

    public static void WriteQuorumRecord(this StateWriter writer, QuorumRecord record)
    {
        writer.WriteUInt64(record.Epoch);
        writer.WriteShortNodeList(record.Members);
        WriteVoting(writer, record.Voting);
        writer.WriteByte((byte)record.Pending.Count);
        foreach (var voting in record.Pending) WriteVoting(writer, voting);
        writer.WriteUInt64(record.HighestExpected);
    }

    /// <summary>Reads a quorum record. Returns null if it is malformed.</summary>
    public static QuorumRecord? ReadQuorumRecord(this ref StateReader reader)
    {
        var epoch = reader.ReadUInt64();
        var members = reader.ReadShortNodeList();
        var voting = ReadVoting(ref reader);
        var pending = new VotingConfiguration[ReadOneByteCount(ref reader, QuorumRecord.PendingConfigurationsMax, VotingBytesMin)];
        for (var i = 0; i < pending.Length && !reader.HasFailed; i++)
        {
            pending[i] = ReadVoting(ref reader);
            var previous = i == 0 ? voting : pending[i - 1];
            if (pending[i].Number < previous.Number) reader.MarkFailed();
        }

        var highest = reader.ReadUInt64();
        if (highest > QuorumOptions.ExpectedVotesMax) reader.MarkFailed();
        return reader.HasFailed ? null : new QuorumRecord(epoch, members, voting, pending, highest);
    }

    private static void WriteVoting(StateWriter writer, VotingConfiguration voting)
    {
        writer.WriteUInt64(voting.Number);
        writer.WriteByte((byte)voting.Votes.Count);
        foreach (var voter in voting.Votes)
        {
            writer.WriteNodeId(voter.Node);
            writer.WriteUInt64(voter.Votes);
        }

        writer.WriteShortNodeList(voting.Excluded);
        writer.WriteUInt64(voting.Expected);
        writer.WriteShortNodeList(voting.LastPrimaryMembers);
    }

    private static VotingConfiguration ReadVoting(ref StateReader reader)
    {
        var counter = reader.ReadUInt64();
        var votes = AllocateArray<Voter>(ReadOneByteCount(ref reader, NodeTable.NodesMax, sizeof(ushort) + sizeof(ulong)));
        for (var i = 0; i < votes.Length; i++)
        {
            votes[i] = new Voter(reader.ReadNodeId(), reader.ReadUInt64());
            if (votes[i].Votes > QuorumOptions.VotesMax || (i > 0 && votes[i].Node <= votes[i - 1].Node)) reader.MarkFailed();
        }

        var absent = reader.ReadShortNodeList();
        var expected = reader.ReadUInt64();
        if (expected > QuorumOptions.ExpectedVotesMax) reader.MarkFailed();
        return new VotingConfiguration(counter, votes, absent, expected, reader.ReadShortNodeList());
    }

    /// <summary>
    /// Writes a one-byte count and the node ids. The list must be in ascending order and no longer than the maximum cluster size.
    /// </summary>
    public static void WriteShortNodeList(this StateWriter writer, IReadOnlyList<NodeId> nodes)
    {
        writer.WriteByte((byte)nodes.Count);
        foreach (var node in nodes) writer.WriteNodeId(node);
    }

    /// <summary>Reads a list written by <see cref="WriteShortNodeList(StateWriter, IReadOnlyList{NodeId})"/>.</summary>
    public static NodeId[] ReadShortNodeList(this ref StateReader reader)
    {
        var nodes = AllocateArray<NodeId>(ReadOneByteCount(ref reader, NodeTable.NodesMax, sizeof(ushort)));
        for (var i = 0; i < nodes.Length; i++)
        {
            nodes[i] = reader.ReadNodeId();
            if (i > 0 && nodes[i] <= nodes[i - 1]) reader.MarkFailed();
        }

        return nodes;
    }

    /// <summary>Reads and validates a one-byte element count. Returns zero on failure.</summary>
    private static int ReadOneByteCount(ref StateReader reader, int max, int bytesEach)
    {
        var count = reader.ValidateCount(reader.ReadByte(), bytesEach);
        if (count <= max) return count;
        reader.MarkFailed();
        return 0;
    }

    private static T[] AllocateArray<T>(int count) => count == 0 ? [] : new T[count];
}
