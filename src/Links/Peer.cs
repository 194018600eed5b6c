namespace Membership.Links;

/// <summary>
/// The decryption ciphers and replay windows for one incarnation of a peer. A session is created only after that incarnation has echoed
/// this node's challenge.
/// </summary>
internal sealed class PeerSession : IDisposable
{
    private readonly ReplayWindow[] _replayWindows;
    private readonly AeadAlgorithm _algorithm;
    private readonly NodeId _node;
    private ICipher[,] _ciphers;

    public PeerSession(KeyRing keys, NodeId node, IncarnationId incarnation, int links, AeadAlgorithm algorithm)
    {
        Incarnation = incarnation;
        _node = node;
        _algorithm = algorithm;
        _replayWindows = new ReplayWindow[links];
        for (var link = 0; link < links; link++) _replayWindows[link] = new ReplayWindow();
        _ciphers = DeriveCiphers(keys);
    }

    public IncarnationId Incarnation { get; }

    /// <summary>True after the peer announced its shutdown. The session then accepts no more datagrams.</summary>
    public bool HasLeft { get; set; }

    public ICipher GetCipher(int slot, LinkId link) => _ciphers[slot, link.Index];

    public ReplayWindow GetReplayWindow(LinkId link) => _replayWindows[link.Index];

    /// <summary>True once another incarnation of the peer has replaced this one.</summary>
    public bool WasReplaced { get; set; }

    /// <summary>
    /// Returns true if this session belongs to the given incarnation. A returning incarnation must reuse its ended session, whose replay
    /// windows reject its old datagrams.
    /// </summary>
    public bool BelongsTo(NodeId node, IncarnationId incarnation) => _node == node && Incarnation == incarnation;

    /// <summary>Derives new ciphers from other cluster keys. The incarnation and the replay windows are kept.</summary>
    public void Rekey(KeyRing keys)
    {
        Dispose();
        Resume(keys);
    }

    /// <summary>Derives the ciphers again so that the session can be used after <see cref="Dispose"/>.</summary>
    public void Resume(KeyRing keys) => _ciphers = DeriveCiphers(keys);

    public void Dispose()
    {
        foreach (var cipher in _ciphers) cipher.Dispose();
    }

    private ICipher[,] DeriveCiphers(KeyRing keys)
    {
        var ciphers = new ICipher[keys.Count, _replayWindows.Length];
        for (var slot = 0; slot < keys.Count; slot++)
            for (byte link = 0; link < _replayWindows.Length; link++)
                ciphers[slot, link] = keys.CreateTrafficCipher(slot, _node, Incarnation, new LinkId(link), _algorithm);
        return ciphers;
    }
}

/// <summary>The link layer's state for one peer.</summary>
internal sealed class Peer
{
    public Peer(int position, NodeId node, LinkOptions options)
    {
        Position = position;
        Node = node;
        Links = new PeerLink[options.LinkCount];
        for (byte i = 0; i < Links.Length; i++) Links[i] = new PeerLink(new LinkId(i), options);
    }

    /// <summary>The peer's position in the current node table.</summary>
    public int Position { get; set; }

    public NodeId Node { get; }

    /// <summary>The node set that contains only this peer.</summary>
    public NodeSet SingletonSet => NodeSet.FromPosition(Position);

    public PeerLink[] Links { get; }

    /// <summary>The current session, or null until a handshake has completed.</summary>
    public PeerSession? Session { get; set; }

    /// <summary>The product version from the last handshake that completed or was rejected as incompatible. Empty before that.</summary>
    public string ProductVersion { get; set; } = "";

    /// <summary>
    /// The highest wire version that both nodes support according to the last handshake, or 0 if it is unknown or there is none.
    /// </summary>
    public byte WireVersion { get; set; }

    /// <summary>The configuration digest from the peer's last handshake.</summary>
    public ulong ConfigurationDigest { get; set; }

    /// <summary>
    /// The last time a datagram from the peer's address failed to decrypt with this node's keys, or null if none has failed.
    /// </summary>
    public Instant? KeyMismatchAt { get; set; }

    /// <summary>True if the local configuration changed and the peer has not yet answered a hello that carries the new digest.</summary>
    public bool NeedsDigestUpdate { get; set; }

    public PeerState State { get; set; }

    /// <summary>The nodes with which the peer reports two-way contact, or null before its first report.</summary>
    public NodeSet? ReportedReachableNodes { get; set; }

    /// <summary>The bitmask of links that carry frames to the peer, or 0 if there is no route.</summary>
    public byte RouteLinksMask { get; set; }

    /// <summary>The link that the passive policy uses. Valid only while <see cref="RouteLinksMask"/> is not 0.</summary>
    public LinkId BestLink { get; set; }

    /// <summary>The time of the crash hint that probes are currently checking, or null if there is none.</summary>
    public Instant? CrashHintAt { get; set; }

    /// <summary>The time at which a tripwire last closed. It outlasts the hint, which a late datagram or a local stall clears.</summary>
    public Instant? TripwireClosedAt { get; set; }

    /// <summary>True if the other peers have been sent a suspicion message about this peer's current silence.</summary>
    public bool IsSuspicionSent { get; set; }

    /// <summary>The time at which the last suspicion message about this peer was sent.</summary>
    public Instant SuspicionSentAt { get; set; } = new(long.MinValue / 2);

    /// <summary>
    /// The number of consecutive handshakes that the peer answered while it reported receiving no other traffic from this node.
    /// </summary>
    public int OneWayHandshakeCount { get; set; }

    /// <summary>
    /// The peer's timestamp in the newest report from its current incarnation, and the local arrival time. Null before the first report.
    /// </summary>
    public (uint Stamp, Instant At)? NewestReport { get; set; }

    /// <summary>The outstanding challenge that this node sent to the peer.</summary>
    public ChallengeBits Challenge { get; set; }

    public Instant ChallengeCreatedAt { get; set; }

    /// <summary>The last challenge that the peer echoed, used to ignore duplicates of that reply on other links.</summary>
    public ChallengeBits LastEchoedChallenge { get; set; }

    /// <summary>The last time this peer was reported as incompatible.</summary>
    public Instant? IncompatibleReportedAt { get; set; }

    public FragmentReassembler Reassembler { get; } = new();

    public bool IsReceivingOnAnyLink
    {
        get
        {
            foreach (var link in Links)
                if (link.IsReceiving) return true;
            return false;
        }
    }

    /// <summary>The bitmask of links on which this node receives from the peer.</summary>
    public byte ReceivingLinksMask
    {
        get
        {
            var bits = 0;
            foreach (var link in Links)
                if (link.IsReceiving) bits |= 1 << link.Id.Index;
            return (byte)bits;
        }
    }

    /// <summary>The largest smoothed round-trip time over the peer's links, or zero if none has been measured.</summary>
    public TimeSpan RttMax
    {
        get
        {
            var max = TimeSpan.Zero;
            foreach (var link in Links)
                if (link.Rtt is { } rtt && rtt > max) max = rtt;
            return max;
        }
    }
}

/// <summary>The liveness state, timers and statistics of one link to one peer.</summary>
internal sealed class PeerLink(LinkId id, LinkOptions options)
{
    public LinkId Id { get; } = id;

    /// <summary>True if an authentic datagram arrived on this link recently enough for it not to have timed out.</summary>
    public bool IsReceiving { get; set; }

    /// <summary>True if the peer's latest report states that it receives from this node on this link.</summary>
    public bool IsPeerReceiving { get; set; }

    /// <summary>The link state that was last reported to the upper layer.</summary>
    public LinkState State { get; set; }

    public Instant? LastReceivedAt { get; set; }

    /// <summary>
    /// True if the peer sends on this link at the ring neighbour heartbeat interval rather than the longer non-neighbour interval.
    /// </summary>
    public bool PeerIsNeighbour { get; set; } = true;

    /// <summary>The time at which the next heartbeat or hello is due.</summary>
    public Instant NextHeartbeatAt { get; set; } = Instant.Never;

    /// <summary>True if the next heartbeat reports a change, so it must be sent even if other traffic is flowing.</summary>
    public bool MustSendHeartbeat { get; set; }

    /// <summary>Forces a heartbeat no later than <paramref name="at"/>, to report a change or to make first contact.</summary>
    public void ForceHeartbeatBy(Instant at)
    {
        MustSendHeartbeat = true;
        if (at < NextHeartbeatAt) NextHeartbeatAt = at;
    }

    public Instant LastHeartbeatAt { get; set; } = new(long.MinValue / 2);

    /// <summary>The last time any datagram other than a handshake was sent to the peer on this link.</summary>
    public Instant LastSentAt { get; set; } = new(long.MinValue / 2);

    /// <summary>The sequence number of the last report sent on this link.</summary>
    public uint LastReportSequence { get; set; }

    /// <summary>True while a series of probes is in progress.</summary>
    public bool IsProbing { get; set; }

    /// <summary>The instant from which the link_down timeout runs, unless a datagram has arrived since.</summary>
    public Instant SilentSince { get; set; }

    /// <summary>The number of unanswered probes in the current series.</summary>
    public int UnansweredProbes { get; set; }

    /// <summary>The number of probes still to be sent at the short burst interval.</summary>
    public int BurstProbesLeft { get; set; }

    public Instant NextProbeAt { get; set; }

    public Instant LastProbeAt { get; set; }

    /// <summary>The latest timestamp received from the peer. This node's reports echo it to measure round-trip time.</summary>
    public uint PeerTimestamp { get; set; }

    public Instant PeerTimestampReceivedAt { get; set; }

    /// <summary>The smoothed round-trip time, or null until it has been measured.</summary>
    public TimeSpan? Rtt { get; set; }

    /// <summary>The histogram of all round-trip time samples.</summary>
    public DurationHistogram RttHistogram { get; } = new();

    public LossMeter Loss { get; } = new();

    public PathMtuSearch MtuSearch { get; } = new(options.DatagramBytesMin, options.DatagramBytesMax);

    /// <summary>The number of hellos answered in the second that began at <see cref="HelloRepliesSince"/>.</summary>
    public int HelloReplyCount { get; set; }

    public Instant HelloRepliesSince { get; set; }

    /// <summary>Clears the state that belongs to the peer's previous incarnation. The path MTU is kept.</summary>
    public void Reset()
    {
        IsReceiving = IsPeerReceiving = IsProbing = false;
        PeerIsNeighbour = true;
        LastReceivedAt = null;
        LastReportSequence = PeerTimestamp = 0;
        UnansweredProbes = BurstProbesLeft = 0;
        Rtt = null;
        Loss.Reset();
    }
}
