using Membership.Fuzz.Engine;
using Membership.Links;
using Membership.Quorum;
using Membership.Totem;

namespace Membership.Fuzz.Targets;

/// <summary>
/// Fuzzes quorum messages as the ring delivers them. The first byte selects the sender, and whether the view's reports are still being
/// exchanged.
/// </summary>
internal sealed class QuorumMessageTarget : FuzzTarget, IQuorumEffects
{
    private const byte WaitsForAllFlag = 1, WasQuorateFlag = 2, IsFreshFlag = 4;

    private static readonly ViewMember[] Members = [new(new NodeId(1), 11), new(new NodeId(2), 22), new(new NodeId(3), 33)];
    private static readonly RingId Ring = new(new NodeId(1), 4, 11);

    private static readonly QuorumOptions Options = new()
    {
        Self = new NodeId(1),
        Voters = [.. Members.Select(member => new Voter(member.Node, 1))],
        Witness = WitnessAlgorithm.LastManStanding,
        WitnessVotes = 2,
    };

    private QuorumNode _node = null!; // set by ResetState
    private QuorumNode _nodeAwaitingReports = null!;

    public QuorumMessageTarget() => ResetState();

    public override string Name => "quorum/message";

    public override IReadOnlyList<string> ExpectedOutcomes { get; } = ["understood", "of another ring", "malformed"];

    public override int MaxInputBytes => 1024;

    public override bool IsStateful => true;

    // The acknowledgement that ends a round makes the node evaluate all queued proposals. Each produces a quorum state whose text names
    // every node. In a real cluster a member has at most QuorumNode.LocalChangesMax (64) proposals pending, so three members have 192. Here
    // only the block size (2048) limits them, and this bound allows 2 KiB for each.
    // The largest allocation in 1.3 million executions was 203224 bytes, so this target cannot detect smaller allocations caused by a
    // declared length. The record inside a report has its own target (quorum/record), with a bound of 4 KiB plus 40 bytes per input byte.
    public override long GetAllocationLimit(int length) => (4L * length) + (4 * 1024 * 1024);

    public override IEnumerable<SeedInput> CreateSeedInputs()
    {
        foreach (var (name, record) in new[]
        {
            ("empty", QuorumRecord.Empty), ("small", QuorumRecordExamples.Small), ("wide", QuorumRecordExamples.Wide),
        })
        {
            yield return CreateSeed(
                $"report-{name}", 2, QuorumMessageKind.Report, Ring, writer => WriteReport(writer, WasQuorateFlag, record));
            yield return CreateSeed($"report-{name}-waiting", 130, QuorumMessageKind.Report, Ring, writer =>
                WriteReport(writer, WaitsForAllFlag | IsFreshFlag, record));
        }

        foreach (var kind in Enum.GetValues<ProposalKind>())
        {
            yield return CreateSeed($"propose-{kind}".ToLowerInvariant(), 1, QuorumMessageKind.Propose, Ring, writer =>
            {
                writer.WriteUInt64(5);
                writer.WriteByte((byte)kind);
                writer.WriteUInt16(2);
                writer.WriteUInt64(3);
                writer.WriteByte(1);
                if (kind != ProposalKind.SetDesired) return;
                DesiredVersion.Write(writer, QuorumRecordExamples.Desired with { Ballot = 0 });
                writer.WriteNodeIds([new NodeId(2)]);
            });
        }

        yield return CreateSeed("file-with-origin", 1, QuorumMessageKind.File, Ring, static writer =>
        {
            writer.WriteString("");
            writer.WriteBlob(QuorumRecordExamples.Wide.Voting.VoterSet!.SerializedBytes);   // the example has a voter set
            writer.WriteUInt64(0);
            writer.WriteBoolean(true);
            writer.WriteString(QuorumRecordExamples.Desired.Digest);
        });
        yield return CreateSeed("acknowledge", 3, QuorumMessageKind.Acknowledge, Ring, writer => writer.WriteUInt64(1));
        yield return CreateSeed(
            "other-ring", 3, QuorumMessageKind.Acknowledge, Ring with { Sequence = 8 }, writer => writer.WriteUInt64(1));
        yield return CreateSeed("elsewhere", 2, QuorumMessageKind.LastGrantElsewhere, Ring, writer => writer.WriteUInt32(5));
        yield return CreateSeed("witness", 2, QuorumMessageKind.Witness, Ring, writer =>
        {
            writer.WriteByte(1);
            writer.WriteUInt64(9);
        });
    }

    public override void Reset() => ResetState();

    public override int Run(ReadOnlySpan<byte> input)
    {
        if (input.IsEmpty) return 2;
        var node = input[0] >= 128 ? _nodeAwaitingReports : _node;
        var before = node.MalformedCount;
        var sender = Members[input[0] % 3];
        node.OnMessage(
            default, new Delivery(Ring, new Seq(9), 0, sender.Node, sender.Incarnation, 1, DeliveryLevel.Agreed, 1), input[1..], this);
        if (node.MalformedCount != before) return 2;
        var reader = new StateReader(input[1..]);
        reader.ReadByte();
        return reader.ReadRingId() == Ring ? 0 : 1;
    }

    public void Submit(ReadOnlySpan<byte> payload)
    {
    }

    public void Changed(QuorumState state)
    {
    }

    public void Persist(QuorumRecord record)
    {
    }

    public void ChangeDone(ulong tag, NodeText? error)
    {
    }

    private void ResetState()
    {
        _node = CreateNode();
        _nodeAwaitingReports = CreateNode();
        var writer = new StateWriter();
        writer.WriteByte((byte)QuorumMessageKind.Report);
        writer.WriteRingId(Ring);
        WriteReport(writer, IsFreshFlag, QuorumRecord.Empty);
        foreach (var member in Members)
            _node.OnMessage(
                default, new Delivery(Ring, new Seq(1), 0, member.Node, member.Incarnation, 1, DeliveryLevel.Agreed, 1), writer.ToArray(),
                this);
    }

    private static void WriteReport(StateWriter writer, byte flags, QuorumRecord record)
    {
        writer.WriteByte(flags);
        writer.WriteQuorumRecord(record);
        writer.WriteVoterSets(record, new VoterSet(Options, ""));
    }

    private QuorumNode CreateNode()
    {
        var node = new QuorumNode(Options, 11, null);
        node.OnView(default, new View(ViewId.Regular(Ring), Members, null, Members, []), this);
        return node;
    }

    private static SeedInput CreateSeed(string name, byte selector, QuorumMessageKind kind, RingId ring, Action<StateWriter> write)
    {
        var writer = new StateWriter();
        writer.WriteByte(selector);
        writer.WriteByte((byte)kind);
        writer.WriteRingId(ring);
        write(writer);
        return new SeedInput(name, writer.ToArray());
    }
}
