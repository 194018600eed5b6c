using System.Buffers.Binary;
using Membership.Fuzz.Engine;
using Membership.Links;

namespace Membership.Fuzz.Targets;

/// <summary>Fuzzes the decrypted body of a datagram from an authenticated member: heartbeats, probes, suspicions, frames and fragments.</summary>
internal sealed class LinkBodyTarget : Target, IDisposable
{
    private const int Accepted = 0, Malformed = 1, WrongTarget = 2, BadFragment = 3, Left = 4;

    private readonly NullLinkEffects _sink = new();
    private LinkLayer _links;
    private bool _hasLeft;
    private DatagramForger _forger;
    private Cluster _cluster;

    public LinkBodyTarget()
    {
        _cluster = new Cluster(2, usesRealCipher: false);
        _forger = new DatagramForger(_cluster);
        _links = null!; // set by ResetState
        ResetState();
    }

    public override string Name => "links/body";

    public override IReadOnlyList<string> Outcomes { get; } = ["taken", "Malformed", "WrongTarget", "BadFragment", "said that it leaves"];

    public override int LengthMax => 1400;

    public override bool IsStateful => true;

    public override IEnumerable<Seed> Seeds()
    {
        foreach (var kind in new[] { BodyKind.Heartbeat, BodyKind.Probe, BodyKind.ProbeReply })
        {
            var body = EncodeTargetedBody(kind, ConnectivityReport.Bytes);
            new ConnectivityReport(5, true, 1, new NodeSet(3), 1000, 0, 0).Write(body.AsSpan(1 + BodyTarget.Bytes));
            yield return new Seed(kind.ToString().ToLowerInvariant(), body);
        }

        foreach (var kind in new[] { BodyKind.HeartbeatWithIds, BodyKind.ProbeWithIds, BodyKind.ProbeReplyWithIds })
        {
            var report = new ConnectivityReport(5, true, 1, new NodeSet(3), 1000, 0, 0);
            var body = EncodeTargetedBody(kind, report.BytesWithIds);
            report.WriteWithIds(body.AsSpan(1 + BodyTarget.Bytes), _cluster.Table);
            yield return new Seed(kind.ToString().ToLowerInvariant(), body);
        }

        yield return new Seed("path-probe", EncodeTargetedBody(BodyKind.PathProbe, 900));
        yield return new Seed("path-reply", EncodeTargetedBody(BodyKind.PathReply, 2));
        var suspicion = new byte[1 + SuspicionBody.Bytes];
        suspicion[0] = (byte)BodyKind.Suspicion;
        new SuspicionBody(new NodeSet(1), TimeSpan.FromMilliseconds(300)).Write(suspicion.AsSpan(1));
        yield return new Seed("suspicion", suspicion);
        var named = new SuspicionBody(new NodeSet(1), TimeSpan.FromMilliseconds(300));
        var names = new byte[1 + named.BytesWithIds];
        names[0] = (byte)BodyKind.SuspicionWithIds;
        named.WriteWithIds(names.AsSpan(1), _cluster.Table);
        yield return new Seed("namedsuspicion", names);
        yield return new Seed("leaving", [(byte)BodyKind.Leaving]);
        yield return new Seed("frame", [(byte)BodyKind.Frame, .. new byte[40]]);
        yield return new Seed("targeted-frame", EncodeTargetedBody(BodyKind.TargetedFrame, 40));
        yield return new Seed("fragment-whole", EncodeFragment(7, 0, 1, 60, 60));
        yield return new Seed("fragment-first", EncodeFragment(8, 0, 3, 150, 60));
        yield return new Seed("fragment-last", EncodeFragment(8, 2, 3, 150, 60));
        yield return new Seed("fragment-of-64", EncodeFragment(9, 0, 64, 64 * 20, 20));
        yield return new Seed("fragment-targeted", [.. EncodeTargetedBody(BodyKind.TargetedFragment, 0), .. EncodeFragment(10, 0, 2, 80, 40)[1..]]);
    }

    public override void Reset() => ResetState();

    public override void Prepare()
    {
        if (_hasLeft || _links.Dropped(DropReason.StaleSession) != 0) ResetState();
    }

    public override int Run(ReadOnlySpan<byte> input)
    {
        if (input.IsEmpty) return Malformed;
        var before = (_links.Dropped(DropReason.Malformed), _links.Dropped(DropReason.WrongTarget), _links.Dropped(DropReason.BadFragment));
        _links.OnDatagram(_cluster.Now, Cluster.FirstLink, new NodeId(2), _forger.Seal(input), _sink);
        if (_links.Dropped(DropReason.Malformed) != before.Item1) return Malformed;
        if (_links.Dropped(DropReason.WrongTarget) != before.Item2) return WrongTarget;
        if (_links.Dropped(DropReason.BadFragment) != before.Item3) return BadFragment;
        _hasLeft = input is [(byte)BodyKind.Leaving];
        return _hasLeft ? Left : Accepted;
    }

    /// <summary>Turns most leave announcements into another kind of body, because each one ends the peer's session and forces a rebuild of the cluster.</summary>
    public override void Repair(Span<byte> input)
    {
        if (input is [(byte)BodyKind.Leaving, ..]) input[0] = (byte)BodyKind.Suspicion;
    }

    // Rebuilds the cluster. Also called after the peer has announced that it leaves, which ends its session.
    private void ResetState()
    {
        _hasLeft = false;
        _cluster.Dispose();
        _forger.Dispose();
        _cluster = Cluster.CreateFormedPair();
        _forger = new DatagramForger(_cluster);
        _links = _cluster.Nodes[0].Core.Links;

        // Reassembly allocates a peer's four 64 KiB buffers when its first authenticated fragments arrive, and keeps them. Trigger that here, outside the measurement.
        for (uint frame = 0; frame < Reassembly.FramesMax; frame++) _links.OnDatagram(_cluster.Now, Cluster.FirstLink, new NodeId(2), _forger.Seal(EncodeFragment(frame, 0, 2, 80, 40)), _sink);
    }

    public void Dispose()
    {
        _forger.Dispose();
        _cluster.Dispose();
    }

    private byte[] EncodeTargetedBody(BodyKind kind, int extraBytes)
    {
        var body = new byte[1 + BodyTarget.Bytes + extraBytes];
        body[0] = (byte)kind;
        new BodyTarget(new NodeId(1), _cluster.Nodes[0].Incarnation.Short, Cluster.FirstLink).Write(body.AsSpan(1));
        if (extraBytes == 2) BinaryPrimitives.WriteUInt16LittleEndian(body.AsSpan(1 + BodyTarget.Bytes), 1232);
        return body;
    }

    private static byte[] EncodeFragment(uint frame, byte index, byte count, int bytes, int fragmentBytes)
    {
        var body = new byte[1 + FragmentHeader.Bytes + Math.Min(fragmentBytes, bytes - (index * fragmentBytes))];
        body[0] = (byte)BodyKind.Fragment;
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

    public void Receive(NodeId from, IncarnationId incarnation, ReadOnlySpan<byte> frame)
    {
    }

    public void PeerChanged(NodeId peer, IncarnationId incarnation, PeerState state, PeerReason reason)
    {
    }

    public void PeerRow(NodeId peer, IncarnationId incarnation, NodeSet hears)
    {
    }

    public void LinkChanged(NodeId peer, LinkId link, LinkState state)
    {
    }

    public void FrameLimitChanged(int frameBytesMax)
    {
    }

    public void Incompatible(NodeId peer, string local, string remote)
    {
    }
}
