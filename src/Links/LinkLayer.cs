using System.Security.Cryptography;

namespace Membership.Links;

/// <summary>Manages all links from this node to its peers: encryption, replay protection, routing and failure detection.</summary>
/// <remarks>
/// Single-threaded and deterministic. The host supplies the incarnation id and the seed of <c>random</c>. The rules are in
/// docs/internals/protocol/wire.md, and the formats in WireHeader.cs and Bodies.cs.
/// </remarks>
public sealed partial class LinkLayer : IDisposable
{
    /// <summary>The maximum frame size in bytes on any path. A frame that exceeds the path MTU is sent in up to 64 fragments.</summary>
    public const int FragmentedFrameBytesMax = 64 * 1024;

    /// <summary>
    /// The maximum number of timer passes per tick. One peer's failure can make work due for other peers; work left after the last pass
    /// waits for the next tick.
    /// </summary>
    private const int TimerPassesPerTickMax = 4;

    private LinkOptions _options;
    private readonly IncarnationId _incarnation;
    private readonly ICipherSuite _cipherSuite;
    private readonly Random _random;
    private int _selfPosition;
    private Peer?[] _peersByPosition;
    private Peer[] _peers;
    private readonly long[] _dropCountsByReason = new long[Enum.GetValues<DropReason>().Length];
    private readonly byte[] _productVersionBytes;
    private readonly byte[] _plaintext = GC.AllocateArray<byte>(ushort.MaxValue, pinned: true);
    private readonly byte[] _challengeSecret = GC.AllocateArray<byte>(KeyRing.KeyBytes, pinned: true);
    private KeyRing _keys;
    private Instant _nextDue = Instant.Never;
    private bool _hasLeft;

    /// <exception cref="ArgumentException">The options are invalid or inconsistent.</exception>
    public LinkLayer(LinkOptions options, IncarnationId incarnation, ICipherSuite ciphers, Random random)
    {
        CheckOptions(options);
        _options = options;
        _incarnation = incarnation;
        _cipherSuite = ciphers;
        _random = random;
        _selfPosition = options.Nodes.GetPosition(options.Self);
        _peersByPosition = new Peer?[options.Nodes.Count];
        for (var position = 0; position < _peersByPosition.Length; position++)
            if (position != _selfPosition) _peersByPosition[position] = new Peer(position, options.Nodes[position], options);
        _peers = [.. _peersByPosition.OfType<Peer>()];
        _productVersionBytes = HandshakeBody.EncodeProductVersion(options.ProductVersion);
        _keys = new KeyRing(options.Keys, options.ClusterName, ciphers);
        _keys.DeriveChallengeSecret(options.Self, incarnation, _challengeSecret);
        _handshakeNonceCounter = GenerateChallenge().Low;
        _reachable = NodeSet.FromPosition(_selfPosition);
        ComputeIntervals();
        // Before the first ring, the Join messages of a large cluster make frequent heartbeats unnecessary.
        _neighbours = _pacing.IsActive ? NodeSet.Empty : options.Nodes.All.Without(_selfPosition);
        _linkOrder = OrderLinks(options);
        _sendCiphers = new ICipher[options.LinkCount];
        _sendCounters = new ulong[options.LinkCount];
        _batches = new DatagramBatch[options.LinkCount];
        for (byte link = 0; link < _batches.Length; link++)
        {
            _batches[link] = new DatagramBatch();
            _sendCiphers[link] = DeriveSendCipher(link);
        }
        FrameBytesMax = options.DatagramBytesMin - FrameOverhead;
        _routedMtuMin = options.DatagramBytesMin;
    }

    /// <summary>The time at which the host must next call <see cref="OnTick"/>.</summary>
    public Instant NextDeadline => _hasLeft ? Instant.Never : _nextDue;

    /// <summary>The size in bytes of the largest frame that reaches every reachable peer in a single datagram.</summary>
    public int FrameBytesMax { get; private set; }

    /// <summary>The nodes with which this node has two-way contact, including itself.</summary>
    public NodeSet ReachableNodes => _reachable;

    /// <summary>This node's incarnation id.</summary>
    public IncarnationId Incarnation => _incarnation;

    /// <summary>Starts the handshake with all peers.</summary>
    public void Start(Instant now, ILinkEffects effects)
    {
        _startedAt = now;
        foreach (var peer in _peers)
            foreach (var link in peer.Links) link.ForceHeartbeatBy(now);
        ScheduleTick(now);
        OnTick(now, effects);
    }

    /// <summary>
    /// Handles a datagram from the socket. <paramref name="source"/> is the node configured with the datagram's source address on that
    /// link, or null if there is none.
    /// </summary>
    public void OnDatagram(Instant now, LinkId link, NodeId? source, ReadOnlySpan<byte> datagram, ILinkEffects effects)
    {
        if (_hasLeft) return;
        if (!TryDecryptDatagram(link, source, datagram, out var peer, out var header, out var body, out var reason))
        {
            CountDrop(reason);
            // The source address has been checked against this peer.
            if (reason is DropReason.UnknownKey or DropReason.BadTag) peer.KeyMismatchAt = now;
            return;
        }

        if (header.Class == DatagramClass.Handshake) OnHandshake(now, peer, peer.Links[link.Index], header, body, effects);
        else OnDecryptedBody(now, peer, peer.Links[link.Index], datagram.Length, body, effects);
        FlushControlDatagrams(effects);
    }

    /// <summary>Runs the timers that are due. An early or repeated call has no effect.</summary>
    public void OnTick(Instant now, ILinkEffects effects)
    {
        if (now < _nextDue || _hasLeft) return;
        for (var pass = 0; pass < TimerPassesPerTickMax && _nextDue <= now; pass++) RunAllTimers(now, effects);
        FlushControlDatagrams(effects);
    }

    /// <summary>Returns true if the link to the peer works in both directions.</summary>
    public bool IsLinkUp(NodeId peer, LinkId link) =>
        _options.Nodes.TryGetPosition(peer, out var position) && _peersByPosition[position] is { } known
        && known.Links[link.Index].State == LinkState.Up;

    /// <summary>Handles an unauthenticated sign that a peer has crashed by starting a burst of probes.</summary>
    public void OnCrashHint(Instant now, NodeId peer, CrashHint hint, ILinkEffects effects)
    {
        if (_hasLeft || !_options.Nodes.TryGetPosition(peer, out var position) || _peersByPosition[position] is not { } hinted) return;
        if (!hinted.IsReceivingOnAnyLink) return;
        var isPending = hinted.CrashHintAt is not null;
        if (hint == CrashHint.TripwireClosed) hinted.TripwireClosedAt = now;
        hinted.CrashHintAt ??= now;
        ScheduleTick(Later(now, GetCrashHintDeadline(hinted, hinted.CrashHintAt.Value)));
        if (isPending) return;
        foreach (var link in hinted.Links) BeginProbes(now, hinted, link, GetLinkDownTimerStart(link, now), isBurst: true);
        BroadcastSuspicion(now, hinted, effects);
        FlushControlDatagrams(effects);
    }

    /// <summary>
    /// Handles a suspected failure in the upper layer, such as token loss, by probing every peer that has been silent for one heartbeat
    /// interval.
    /// </summary>
    public void OnSuspicion(Instant now, ILinkEffects effects)
    {
        if (_hasLeft) return;
        ProbeQuietPeers(now);
        if (now < _suspicionsSuppressedUntil) return;
        if (_lastSuspicionBroadcast is { } lastBroadcast && now < lastBroadcast + _heartbeatInterval) return;
        _lastSuspicionBroadcast = now;
        SendSuspicion(now, NodeSet.Empty, _reachable.Without(_selfPosition), TimeSpan.Zero, effects);
        FlushControlDatagrams(effects);
    }

    /// <summary>
    /// Handles a stall of this node. Silence before <paramref name="now"/> is disregarded, so every peer gets a full link_down to respond.
    /// </summary>
    public void OnLocalStall(Instant now)
    {
        _lastStallEnd = now;
        _stallAllowance.OnStall(now);
        foreach (var peer in _peers)
        {
            peer.CrashHintAt = null;
            peer.IsSuspicionSent = false;
            foreach (var link in peer.Links)
            {
                EndProbes(link);
                link.ForceHeartbeatBy(Later(now, link.LastHeartbeatAt + (_pacing.Spacing * RoundsPerRepeat)));
            }
        }
        ScheduleTick(now);
    }

    /// <summary>Sets the ring neighbours. They get a heartbeat at least every link_down/4; other peers get one every 2 s.</summary>
    public void SetNeighbours(Instant now, NodeSet neighbours, ILinkEffects effects)
    {
        var changed = (neighbours - _neighbours) | (_neighbours - neighbours);
        _neighbours = neighbours;
        foreach (var position in changed & _options.Nodes.All.Without(_selfPosition))
        {
            if (_peersByPosition[position] is not { Session: not null } peer) continue;
            foreach (var link in peer.Links) link.ForceHeartbeatBy(now);
            ScheduleTick(now);
        }
    }

    /// <summary>
    /// Notifies every peer that this incarnation is shutting down, twice in case of packet loss, and then stops sending permanently.
    /// </summary>
    public void Leave(Instant now, ILinkEffects effects)
    {
        if (_hasLeft) return;
        Flush(effects);
        for (var copy = 0; copy < 2; copy++)
            foreach (var link in _linkOrder) SendToNodes(now, link, PeersWithSession(), DatagramBodyKind.Leaving, default, effects);
        Flush(effects);
        _hasLeft = true;
    }

    /// <summary>Replaces the cluster keys. Sessions, counters and replay windows are kept.</summary>
    /// <exception cref="ArgumentException">The keys are invalid (see <see cref="LinkOptions.Keys"/>). Nothing has changed.</exception>
    public void ReplaceKeys(IReadOnlyList<ClusterKey> keys, ILinkEffects effects)
    {
        var ring = new KeyRing(keys, _options.ClusterName, _cipherSuite);
        Flush(effects);
        _keys.Dispose();
        _keys = ring;
        foreach (var peer in _peers) peer.Session?.Rekey(ring);
        for (byte link = 0; link < _sendCiphers.Length; link++)
        {
            _sendCiphers[link].Dispose();
            _sendCiphers[link] = DeriveSendCipher(link);
        }
    }

    /// <summary>Returns the number of datagrams dropped for the given reason.</summary>
    public long GetDropCount(DropReason reason) => _dropCountsByReason[(int)reason];

    /// <summary>Returns the status of every peer and its links.</summary>
    public IReadOnlyList<PeerStatus> GetPeerStatuses(Instant now) =>
        [.. _peers.Select(peer => new PeerStatus(
            peer.Node, peer.Session?.Incarnation ?? default, peer.ProductVersion, peer.State, peer.ReportedReachableNodes ?? NodeSet.Empty,
            [.. peer.Links.Select(link => new LinkStatus(
                link.Id, link.State, link.IsReceiving, link.IsPeerReceiving, link.Rtt, link.Loss.LossRate, link.MtuSearch.ConfirmedMtuBytes,
                link.LastReceivedAt is { } heard ? now - heard : null, link.RttHistogram.TakeSnapshot(), link.MtuSearch.IsSettled,
                link.Loss.IsLossSteady))])
        {
            WireVersion = peer.WireVersion,
            ConfigurationDigest = peer.ConfigurationDigest,
            TimeSinceKeyMismatch = peer.KeyMismatchAt is { } at ? now - at : null,
        })];

    /// <summary>Zeroes all keys.</summary>
    public void Dispose()
    {
        _keys.Dispose();
        foreach (var cipher in _sendCiphers) cipher.Dispose();
        foreach (var peer in _peers) peer.Session?.Dispose();
        CryptographicOperations.ZeroMemory(_challengeSecret);
    }

    private static void CheckOptions(LinkOptions options)
    {
        if (options.LinkCount is < 1 or > LinkId.LinksPerNodeMax)
            throw new ArgumentException($"expected 1 to {LinkId.LinksPerNodeMax} links, got {options.LinkCount}", nameof(options));
        if (options.DatagramBytesMin < SupportedPathMtuMin || options.DatagramBytesMin > options.DatagramBytesMax
            || options.DatagramBytesMax > DatagramBatch.BytesMax)
        {
            throw new ArgumentException(
                $"invalid datagram size range of {options.DatagramBytesMin} to {options.DatagramBytesMax} bytes; "
                + $"the supported range is {SupportedPathMtuMin} to {DatagramBatch.BytesMax}",
                nameof(options));
        }
        if (options.LinkDownTimeout <= TimeSpan.Zero || options.NonNeighbourHeartbeatInterval <= TimeSpan.Zero)
            throw new ArgumentException("timeouts must be positive", nameof(options));
    }

    private void RunAllTimers(Instant now, ILinkEffects effects)
    {
        _nextDue = Instant.Never;
        foreach (var peer in _peers)
        {
            CheckCrashHintTimeout(now, peer, effects);
            foreach (var link in peer.Links) RunLinkTimers(now, peer, link, effects);
        }
    }

    private void ComputeIntervals()
    {
        _pacing = BroadcastPacing.For(_options.Nodes, _options.LinkDownTimeout);
        _heartbeatInterval = LinkOptions.GetHeartbeatInterval(_options.LinkDownTimeout);
        // Detect a reduced MTU before the ring evicts a node that fails to receive.
        _mtuVerifyInterval = _options.LinkDownTimeout * 2 < MtuVerifyIntervalMax ? _options.LinkDownTimeout * 2 : MtuVerifyIntervalMax;
        _updateInterval = TimeSpan.FromTicks(Math.Min((_heartbeatInterval / 4).Ticks, UpdateHeartbeatDelayMax.Ticks));
        _retryInterval = TimeSpan.FromTicks(
            Math.Clamp((_options.LinkDownTimeout * RetryIntervalFraction).Ticks, RetryIntervalMin.Ticks, RetryIntervalMax.Ticks));
        _retryInterval = _pacing.Stretch(_retryInterval, RoundsPerRepeat);
    }

    private void CountDrop(DropReason reason) => _dropCountsByReason[(int)reason]++;

    private void ScheduleTick(Instant at)
    {
        if (at < _nextDue) _nextDue = at;
    }

    private ICipher DeriveSendCipher(byte link) =>
        _keys.CreateTrafficCipher(_keys.ActiveKeySlot, _options.Self, _incarnation, new LinkId(link), _cipherSuite.PreferredAlgorithm);

    private static LinkId[] OrderLinks(LinkOptions options) =>
        [.. Enumerable.Range(0, options.LinkCount)
            .OrderByDescending(link => link < options.LinkPriorities.Count ? options.LinkPriorities[link] : 1)
            .ThenBy(link => link)
            .Select(link => new LinkId((byte)link))];
}

/// <summary>The status of one peer.</summary>
/// <param name="Node">The peer's node id.</param>
/// <param name="Incarnation">The peer's accepted incarnation, or the default value before the first handshake.</param>
/// <param name="ProductVersion">
/// The product version from the peer's last handshake, at most 24 printable characters. Empty until a handshake has completed or been
/// rejected as incompatible.
/// </param>
/// <param name="State">The peer's reachability.</param>
/// <param name="Hears">The nodes with which the peer reports two-way contact.</param>
/// <param name="Links">The status of each link to the peer.</param>
public sealed record PeerStatus(
    NodeId Node, IncarnationId Incarnation, string ProductVersion, PeerState State, NodeSet Hears, IReadOnlyList<LinkStatus> Links)
{
    /// <summary>The highest wire version that both nodes support, or 0 if it is unknown or there is none.</summary>
    public byte WireVersion { get; init; }

    /// <summary>The configuration digest from the peer's last handshake, or 0 if it is unknown.</summary>
    public ulong ConfigurationDigest { get; init; }

    /// <summary>
    /// The time since a datagram from the peer's address last failed to decrypt with this node's keys, or null if none has failed.
    /// </summary>
    public TimeSpan? TimeSinceKeyMismatch { get; init; }
}

/// <summary>
/// The status of one link to one peer. <c>Rtt</c> is the smoothed round-trip time, and <c>RoundTrips</c> is the histogram of all samples.
/// <c>Loss</c> is the loss rate (0 to 1) over the last minute. Values are null until measured. <c>PathMtuBytes</c> is only a lower bound
/// until <c>IsPathMtuSettled</c> is true.
/// </summary>
public sealed record LinkStatus(
    LinkId Link,
    LinkState State,
    bool IsReceiving,
    bool IsPeerReceiving,
    TimeSpan? Rtt,
    double? LossRate,
    int PathMtuBytes,
    TimeSpan? TimeSinceLastReceive,
    DurationHistogramSnapshot RttHistogram,
    bool IsPathMtuSettled = true,
    bool IsLossSteady = false);
