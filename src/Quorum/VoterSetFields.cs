using Membership.Links;

namespace Membership.Quorum;

/// <summary>Serializes voter sets for messages and for disk (docs/protocol/wire.md, "Quorum"). Each distinct set is written once and then referenced by its index.</summary>
internal static class VoterSetFields
{
    /// <summary>The most voter sets in one record: one for each pending configuration, one for the committed configuration and one for the file.</summary>
    private const int VoterSetsMax = QuorumRecord.PendingMax + 2;

    private const byte NoIndex = byte.MaxValue;

    /// <summary>Writes the part of a record that older versions do not know: the voter set of each voting configuration, and the earlier lease durations. <paramref name="file"/> is an additional voter set that is not part of the record.</summary>
    public static void VoterSets(this StateWriter writer, QuorumRecord record, VoterSet? file)
    {
        List<VoterSet> list = [];
        byte[] indexes = [.. record.Pending.Select(voting => voting.VoterSet).Prepend(record.Voting.VoterSet).Prepend(file).Select(IndexOfOrAdd)];
        writer.Byte((byte)list.Count);
        foreach (var voterSet in list) writer.Blob(voterSet.Bytes);
        foreach (var index in indexes) writer.Byte(index);
        writer.UInt64((ulong)record.EarlierLeases.Lease.Ticks);
        writer.UInt64((ulong)record.EarlierLeases.LinkDown.Ticks);

        // Versions that predate protocol version numbers cannot parse the fields below. That is intended: they must reject such a record.
        if (record.HighestProtocolVersion < ProtocolFeatures.VersionNegotiation) return;
        foreach (var voting in record.Pending.Prepend(record.Voting))
        {
            writer.UInt32(voting.ProtocolVersion);
            writer.ShortNodeList(voting.AbsentSoloNodes);
        }

        writer.UInt32(record.GrantNumber);
        writer.ShortNodeList(record.UnaccountedNodes);

        byte IndexOfOrAdd(VoterSet? voterSet)
        {
            if (voterSet is null) return NoIndex;
            var index = list.IndexOf(voterSet);
            if (index >= 0) return (byte)index;
            list.Add(voterSet);
            return (byte)(list.Count - 1);
        }
    }

    /// <summary>Reads the fields written by <see cref="VoterSets(StateWriter, QuorumRecord, VoterSet?)"/> and returns the record with them added.</summary>
    public static QuorumRecord VoterSets(this ref StateReader reader, QuorumRecord record, out VoterSet? file)
    {
        var list = new VoterSet?[reader.ValidateCount(reader.Byte(), sizeof(uint))];
        if (list.Length > VoterSetsMax) reader.Fail();
        for (var i = 0; i < list.Length && !reader.HasFailed; i++)
        {
            list[i] = VoterSet.Read(reader.Blob());
            if (list[i] is null) reader.Fail();
        }

        file = ReadVoterSetReference(ref reader, list);
        var voting = record.Voting with { VoterSet = ReadVoterSetReference(ref reader, list) };
        var pending = new VotingConfiguration[record.Pending.Count];
        for (var i = 0; i < pending.Length; i++) pending[i] = record.Pending[i] with { VoterSet = ReadVoterSetReference(ref reader, list) };
        record = record with { Voting = voting, Pending = pending, EarlierLeases = new LeaseTimes(ReadDuration(ref reader), ReadDuration(ref reader)) };
        return reader.HasFailed || reader.IsComplete ? record : ReadVersionedFields(ref reader, record);
    }

    private static QuorumRecord ReadVersionedFields(ref StateReader reader, QuorumRecord record)
    {
        var voting = ReadVersionedFields(ref reader, record.Voting);
        var pending = new VotingConfiguration[record.Pending.Count];
        for (var i = 0; i < pending.Length; i++) pending[i] = ReadVersionedFields(ref reader, record.Pending[i]);
        record = record with { Voting = voting, Pending = pending, GrantNumber = reader.UInt32(), UnaccountedNodes = reader.ShortNodeList() };
        if (record.HighestProtocolVersion < ProtocolFeatures.VersionNegotiation) reader.Fail();   // the writer omits these fields at protocol version 0
        return record;
    }

    private static VotingConfiguration ReadVersionedFields(ref StateReader reader, VotingConfiguration voting) => voting with { ProtocolVersion = reader.UInt32(), AbsentSoloNodes = reader.ShortNodeList() };

    public static void Options(this StateWriter writer, QuorumOptions options)
    {
        writer.Byte((byte)options.Mode);
        writer.Flag(options.WaitForAll);
        writer.UInt64((ulong)options.LastManStandingWindow.Ticks);
        writer.Byte((byte)options.TieBreaker);
        writer.Nodes(options.TieBreakerNodes);
        writer.Flag(options.AllowDownscale);
        writer.Flag(options.TrackExpectedVotes);
        writer.Flag(options.ExpectedVotes is not null);
        writer.UInt64(options.ExpectedVotes ?? 0);
        writer.Byte((byte)options.Witness);
        writer.UInt64(options.WitnessVotes);
        writer.Text(options.WitnessName);
        writer.UInt64((ulong)options.Lease.Ticks);
        writer.UInt64((ulong)options.LinkDown.Ticks);
        writer.UInt16((ushort)options.Voters.Count);
        foreach (var voter in options.Voters)
        {
            writer.Node(voter.Node);
            writer.UInt64(voter.Votes);
        }
    }

    public static QuorumOptions Options(this ref StateReader reader)
    {
        var mode = CheckRange(ref reader, reader.Byte(), (byte)QuorumMode.LastManStanding);
        var (waits, window) = (reader.Flag(), ReadDuration(ref reader));
        var tie = CheckRange(ref reader, reader.Byte(), (byte)TieBreakerKind.List);
        var tieNodes = reader.Nodes();
        var (downscale, track, hasExpected, expected) = (reader.Flag(), reader.Flag(), reader.Flag(), reader.UInt64());
        var witness = CheckRange(ref reader, reader.Byte(), (byte)WitnessAlgorithm.LastManStanding);
        var (witnessVotes, witnessName) = (reader.UInt64(), reader.Text());
        var (lease, linkDown) = (ReadDuration(ref reader), ReadDuration(ref reader));
        var voters = new Voter[reader.Count(sizeof(ushort) + sizeof(ulong))];
        for (var i = 0; i < voters.Length; i++)
        {
            voters[i] = new Voter(reader.Node(), reader.UInt64());
            if (voters[i].Votes > QuorumOptions.VotesMax || (i > 0 && voters[i].Node <= voters[i - 1].Node)) reader.Fail();
        }

        if (voters.Length is 0 or > NodeTable.Max || witnessVotes > QuorumOptions.VotesMax || expected > QuorumOptions.ExpectedMax) reader.Fail();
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
            Lease = lease,
            LinkDown = linkDown,
        };
    }

    private static VoterSet? ReadVoterSetReference(ref StateReader reader, VoterSet?[] list)
    {
        var index = reader.Byte();
        if (index < list.Length) return list[index];
        if (index != NoIndex) reader.Fail();
        return null;
    }

    private static byte CheckRange(ref StateReader reader, byte value, byte last)
    {
        if (value > last) reader.Fail();
        return value;
    }

    private static TimeSpan ReadDuration(ref StateReader reader)
    {
        var ticks = reader.UInt64();
        if (ticks <= (ulong)TimeSpan.TicksPerDay) return TimeSpan.FromTicks((long)ticks);
        reader.Fail();
        return default;
    }
}
