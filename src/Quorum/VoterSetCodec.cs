using Membership.Links;

namespace Membership.Quorum;

/// <summary>
/// Serializes voter sets for messages and for disk. Each distinct set is written once and then referenced by its index.
/// </summary>
internal static class VoterSetCodec
{
    /// <summary>
    /// The most voter sets in one record: one for each pending configuration, one for the committed configuration and one for the file.
    /// </summary>
    private const int VoterSetsMax = QuorumRecord.PendingConfigurationsMax + 2;

    private const byte NoIndex = byte.MaxValue;

    /// <summary>
    /// Writes the part of a record that state format 1 lacks: the voter set of each voting configuration, and the earlier lease
    /// durations. <paramref name="file"/> is an additional voter set that is not part of the record.
    /// </summary>
    public static void WriteVoterSets(this StateWriter writer, QuorumRecord record, VoterSet? file)
    {
        List<VoterSet> list = [];
        byte[] indexes =
            [.. record.Pending.Select(voting => voting.VoterSet).Prepend(record.Voting.VoterSet).Prepend(file).Select(IndexOfOrAdd)];
        writer.WriteByte((byte)list.Count);
        foreach (var voterSet in list) writer.WriteBlob(voterSet.SerializedBytes);
        foreach (var index in indexes) writer.WriteByte(index);
        writer.WriteUInt64((ulong)record.EarlierLeaseDurations.Lease.Ticks);
        writer.WriteUInt64((ulong)record.EarlierLeaseDurations.LinkDown.Ticks);

        // An empty record, or an unconverted one of version 0, has none of the fields below.
        if (record.HighestProtocolVersion < EarlierEncodings.Versioned) return;
        foreach (var voting in record.Pending.Prepend(record.Voting))
        {
            writer.WriteUInt32(voting.ProtocolVersion);
            writer.WriteShortNodeList(voting.AbsentNodesQuorateAlone);
        }

        writer.WriteUInt32(record.WitnessGrantNumber);
        writer.WriteShortNodeList(record.UnaccountedNodes);
        if (record.NewestDesired is null) return;
        foreach (var voting in record.Pending.Prepend(record.Voting)) DesiredVersion.Write(writer, voting.Desired);

        byte IndexOfOrAdd(VoterSet? voterSet)
        {
            if (voterSet is null) return NoIndex;
            var index = list.IndexOf(voterSet);
            if (index >= 0) return (byte)index;
            list.Add(voterSet);
            return (byte)(list.Count - 1);
        }
    }

    /// <summary>
    /// Reads the fields written by <see cref="WriteVoterSets(StateWriter, QuorumRecord, VoterSet?)"/> and returns the record with them
    /// added.
    /// </summary>
    public static QuorumRecord ReadVoterSets(this ref StateReader reader, QuorumRecord record, out VoterSet? file, VoterSet? known = null)
    {
        var list = new VoterSet?[reader.ValidateCount(reader.ReadByte(), sizeof(uint))];
        if (list.Length > VoterSetsMax) reader.MarkFailed();
        for (var i = 0; i < list.Length && !reader.HasFailed; i++)
        {
            list[i] = VoterSet.Read(reader.ReadBlob(), known);
            if (list[i] is null) reader.MarkFailed();
        }

        file = ReadVoterSetReference(ref reader, list);
        var voting = record.Voting with { VoterSet = ReadVoterSetReference(ref reader, list) };
        var pending = new VotingConfiguration[record.Pending.Count];
        for (var i = 0; i < pending.Length; i++) pending[i] = record.Pending[i] with { VoterSet = ReadVoterSetReference(ref reader, list) };
        record = record with
        {
            Voting = voting,
            Pending = pending,
            EarlierLeaseDurations = new LeaseDurations(ReadDuration(ref reader), ReadDuration(ref reader)),
        };
        return reader.HasFailed || reader.IsComplete ? record : ReadVersionedFields(ref reader, record);
    }

    private static QuorumRecord ReadVersionedFields(ref StateReader reader, QuorumRecord record)
    {
        var voting = ReadVersionedFields(ref reader, record.Voting);
        var pending = new VotingConfiguration[record.Pending.Count];
        for (var i = 0; i < pending.Length; i++) pending[i] = ReadVersionedFields(ref reader, record.Pending[i]);
        record = record with
        {
            Voting = voting,
            Pending = pending,
            WitnessGrantNumber = reader.ReadUInt32(),
            UnaccountedNodes = reader.ReadShortNodeList(),
        };
        // The writer omits these fields at protocol version 0.
        if (record.HighestProtocolVersion < EarlierEncodings.Versioned) reader.MarkFailed();
        return reader.HasFailed || reader.IsComplete ? record : ReadDesiredVersions(ref reader, record);
    }

    private static QuorumRecord ReadDesiredVersions(ref StateReader reader, QuorumRecord record)
    {
        var voting = record.Voting with { Desired = DesiredVersion.Read(ref reader) };
        var pending = new VotingConfiguration[record.Pending.Count];
        for (var i = 0; i < pending.Length; i++) pending[i] = record.Pending[i] with { Desired = DesiredVersion.Read(ref reader) };
        record = record with { Voting = voting, Pending = pending };
        if (record.NewestDesired is null) reader.MarkFailed();   // the writer omits these fields if there is no desired version
        return record;
    }

    private static VotingConfiguration ReadVersionedFields(ref StateReader reader, VotingConfiguration voting) =>
        voting with { ProtocolVersion = reader.ReadUInt32(), AbsentNodesQuorateAlone = reader.ReadShortNodeList() };

    public static void WriteQuorumOptions(this StateWriter writer, QuorumOptions options)
    {
        writer.WriteByte((byte)options.Mode);
        writer.WriteBoolean(options.WaitForAll);
        writer.WriteUInt64((ulong)options.LastManStandingWindow.Ticks);
        writer.WriteByte((byte)options.TieBreaker);
        writer.WriteNodeIds(options.TieBreakerNodes);
        writer.WriteBoolean(options.AllowDownscale);
        writer.WriteBoolean(options.TrackExpectedVotes);
        writer.WriteBoolean(options.ExpectedVotes is not null);
        writer.WriteUInt64(options.ExpectedVotes ?? 0);
        writer.WriteByte((byte)options.Witness);
        writer.WriteUInt64(options.WitnessVotes);
        writer.WriteString(options.WitnessName);
        writer.WriteUInt64((ulong)options.LeaseDuration.Ticks);
        writer.WriteUInt64((ulong)options.LinkDownTimeout.Ticks);
        writer.WriteUInt16((ushort)options.Voters.Count);
        foreach (var voter in options.Voters)
        {
            writer.WriteNodeId(voter.Node);
            writer.WriteUInt64(voter.Votes);
        }
    }

    public static QuorumOptions ReadQuorumOptions(this ref StateReader reader)
    {
        var mode = CheckRange(ref reader, reader.ReadByte(), (byte)QuorumMode.LastManStanding);
        var (waits, window) = (reader.ReadBoolean(), ReadDuration(ref reader));
        var tie = CheckRange(ref reader, reader.ReadByte(), (byte)TieBreakerKind.List);
        var tieNodes = reader.ReadNodeIds();
        var (downscale, track, hasExpected, expected) =
            (reader.ReadBoolean(), reader.ReadBoolean(), reader.ReadBoolean(), reader.ReadUInt64());
        var witness = CheckRange(ref reader, reader.ReadByte(), (byte)WitnessAlgorithm.LastManStanding);
        var (witnessVotes, witnessName) = (reader.ReadUInt64(), reader.ReadString());
        var (lease, linkDown) = (ReadDuration(ref reader), ReadDuration(ref reader));
        var voters = new Voter[reader.ReadCount(sizeof(ushort) + sizeof(ulong))];
        for (var i = 0; i < voters.Length; i++)
        {
            voters[i] = new Voter(reader.ReadNodeId(), reader.ReadUInt64());
            if (voters[i].Votes > QuorumOptions.VotesMax || (i > 0 && voters[i].Node <= voters[i - 1].Node)) reader.MarkFailed();
        }

        if (voters.Length is 0 or > NodeTable.NodesMax || witnessVotes > QuorumOptions.VotesMax
            || expected > QuorumOptions.ExpectedVotesMax)
            reader.MarkFailed();
        return new QuorumOptions
        {
            Self = default,
            Voters = voters,
            Mode = (QuorumMode)mode,
            WaitForAll = waits,
            LastManStandingWindow = window,
            TieBreaker = (TieBreakerKind)tie,
            TieBreakerNodes = tieNodes,
            AllowDownscale = downscale,
            TrackExpectedVotes = track,
            ExpectedVotes = hasExpected ? expected : null,
            Witness = (WitnessAlgorithm)witness,
            WitnessVotes = witnessVotes,
            WitnessName = witnessName,
            LeaseDuration = lease,
            LinkDownTimeout = linkDown,
        };
    }

    private static VoterSet? ReadVoterSetReference(ref StateReader reader, VoterSet?[] list)
    {
        var index = reader.ReadByte();
        if (index < list.Length) return list[index];
        if (index != NoIndex) reader.MarkFailed();
        return null;
    }

    private static byte CheckRange(ref StateReader reader, byte value, byte last)
    {
        if (value > last) reader.MarkFailed();
        return value;
    }

    private static TimeSpan ReadDuration(ref StateReader reader)
    {
        var ticks = reader.ReadUInt64();
        if (ticks <= (ulong)TimeSpan.TicksPerDay) return TimeSpan.FromTicks((long)ticks);
        reader.MarkFailed();
        return default;
    }
}
