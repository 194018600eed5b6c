using Membership.Ideal;
using Membership.Links;
using Membership.Node;
using Membership.Totem;

namespace Membership.Fuzz.Targets;

/// <summary>An in-memory cluster of complete nodes, for fuzzing with arbitrary packets from an authenticated member.</summary>
internal sealed class FuzzCluster : IdealCluster<FuzzCluster.FuzzHost>, IDisposable
{
    private readonly bool _usesRealCipher;

    public FuzzCluster(int nodes, bool usesRealCipher) : base(nodes)
    {
        _usesRealCipher = usesRealCipher;
        for (var i = 0; i < nodes; i++) Nodes.Add(new FuzzHost(this, i));
    }

    public static ClusterKey Key { get; } = new(1, true, [.. Enumerable.Range(0, 32).Select(i => (byte)(7 * i))]);

    public static LinkId FirstLink { get; } = new(0);

    /// <summary>If not null, collects the datagrams sent to the first node.</summary>
    public List<byte[]>? RecordedDatagrams { get; set; }

    /// <summary>Creates two nodes with a common view, for targets that fuzz the code behind decryption.</summary>
    public static FuzzCluster CreateFormedPair()
    {
        var pair = new FuzzCluster(2, usesRealCipher: false);
        pair.StartAndFormRing();
        return pair;
    }

    public ICipherSuite CreateCipherSuite() => _usesRealCipher ? new AesGcmSuite() : new PlaintextCipherSuite();

    public override void SendDatagram(NodeId from, NodeId to, LinkId link, ReadOnlySpan<byte> datagram)
    {
        if (to == Table[0]) RecordedDatagrams?.Add(datagram.ToArray());
        base.SendDatagram(from, to, link, datagram);
    }

    public void Dispose() => DisposeNodes();

    /// <summary>Hosts one node and counts the malformed packets that it rejects.</summary>
    internal sealed class FuzzHost : IdealHost, INodeObserver
    {
        public FuzzHost(FuzzCluster cluster, int position) : base(cluster, cluster.Table[position], cluster.Table)
        {
            Incarnation = Incarnation with { High = 77 };   // must match the stored corpus inputs
            var links = new LinkOptions { ClusterName = "fuzz", Nodes = Table, Self = Id, Keys = [Key], ConfigurationDigest = 42 };
            links = links with { ProductVersion = "0.1.0" };   // the corpus must not change with the release number
            BuildProtocolStack(
                links, new TotemOptions { Nodes = Table, Self = Id, FramesInFlightMax = 1024 }, Table, cluster.CreateCipherSuite(),
                position);
        }

        public long MalformedPacketCount { get; private set; }

        public void LogEvent(NodeLogEvent nodeEvent)
        {
            if (nodeEvent is NodeLogEvent.Ring { Event: TotemLogEvent.MalformedPacketDropped }) MalformedPacketCount++;
        }
    }
}

/// <summary>Impersonates node 2 with its key and incarnation, and encrypts arbitrary bodies for node 1.</summary>
internal sealed class DatagramForger : IDisposable
{
    private static readonly NodeId Sender = new(2);

    private readonly ICipher _trafficCipher;
    private readonly ICipher _handshakeCipher;
    private readonly KeyRing _keyRing;
    private readonly IncarnationId _incarnation;
    private readonly byte[] _datagram = new byte[ushort.MaxValue];
    private ulong _counter = 1_000_000;

    public DatagramForger(FuzzCluster cluster)
    {
        _incarnation = cluster.Nodes[1].Incarnation;
        _keyRing = new KeyRing([FuzzCluster.Key], "fuzz", cluster.CreateCipherSuite());
        _trafficCipher = _keyRing.CreateTrafficCipher(0, Sender, _incarnation, FuzzCluster.FirstLink, AeadAlgorithm.AesGcm);
        _handshakeCipher = _keyRing.GetHandshakeCipher(0);
    }

    /// <summary>Returns an encrypted datagram with this body, which is valid until the next call.</summary>
    public ReadOnlySpan<byte> Seal(ReadOnlySpan<byte> body, bool isHandshake = false)
    {
        var datagram = _datagram.AsSpan(0, WireHeader.HeaderAndTagBytes + body.Length);
        var header = new WireHeader(
            1, isHandshake ? DatagramClass.Handshake : DatagramClass.Sealed, 1, FuzzCluster.FirstLink, Sender, datagram.Length, ++_counter,
            _incarnation.ShortId);
        header.Write(datagram);
        Span<byte> nonce = stackalloc byte[WireHeader.NonceBytes];
        header.WriteNonce(nonce);
        (isHandshake ? _handshakeCipher : _trafficCipher).Seal(nonce, datagram[..WireHeader.Bytes], body, datagram[WireHeader.Bytes..]);
        return datagram;
    }

    public void Dispose()
    {
        _trafficCipher.Dispose();
        _keyRing.Dispose();
    }
}

/// <summary>
/// A fake cipher suite that does not encrypt and uses a key byte as the tag. For targets that fuzz the code behind decryption, where only
/// the body matters.
/// </summary>
internal sealed class PlaintextCipherSuite : ICipherSuite
{
    public ICipher Create(ReadOnlySpan<byte> key) => new Cipher(key[0]);

    private sealed class Cipher(byte key) : ICipher
    {
        public void Seal(ReadOnlySpan<byte> nonce, ReadOnlySpan<byte> associatedData, ReadOnlySpan<byte> plaintext, Span<byte> sealedBytes)
        {
            plaintext.CopyTo(sealedBytes);
            sealedBytes[plaintext.Length..].Fill(key);
        }

        public bool TryOpen(
            ReadOnlySpan<byte> nonce, ReadOnlySpan<byte> associatedData, ReadOnlySpan<byte> sealedBytes, Span<byte> plaintext)
        {
            sealedBytes[..^ICipher.TagBytes].CopyTo(plaintext);
            return sealedBytes[^1] == key;
        }

        public void Dispose()
        {
        }
    }
}
