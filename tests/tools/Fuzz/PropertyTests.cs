using FsCheck;
using FsCheck.Fluent;
using Membership.Cpg;
using Membership.Daemon.State;
using Membership.Fuzz.Engine;
using Membership.Fuzz.Targets;
using Membership.Links;
using Membership.Quorum;
using Membership.Tests;
using Membership.Text;
using Membership.Totem;
using Xunit;

namespace Membership.Fuzz;

/// <summary>
/// Property tests (FsCheck) of encoders and decoders. FsCheck reports the seed of a failing test. Arbitrary bytes are shrunk, but values
/// with internal constraints are not.
/// </summary>
public sealed class PropertyTests
{
    private const int TestCaseCount = 2000;

    private static readonly Config BaseConfig = Config.QuickThrowOnFailure;

    private static readonly Gen<ulong> Numbers = Gen.OneOf(
        Gen.Choose(0, 300).Select(small => (ulong)small), ArbMap.Default.GeneratorFor<ulong>(), Gen.Constant(ulong.MaxValue));

    [Fact]
    public void Token_round_trips_and_is_rejected_if_truncated_or_extended() => Check(TokenBytes(), bytes =>
    {
        var token = new Token();
        var again = new byte[Token.BytesMax];
        return token.TryRead(bytes) && again.AsSpan(1, token.Write(again) - 1).SequenceEqual(bytes)
            && RejectsTruncatedAndExtended(bytes, part => new Token().TryRead(part));
    });

    [Fact]
    public void Join_message_round_trips_and_is_rejected_if_truncated_or_extended() => Check(JoinBytes(), bytes =>
    {
        var join = new JoinMessage(RingExamples.Table);
        var again = new byte[JoinMessage.BytesMax];
        return join.TryRead(bytes) && again.AsSpan(1, join.Write(again) - 1).SequenceEqual(bytes)
            && RejectsTruncatedAndExtended(bytes, part => new JoinMessage(RingExamples.Table).TryRead(part));
    });

    [Fact]
    public void Commit_token_round_trips_and_is_rejected_if_truncated_or_extended() => Check(CommitBytes(), bytes =>
    {
        var token = new CommitToken(RingExamples.Table);
        var again = new byte[CommitToken.BytesMax];
        return token.TryRead(bytes) && again.AsSpan(1, token.Write(again) - 1).SequenceEqual(bytes)
            && RejectsTruncatedAndExtended(bytes, part => new CommitToken(RingExamples.Table).TryRead(part));
    });

    [Fact]
    public void Quorum_record_round_trips_and_its_only_valid_prefix_is_the_older_format() => Check(QuorumRecords(), record =>
    {
        // An older version wrote the same record without the voter set references: a count, one index for the file and for each voting
        // configuration, and two times. That prefix must still parse.
        var bytes = record.Encode();
        var older = bytes.Length - (1 + 2 + record.Pending.Count + (2 * sizeof(ulong)));
        return QuorumRecord.Decode(bytes) is { } read && read.Encode().AsSpan().SequenceEqual(bytes)
            && QuorumRecord.Decode(bytes.AsSpan(0, older)) is not null
            && RejectsTruncatedAndExtended(bytes, part => part.Length != older && QuorumRecord.Decode(part) is not null);
    }, TestCaseCount / 4);   // each record has about a thousand prefixes to check

    [Fact]
    public void Reservation_file_with_one_flipped_bit_is_rejected() => Check(
        from generation in Numbers from upTo in Numbers from bit in Gen.Choose(0, (56 * 8) - 1) select (generation, upTo, bit), generated =>
    {
        var bytes = StateDirectory.ReservationFileFormat.Encode(generated.generation, new RingSequenceReservation(generated.upTo));
        if (!StateDirectory.ReservationFileFormat.TryDecode(bytes, out var generation, out var read)
            || (generation, read.UpTo) != (generated.generation, generated.upTo))
            return false;
        bytes[generated.bit / 8] ^= (byte)(1 << (generated.bit % 8));
        return !StateDirectory.ReservationFileFormat.TryDecode(bytes, out _, out _);
    });

    [Fact]
    public void Group_varint_round_trips_and_an_overlong_encoding_is_rejected() => Check(Numbers.Select(value => (uint)value), value =>
    {
        Span<byte> buffer = stackalloc byte[GroupWire.VarintBytesMax];
        var bytes = buffer[..GroupWire.WriteVarint(buffer, value)];
        var reader = new GroupMessageReader(bytes);
        if (reader.ReadVarint() != value || reader.HasFailed || !reader.IsAtEnd) return false;

        // An overlong encoding of the same number, with a trailing zero byte, must be rejected.
        byte[] longer = [.. bytes, 0];
        longer[^2] |= 0x80;
        var overlongReader = new GroupMessageReader(longer);
        return bytes.Length == GroupWire.VarintBytesMax || (overlongReader.ReadVarint() == 0 && overlongReader.HasFailed);
    });

    [Fact]
    public void Connectivity_reports_and_handshakes_round_trip() => Check(
        from a in Numbers
        from b in Numbers
        from c in Numbers
        from flag in Gen.Elements(true, false)
        from kind in Gen.Choose(1, 3)
        select (a, b, c, flag, kind), generated =>
    {
        Span<byte> bytes = stackalloc byte[HandshakeBody.Bytes];
        var report = new ConnectivityReport(
            (uint)generated.a, generated.flag, (byte)generated.b, new NodeSet(generated.c), (uint)generated.b, (uint)generated.c,
            (uint)generated.a);
        var nodes = new NodeTable([.. Enumerable.Range(1, NodeTable.NodesMax).Select(static id => new NodeId((ushort)id))]);
        var body = new byte[report.Bytes];
        report.Write(body, nodes);
        if (!ConnectivityReport.TryRead(body, nodes, out var parsed) || parsed != report) return false;
        var handshake = new HandshakeBody(
            (HandshakeKind)generated.kind,
            new Membership.Links.DatagramDestination(new NodeId((ushort)generated.a), generated.b, new LinkId((byte)generated.c)),
            (byte)generated.a, (byte)generated.b,
            generated.flag ? AeadAlgorithm.AesGcm : AeadAlgorithm.ChaCha20Poly1305, new IncarnationId(generated.a, generated.b),
            generated.c, new ChallengeBits(generated.a, generated.c), new ChallengeBits(generated.b, generated.a));
        handshake.Write(bytes, "0.1.0"u8);
        return HandshakeBody.TryRead(bytes, out var read) && read == handshake && !HandshakeBody.TryRead(bytes[1..], out _);
    });

    [Fact]
    public void Replay_window_matches_a_model_that_stores_every_counter() => Check(
        Gen.OneOf(Gen.Choose(-40, 40), Gen.Choose(-5000, 5000), Gen.Choose(0, 100_000)).ArrayOf(60), steps =>
    {
        var window = new ReplayWindow();
        var seen = new HashSet<ulong>();
        var (highest, at) = (0UL, 10_000UL);
        foreach (var step in steps)
        {
            at = (ulong)Math.Max(1, (long)at + step);
            var isStale = seen.Contains(at) || (highest >= 4096 && at <= highest - 4096);
            if (window.IsDuplicateOrTooOld(at) != isStale) return false;
            if (isStale) continue;
            window.MarkSeen(at);
            seen.Add(at);
            highest = Math.Max(highest, at);
        }

        return true;
    });

    [Fact]
    public void Durations_and_sizes_round_trip_through_text() =>
        Check(ArbMap.Default.GeneratorFor<long>().Select(Math.Abs).Where(value => value >= 0), value =>
        {
            var duration = TimeSpan.FromTicks(value / 10 * 10); // the smallest unit is a microsecond
            return Units.TryParseDuration(Units.Format(duration), out var time) && time == duration
                && Units.TryParseSize(Units.Format(value), out var size) && size == value;
        });

    [Fact]
    public void Arbitrary_bytes_never_make_a_parser_throw_or_exceed_its_memory_bound()
    {
        foreach (var createTarget in FuzzTargetCatalog.All)
        {
            var target = createTarget();
            var runner = new InputRunner(target);
            foreach (var seed in target.CreateSeedInputs()) runner.WarmUp(seed.Bytes);
            Prop.ForAll(ArbMap.Default.ArbFor<byte[]>(), bytes => runner.Run(bytes, out _) is null)
                .Check(Config.QuickThrowOnFailure.WithMaxTest(SeedCount.Choose(brief: 30, deep: 100)).WithName(target.Name));
        }
    }

    private static void Check<T>(Gen<T> values, Func<T, bool> predicate, int testCaseCount = TestCaseCount) =>
        Prop.ForAll(values.ToArbitrary(), predicate).Check(BaseConfig.WithMaxTest(testCaseCount));

    private static bool RejectsTruncatedAndExtended(byte[] bytes, Func<byte[], bool> tryParse)
    {
        for (var length = 0; length < bytes.Length; length++)
        {
            if (tryParse(bytes[..length])) return false;
        }

        return !tryParse([.. bytes, 0]);
    }

    private static Gen<RingId> RingIds() =>
        from node in Gen.Choose(0, ushort.MaxValue)
        from sequence in Numbers
        from incarnation in Numbers
        select new RingId(new NodeId((ushort)node), sequence, incarnation);

    private static Gen<byte[]> TokenBytes() =>
        from ring in RingIds()
        from seq in Numbers
        from aru in Numbers
        from other in Numbers
        from requests in Gen.Choose(0, Token.RetransmitRequestsMax)
        select WritePacketBody(Token.BytesMax, buffer =>
        {
            var token = new Token
            {
                Ring = ring,
                TokenSeq = other,
                Seq = new Seq(seq),
                Aru = new Seq(Math.Min(aru, seq)),
                AruNode = new NodeId((ushort)other),
                BytesSentLastRotation = (uint)aru,
                BacklogBytes = (uint)other,
                RecoveringNode = new NodeId((ushort)aru),
                LastSender = new NodeId((ushort)seq),
                IdleRotations = (byte)other,
                ExcludedNodes = new NodeSet(aru),
                NodesExcludedThisRotation = new NodeSet(other),
            };
            for (var i = 0; i < requests && (ulong)i < seq; i++) token.TryAddRetransmitRequest(new SeqRange(new Seq(1 + (ulong)i), 1));
            return token.Write(buffer);
        });

    private static Gen<byte[]> JoinBytes() =>
        from ring in RingIds()
        from epoch in Numbers
        from proposal in Gen.Choose(0, 7)
        from rows in Gen.Choose(0, 7)
        from other in Numbers
        select WritePacketBody(JoinMessage.BytesMax, buffer =>
        {
            var message = new JoinMessage(RingExamples.Table)
            {
                GatherEpoch = (uint)epoch,
                LastInstalledRing = ring,
                HighestRingSequence = other,
                ProposedMembers = new NodeSet((ulong)proposal),
            };
            foreach (var position in new NodeSet((ulong)rows))
                message.SetConnectivityRow(position, new ConnectivityRow(other, (uint)epoch, new NodeSet(other & 7)));
            return message.Write(buffer);
        });

    private static Gen<byte[]> CommitBytes() =>
        from ring in RingIds()
        from old in RingIds()
        from members in Gen.Elements(3UL, 5UL, 6UL, 7UL)
        from high in Numbers
        from aru in Numbers
        from visits in Gen.Choose(1, 6)
        select WritePacketBody(CommitToken.BytesMax, buffer =>
        {
            var token = new CommitToken(RingExamples.Table);
            token.ResetForRing(ring);
            foreach (var position in new NodeSet(members))
            {
                token.AddMember(position, aru, (uint)high, new NodeSet(aru & 7));
                token.SetOldRingState(
                    position,
                    new OldRingState(
                        old, new Seq(Math.Min(aru, high)), new Seq(high), new Seq(Math.Min(aru, high)), new NodeSet(high & 7),
                        new NodeSet(aru & 7)));
            }

            token.HopCount = (ushort)Math.Min(visits, 2 * token.Members.Count);
            return token.Write(buffer);
        });

    private static Gen<QuorumRecord> QuorumRecords() =>
        from epoch in Numbers
        from members in NodeLists()
        from voting in VotingConfigurations(Gen.Choose(0, 100).Select(number => (ulong)number))
        from pending in VotingConfigurations(Gen.Choose(101, 5000).Select(number => (ulong)number)).ArrayOf(4)
        from highest in Gen.Choose(0, int.MaxValue)
        select new QuorumRecord(
            epoch, members, voting, [.. pending.DistinctBy(each => each.Number).OrderBy(each => each.Number)], (ulong)highest);

    private static Gen<VotingConfiguration> VotingConfigurations(Gen<ulong> numbers) =>
        from number in numbers
        from voters in NodeLists()
        from votes in Gen.Choose(0, 1 << 20)
        from absent in NodeLists()
        from expected in Gen.Choose(0, 1 << 20)
        from last in NodeLists()
        select new VotingConfiguration(number, [.. voters.Select(node => new Voter(node, (ulong)votes))], absent, (ulong)expected, last);

    private static Gen<NodeId[]> NodeLists() =>
        from count in Gen.Choose(0, 8)
        from nodes in Gen.Choose(1, ushort.MaxValue).ArrayOf(count)
        select nodes.Distinct().Order().Select(node => new NodeId((ushort)node)).ToArray();

    private static byte[] WritePacketBody(int capacity, Func<byte[], int> write)
    {
        var buffer = new byte[capacity];
        return buffer[1..write(buffer)];
    }
}
