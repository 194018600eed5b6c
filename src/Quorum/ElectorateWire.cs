using Membership.Links;

namespace Membership.Quorum;

/// <summary>Serializes voter sets for messages and for disk (docs/protocol/wire.md, "Quorum"). Each distinct set is written once and then referenced by its index.</summary>
internal static class ElectorateFields
{
    /// <summary>The most voter sets in one record: one for each pending configuration, one for the committed configuration and one for the file.</summary>
    private const int ElectoratesMax = QuorumRecord.PendingMax + 2;

    private const byte None = byte.MaxValue;

    /// <summary>Writes the part of a record that older versions do not know: the voter set of each voting configuration, and the earlier lease durations. <paramref name="file"/> is an additional voter set that is not part of the record.</summary>
    public static void Electorates(this StateWriter writer, QuorumRecord record, Electorate? file)
    {
        List<Electorate> list = [];
        byte[] places = [.. record.Pending.Select(terms => terms.Electorate).Prepend(record.Terms.Electorate).Prepend(file).Select(PlaceOf)];
        writer.Byte((byte)list.Count);
        foreach (var electorate in list) writer.Blob(electorate.Bytes);
        foreach (var place in places) writer.Byte(place);
        writer.UInt64((ulong)record.Earlier.Lease.Ticks);
        writer.UInt64((ulong)record.Earlier.LinkDown.Ticks);

        // Versions that predate protocol version numbers cannot parse the fields below. That is intended: they must reject such a record.
        if (record.RulesNumber == 0) return;
        foreach (var terms in record.Pending.Prepend(record.Terms))
        {
            writer.UInt32(terms.RulesNumber);
            writer.FewNodes(terms.Alone);
        }

        writer.UInt32(record.Grant);
        writer.FewNodes(record.Unmet);

        byte PlaceOf(Electorate? electorate)
        {
            if (electorate is null) return None;
            var place = list.IndexOf(electorate);
            if (place >= 0) return (byte)place;
            list.Add(electorate);
            return (byte)(list.Count - 1);
        }
    }

    /// <summary>Reads the fields written by <see cref="Electorates(StateWriter, QuorumRecord, Electorate?)"/> and returns the record with them added.</summary>
    public static QuorumRecord Electorates(this ref StateReader reader, QuorumRecord record, out Electorate? file)
    {
        var list = new Electorate?[reader.CountOf(reader.Byte(), sizeof(uint))];
        if (list.Length > ElectoratesMax) reader.Fail();
        for (var i = 0; i < list.Length && !reader.HasFailed; i++)
        {
            list[i] = Electorate.Read(reader.Blob());
            if (list[i] is null) reader.Fail();
        }

        file = Next(ref reader, list);
        var terms = record.Terms with { Electorate = Next(ref reader, list) };
        var pending = new QuorumTerms[record.Pending.Count];
        for (var i = 0; i < pending.Length; i++) pending[i] = record.Pending[i] with { Electorate = Next(ref reader, list) };
        record = record with { Terms = terms, Pending = pending, Earlier = new LeaseTimes(Time(ref reader), Time(ref reader)) };
        return reader.HasFailed || reader.IsComplete ? record : Numbered(ref reader, record);
    }

    private static QuorumRecord Numbered(ref StateReader reader, QuorumRecord record)
    {
        var terms = Numbered(ref reader, record.Terms);
        var pending = new QuorumTerms[record.Pending.Count];
        for (var i = 0; i < pending.Length; i++) pending[i] = Numbered(ref reader, record.Pending[i]);
        record = record with { Terms = terms, Pending = pending, Grant = reader.UInt32(), Unmet = reader.FewNodes() };
        if (record.RulesNumber == 0) reader.Fail();   // the writer omits these fields at protocol version 0
        return record;
    }

    private static QuorumTerms Numbered(ref StateReader reader, QuorumTerms terms) => terms with { RulesNumber = reader.UInt32(), Alone = reader.FewNodes() };

    public static void Rules(this StateWriter writer, QuorumOptions rules)
    {
        writer.Byte((byte)rules.Mode);
        writer.Flag(rules.WaitForAll);
        writer.UInt64((ulong)rules.LastManStandingWindow.Ticks);
        writer.Byte((byte)rules.TieBreaker);
        writer.Nodes(rules.TieBreakerNodes);
        writer.Flag(rules.AllowDownscale);
        writer.Flag(rules.TrackExpectedVotes);
        writer.Flag(rules.ExpectedVotes is not null);
        writer.UInt64(rules.ExpectedVotes ?? 0);
        writer.Byte((byte)rules.Witness);
        writer.UInt64(rules.WitnessVotes);
        writer.Text(rules.WitnessName);
        writer.UInt64((ulong)rules.Lease.Ticks);
        writer.UInt64((ulong)rules.LinkDown.Ticks);
        writer.UInt16((ushort)rules.Voters.Count);
        foreach (var voter in rules.Voters)
        {
            writer.Node(voter.Node);
            writer.UInt64(voter.Votes);
        }
    }

    public static QuorumOptions Rules(this ref StateReader reader)
    {
        var mode = Within(ref reader, reader.Byte(), (byte)QuorumMode.LastManStanding);
        var (waits, window) = (reader.Flag(), Time(ref reader));
        var tie = Within(ref reader, reader.Byte(), (byte)TieBreakerKind.List);
        var tieNodes = reader.Nodes();
        var (downscale, track, hasExpected, expected) = (reader.Flag(), reader.Flag(), reader.Flag(), reader.UInt64());
        var witness = Within(ref reader, reader.Byte(), (byte)WitnessAlgorithm.LastManStanding);
        var (witnessVotes, witnessName) = (reader.UInt64(), reader.Text());
        var (lease, linkDown) = (Time(ref reader), Time(ref reader));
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

    private static Electorate? Next(ref StateReader reader, Electorate?[] list)
    {
        var place = reader.Byte();
        if (place < list.Length) return list[place];
        if (place != None) reader.Fail();
        return null;
    }

    private static byte Within(ref StateReader reader, byte value, byte last)
    {
        if (value > last) reader.Fail();
        return value;
    }

    private static TimeSpan Time(ref StateReader reader)
    {
        var ticks = reader.UInt64();
        if (ticks <= (ulong)TimeSpan.TicksPerDay) return TimeSpan.FromTicks((long)ticks);
        reader.Fail();
        return default;
    }
}
