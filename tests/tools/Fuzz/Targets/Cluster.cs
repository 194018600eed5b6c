using Membership.Ideal;
using Membership.Links;
using Membership.Node;
using Membership.Totem;

namespace Membership.Fuzz.Targets;

/// <summary>An in-memory cluster of complete nodes, for fuzzing with arbitrary packets from an authenticated member.</summary>
internal sealed class Cluster : IdealCluster<Cluster.Host>, IDisposable
{
    private readonly bool _isSealedForReal;

    public Cluster(int nodes, bool isSealedForReal) : base(nodes)
    {
        _isSealedForReal = isSealedForReal;
        for (var i = 0; i < nodes; i++) Nodes.Add(new Host(this, i));
    }

    public static ClusterKey Key { get; } = new(1, true, [.. Enumerable.Range(0, 32).Select(i => (byte)(7 * i))]);

    public static LinkId A { get; } = new(0);

    /// <summary>If not null, collects the datagrams sent to the first node.</summary>
    public List<byte[]>? Recording { get; set; }

    /// <summary>Creates two nodes with a common view, for targets that fuzz the code behind decryption.</summary>
    public static Cluster FormedPair()
    {
        var pair = new Cluster(2, isSealedForReal: false);
        pair.Form();
        return pair;
    }

    public ICipherSuite Ciphers() => _isSealedForReal ? new AesGcmSuite() : new PlainSuite();

    public override void Carry(NodeId from, NodeId to, LinkId link, ReadOnlySpan<byte> datagram)
    {
        if (to == Table[0]) Recording?.Add(datagram.ToArray());
        base.Carry(from, to, link, datagram);
    }

    public void Dispose() => End();

    /// <summary>Hosts one node and counts the malformed packets that it rejects.</summary>
    internal sealed class Host : IdealHost, INodeObserver
    {
        public Host(Cluster cluster, int position) : base(cluster, cluster.Table[position], cluster.Table)
        {
            Boot = Boot with { High = 77 };   // must match the stored corpus inputs
            var links = new LinkOptions { ClusterName = "fuzz", Nodes = Table, Self = Id, Keys = [Key], ConfigurationDigest = 42 };
            Build(links, new TotemOptions { Nodes = Table, Self = Id, WindowFrames = 1024 }, Table, cluster.Ciphers(), position);
        }

        public long Malformed { get; private set; }

        public void LogEvent(NodeLogEvent nodeEvent)
        {
            if (nodeEvent is NodeLogEvent.Ring { Event: TotemLogEvent.Malformed }) Malformed++;
        }
    }
}

/// <summary>Impersonates node 2 with its key and incarnation, and encrypts arbitrary bodies for node 1.</summary>
internal sealed class Forger : IDisposable
{
    private static readonly NodeId Sender = new(2);

    private readonly ICipher _traffic;
    private readonly ICipher _handshake;
    private readonly KeyRing _ring;
    private readonly IncarnationId _boot;
    private readonly byte[] _datagram = new byte[ushort.MaxValue];
    private ulong _counter = 1_000_000;

    public Forger(Cluster cluster)
    {
        _boot = cluster.Nodes[1].Boot;
        _ring = new KeyRing([Cluster.Key], "fuzz", cluster.Ciphers());
        _traffic = _ring.CreateTrafficCipher(0, Sender, _boot, Cluster.A, SealAlgorithm.AesGcm);
        _handshake = _ring.HandshakeCipher(0);
    }

    /// <summary>Returns an encrypted datagram with this body, which is valid until the next call.</summary>
    public ReadOnlySpan<byte> Seal(ReadOnlySpan<byte> body, bool isHandshake = false)
    {
        var datagram = _datagram.AsSpan(0, WireHeader.Overhead + body.Length);
        var header = new WireHeader(1, isHandshake ? WireClass.Handshake : WireClass.Sealed, 1, Cluster.A, Sender, datagram.Length, ++_counter, _boot.Short);
        header.Write(datagram);
        Span<byte> nonce = stackalloc byte[WireHeader.NonceBytes];
        header.WriteNonce(nonce);
        (isHandshake ? _handshake : _traffic).Seal(nonce, datagram[..WireHeader.Bytes], body, datagram[WireHeader.Bytes..]);
        return datagram;
    }

    public void Dispose()
    {
        _traffic.Dispose();
        _ring.Dispose();
    }
}

/// <summary>A fake cipher suite that does not encrypt and uses a key byte as the tag. For targets that fuzz the code behind decryption, where only the body matters.</summary>
internal sealed class PlainSuite : ICipherSuite
{
    public ICipher Create(ReadOnlySpan<byte> key) => new Cipher(key[0]);

    private sealed class Cipher(byte key) : ICipher
    {
        public void Seal(ReadOnlySpan<byte> nonce, ReadOnlySpan<byte> associatedData, ReadOnlySpan<byte> plaintext, Span<byte> sealedBytes)
        {
            plaintext.CopyTo(sealedBytes);
            sealedBytes[plaintext.Length..].Fill(key);
        }

        public bool TryOpen(ReadOnlySpan<byte> nonce, ReadOnlySpan<byte> associatedData, ReadOnlySpan<byte> sealedBytes, Span<byte> plaintext)
        {
            sealedBytes[..^ICipher.TagBytes].CopyTo(plaintext);
            return sealedBytes[^1] == key;
        }

        public void Dispose()
        {
        }
    }
}
