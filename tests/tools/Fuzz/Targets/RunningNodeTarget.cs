using System.Buffers.Binary;
using Membership.Fuzz.Engine;
using Membership.Links;
using Membership.Totem;

namespace Membership.Fuzz.Targets;

/// <summary>
/// Fuzzes complete, running nodes with arbitrary ring packets from an authenticated member. A node may produce effects, but must never
/// throw.
/// </summary>
internal sealed class RunningNodeTarget : FuzzTarget, IDisposable
{
    private const int ExecutionsPerClusterStep = 16;

    private static readonly PacketKind[] Kinds = [.. Enum.GetValues<PacketKind>()];

    private readonly byte[] _body = new byte[4096];
    private readonly List<byte[]> _packets = [];
    private FuzzCluster _cluster = new(3, usesRealCipher: false);
    private DatagramForger _forger;
    private readonly Token _lastToken = new();
    private int _executionCount;

    public RunningNodeTarget()
    {
        _forger = new DatagramForger(_cluster);
        ResetState(isFirst: true);
    }

    public override string Name => "node/packet";

    public override IReadOnlyList<string> ExpectedOutcomes { get; } =
    [
        .. Enum.GetValues<PacketKind>().Select(kind => $"{kind} understood"),
        .. Enum.GetValues<PacketKind>().Where(kind => kind != PacketKind.HoldCancel).Select(kind => $"{kind} malformed"), "no packet",
    ];

    public override int MaxInputBytes => 1400;

    public override bool IsStateful => true;

    // A node allocates when it makes decisions (views, facts, group lists), but not in proportion to the sizes that a packet declares.
    public override long GetAllocationLimit(int length) => (4L * length) + (64 * 1024);

    public override int MinExecutionsPerSecond => 4_000;

    public override int CampaignWeight => 12;

    public override IEnumerable<SeedInput> CreateSeedInputs()
    {
        foreach (var (packet, index) in _packets.GroupBy(packet => packet[0])
            .SelectMany(kind => kind.Take(1).Concat(kind.TakeLast(2)))
            .Select((packet, index) => (packet, index)))
            yield return new SeedInput($"{((PacketKind)packet[0]).ToString().ToLowerInvariant()}-{index}", packet);
        yield return new SeedInput("leave", [(byte)PacketKind.Leave, .. EncodeRingId()]);
        yield return new SeedInput("hold-cancel", [(byte)PacketKind.HoldCancel, .. EncodeRingId()]);
        yield return new SeedInput("announce", EncodeAnnounce());
        foreach (var target in new FuzzTarget[]
        {
            new TokenTarget(), new CommitTokenTarget(), new JoinMessageTarget(), new DataFrameTarget(),
        })
        {
            var kind = target switch
            {
                TokenTarget => PacketKind.Token,
                CommitTokenTarget => PacketKind.CommitToken,
                JoinMessageTarget => PacketKind.Join,
                _ => PacketKind.Data,
            };
            foreach (var seed in target.CreateSeedInputs())
                yield return new SeedInput(
                    $"{kind.ToString().ToLowerInvariant()}-{seed.Name}",
                    kind == PacketKind.Data ? seed.Bytes : [(byte)kind, .. seed.Bytes]);
        }
    }

    public override void Reset() => ResetState(isFirst: false);

    /// <summary>Gives a packet the current ring id, and gives a token a new sequence number, so that it is not dropped as stale.</summary>
    public override void RepairMutatedInput(Span<byte> input)
    {
        if (input.Length < 40 || _cluster.Nodes[0].Core.View is not { } view) return;
        var at = (PacketKind)input[0] switch
        {
            PacketKind.Token or PacketKind.Leave or PacketKind.HoldCancel => 1,
            PacketKind.Data => 4,
            _ => 0,
        };
        if (at == 0) return;
        BinaryPrimitives.WriteUInt16LittleEndian(input[at..], view.Id.Ring.Representative.Value);
        BinaryPrimitives.WriteUInt64LittleEndian(input[(at + 2)..], view.Id.Ring.Sequence);
        BinaryPrimitives.WriteUInt64LittleEndian(input[(at + 10)..], view.Id.Ring.Incarnation);
        if (at == 1 && input[0] == (byte)PacketKind.Token)
            BinaryPrimitives.WriteUInt64LittleEndian(input[19..], _lastToken.TokenSeq + 1 + (input[19] & 3UL));
    }

    public override void PrepareExecution()
    {
        if (++_executionCount % ExecutionsPerClusterStep == 0) AdvanceCluster();
    }

    public override int Run(ReadOnlySpan<byte> input)
    {
        var node = _cluster.Nodes[0];
        var malformed = node.MalformedPacketCount;
        _body[0] = (byte)DatagramBodyKind.Frame;
        input.CopyTo(_body.AsSpan(1));
        node.Core.OnDatagram(_cluster.Now, FuzzCluster.FirstLink, new NodeId(2), _forger.Seal(_body.AsSpan(0, 1 + input.Length)), node);
        node.Core.OnBatchEnd(_cluster.Now, node);
        var isMalformed = node.MalformedPacketCount != malformed;
        var kind = input.IsEmpty ? -1 : Array.IndexOf(Kinds, (PacketKind)input[0]);
        if (kind < 0) return ExpectedOutcomes.Count - 1;
        return isMalformed ? Kinds.Length + Math.Min(kind, Kinds.Length - 2) : kind;
    }

    public void Dispose()
    {
        _forger.Dispose();
        _cluster.Dispose();
    }

    /// <summary>Lets all nodes run briefly and send messages of their own.</summary>
    private void AdvanceCluster()
    {
        _cluster.RunFor(TimeSpan.FromMilliseconds(_executionCount % (64 * ExecutionsPerClusterStep) == 0 ? 1500 : 1));
        var sender = _cluster.Nodes[_executionCount / ExecutionsPerClusterStep % 3];
        _ = sender.Core.Submit(
            _cluster.Now, "still here"u8, (_executionCount & ExecutionsPerClusterStep) == 0 ? DeliveryLevel.Agreed : DeliveryLevel.Safe,
            sender);
        sender.Core.OnSubmitted(_cluster.Now, sender);
        foreach (var node in _cluster.Nodes)
        {
            if (node.Core.View is { } view && !view.Members.Any(member => member.Node == _cluster.Table[_cluster.Nodes.IndexOf(node)]))
                throw new PropertyViolationException("a node installed a view that does not contain the node itself");
        }
    }

    private void ResetState(bool isFirst)
    {
        _forger.Dispose();
        _cluster.Dispose();
        _executionCount = 0;
        _cluster = new FuzzCluster(3, usesRealCipher: false) { RecordedDatagrams = [] };
        _cluster.StartAndFormRing();
        foreach (var host in _cluster.Nodes)
        {
            _ = host.Core.Submit(_cluster.Now, new byte[40], DeliveryLevel.Agreed, host);
            _ = host.Core.Submit(_cluster.Now, new byte[3000], DeliveryLevel.Safe, host);
            host.Core.JoinGroup(_cluster.Now, 7, 100, "fuzz", host);
            host.Core.OnSubmitted(_cluster.Now, host);
        }

        _cluster.RunFor(TimeSpan.FromMilliseconds(20));
        foreach (var datagram in _cluster.RecordedDatagrams!)
        {
            if (datagram[1] != (byte)DatagramClass.Sealed) continue;
            var packet = datagram[24] switch
            {
                (byte)DatagramBodyKind.Frame => datagram[25..^16],
                (byte)DatagramBodyKind.TargetedFrame => datagram[36..^16],
                _ => [],
            };
            if (packet.Length == 0) continue;
            if (isFirst) _packets.Add(packet);
            if (packet[0] == (byte)PacketKind.Token) _lastToken.TryRead(packet.AsSpan(1));
        }

        _cluster.RecordedDatagrams = null;
        _forger = new DatagramForger(_cluster);
    }

    private byte[] EncodeRingId()
    {
        var bytes = new byte[18];
        var ring = _cluster.Nodes[0].Core.View!.Id.Ring; // not null: the ring has formed
        BinaryPrimitives.WriteUInt16LittleEndian(bytes, ring.Representative.Value);
        BinaryPrimitives.WriteUInt64LittleEndian(bytes.AsSpan(2), ring.Sequence);
        BinaryPrimitives.WriteUInt64LittleEndian(bytes.AsSpan(10), ring.Incarnation);
        return bytes;
    }

    private byte[] EncodeAnnounce()
    {
        var buffer = new byte[128];
        var writer = new PacketWriter(buffer);
        writer.WriteByte((byte)PacketKind.Announce);
        writer.WriteRingId(RingExamples.OldRing);
        JoinMessage.WriteNodeTable(ref writer, RingExamples.Table);
        writer.WriteUInt64(2);
        writer.WriteUInt64(0);
        return buffer[..writer.Length];
    }
}
