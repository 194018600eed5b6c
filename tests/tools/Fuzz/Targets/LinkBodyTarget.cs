using System.Buffers.Binary;
using Membership.Fuzz.Engine;
using Membership.Links;

namespace Membership.Fuzz.Targets;

/// <summary>
/// Fuzzes the decrypted body of a datagram from an authenticated member: heartbeats, probes, suspicions, frames and fragments.
/// </summary>
internal sealed class LinkBodyTarget : FuzzTarget, IDisposable
{
    private const int Accepted = 0, Malformed = 1, WrongTarget = 2, BadFragment = 3, Left = 4;

    private readonly NullLinkEffects _sink = new();
    private LinkLayer _links;
    private bool _hasLeft;
    private DatagramForger _forger;
    private FuzzCluster _cluster;

    public LinkBodyTarget()
    {
        _cluster = new FuzzCluster(2, usesRealCipher: false);
        _forger = new DatagramForger(_cluster);
        _links = null!; // set by ResetState
        ResetState();
    }

    public override string Name => "links/body";

    public override IReadOnlyList<string> ExpectedOutcomes { get; } =
        ["taken", "Malformed", "WrongTarget", "BadFragment", "said that it leaves"];

    public override int MaxInputBytes => 1400;

    public override bool IsStateful => true;

    public override IEnumerable<SeedInput> CreateSeedInputs()
    {
        foreach (var kind in new[] { DatagramBodyKind.Heartbeat, DatagramBodyKind.Probe, DatagramBodyKind.ProbeReply })
        {
            var report = new ConnectivityReport(5, true, 1, new NodeSet(3), 1000, 0, 0);
            var body = EncodeTargetedBody(kind, report.Bytes);
            report.Write(body.AsSpan(1 + DatagramDestination.Bytes), _cluster.Table);
            yield return new SeedInput($"{kind}WithIds".ToLowerInvariant(), body);
        }

        yield return new SeedInput("path-probe", EncodeTargetedBody(DatagramBodyKind.PathProbe, 900));
        yield return new SeedInput("path-reply", EncodeTargetedBody(DatagramBodyKind.PathReply, 2));
        var named = new SuspicionBody(new NodeSet(1), TimeSpan.FromMilliseconds(300));
        var names = new byte[1 + named.Bytes];
        names[0] = (byte)DatagramBodyKind.Suspicion;
        named.Write(names.AsSpan(1), _cluster.Table);
        yield return new SeedInput("namedsuspicion", names);
        yield return new SeedInput("leaving", [(byte)DatagramBodyKind.Leaving]);
        yield return new SeedInput("frame", [(byte)DatagramBodyKind.Frame, .. new byte[40]]);
        yield return new SeedInput("targeted-frame", EncodeTargetedBody(DatagramBodyKind.TargetedFrame, 40));
        yield return new SeedInput("fragment-whole", EncodeFragment(7, 0, 1, 60, 60));
        yield return new SeedInput("fragment-first", EncodeFragment(8, 0, 3, 150, 60));
        yield return new SeedInput("fragment-last", EncodeFragment(8, 2, 3, 150, 60));
        yield return new SeedInput("fragment-of-64", EncodeFragment(9, 0, 64, 64 * 20, 20));
        yield return new SeedInput(
            "fragment-targeted", [.. EncodeTargetedBody(DatagramBodyKind.TargetedFragment, 0), .. EncodeFragment(10, 0, 2, 80, 40)[1..]]);
    }

    public override void Reset() => ResetState();

    public override void PrepareExecution()
    {
        if (_hasLeft || _links.GetDropCount(DropReason.StaleSession) != 0) ResetState();
    }

    public override int Run(ReadOnlySpan<byte> input)
    {
        if (input.IsEmpty) return Malformed;
        var before = (_links.GetDropCount(DropReason.Malformed), _links.GetDropCount(DropReason.WrongTarget),
            _links.GetDropCount(DropReason.BadFragment));
        _links.OnDatagram(_cluster.Now, FuzzCluster.FirstLink, new NodeId(2), _forger.Seal(input), _sink);
        if (_links.GetDropCount(DropReason.Malformed) != before.Item1) return Malformed;
        if (_links.GetDropCount(DropReason.WrongTarget) != before.Item2) return WrongTarget;
        if (_links.GetDropCount(DropReason.BadFragment) != before.Item3) return BadFragment;
        _hasLeft = input is [(byte)DatagramBodyKind.Leaving];
        return _hasLeft ? Left : Accepted;
    }

    // Rebuilds the cluster. Also called after the peer has announced that it leaves, which ends its session.
    private void ResetState()
    {
        _hasLeft = false;
        _cluster.Dispose();
        _forger.Dispose();
        _cluster = FuzzCluster.CreateFormedPair();
        _forger = new DatagramForger(_cluster);
        _links = _cluster.Nodes[0].Core.Links;

        // Reassembly grows a peer's four buffers to at most 64 KiB each, and keeps them. Trigger that here, outside the measurement.
        for (uint frame = 0; frame < FragmentReassembler.IncompleteFramesMax; frame++)
        {
            var largest = EncodeFragment(frame, 0, 64, LinkLayer.FragmentedFrameBytesMax, LinkLayer.FragmentedFrameBytesMax / 64);
            _links.OnDatagram(_cluster.Now, FuzzCluster.FirstLink, new NodeId(2), _forger.Seal(largest), _sink);
        }
    }

    public void Dispose()
    {
        _forger.Dispose();
        _cluster.Dispose();
    }

    private byte[] EncodeTargetedBody(DatagramBodyKind kind, int extraBytes)
    {
        var body = new byte[1 + DatagramDestination.Bytes + extraBytes];
        body[0] = (byte)kind;
        new DatagramDestination(new NodeId(1), _cluster.Nodes[0].Incarnation.ShortId, FuzzCluster.FirstLink).Write(body.AsSpan(1));
        if (extraBytes == 2) BinaryPrimitives.WriteUInt16LittleEndian(body.AsSpan(1 + DatagramDestination.Bytes), 1232);
        return body;
    }

    private static byte[] EncodeFragment(uint frame, byte index, byte count, int bytes, int fragmentBytes)
    {
        var body = new byte[1 + FragmentHeader.Bytes + Math.Min(fragmentBytes, bytes - (index * fragmentBytes))];
        body[0] = (byte)DatagramBodyKind.Fragment;
        new FragmentHeader(frame, index, count, bytes, fragmentBytes).Write(body.AsSpan(1));
        return body;
    }
}

/// <summary>Discards all effects of the link layer.</summary>
internal sealed class NullLinkEffects : ILinkEffects
{
    public void Transmit(LinkId link, NodeSet targets, ReadOnlySpan<byte> datagrams, int segmentBytes)
    {
    }

    public void FrameReceived(NodeId from, IncarnationId incarnation, ReadOnlySpan<byte> frame)
    {
    }

    public void PeerChanged(NodeId peer, IncarnationId incarnation, PeerState state, PeerChangeReason reason)
    {
    }

    public void PeerConnectivityReported(NodeId peer, IncarnationId incarnation, NodeSet hears)
    {
    }

    public void LinkChanged(NodeId peer, LinkId link, LinkState state)
    {
    }

    public void FrameLimitChanged(int frameBytesMax)
    {
    }

    public void IncompatiblePeerDetected(NodeId peer, string local, string remote)
    {
    }

    public void ObsoletePeerAnswered(NodeId peer)
    {
    }
}
