namespace Membership.Links;

/// <content>Changes the node list and the timeouts at run time.</content>
public sealed partial class LinkLayer
{
    /// <summary>
    /// Sessions ended by a reconfiguration or by a new incarnation of the peer, with their keys erased. If such an incarnation returns, its
    /// replay windows are reused; otherwise all its earlier datagrams could be replayed.
    /// </summary>
    private readonly List<PeerSession> _endedSessions = [];

    /// <summary>The maximum number of ended sessions to retain. The oldest is evicted first.</summary>
    private const int EndedSessionsMax = 256;

    /// <summary>
    /// Applies new nodes, timeouts and digests. Remaining peers keep their sessions, replay windows, path MTUs and states. Keys, links and
    /// size limits do not change.
    /// </summary>
    /// <remarks>
    /// Queued datagrams are flushed first, addressed by the old node table; every later node set refers to the new table. New nodes get a
    /// hello immediately. Removed peers are reported dead, and the others are sent the new digest.
    /// </remarks>
    /// <exception cref="ArgumentException">A timeout is not positive, or the node list lacks this node. Nothing has changed.</exception>
    public void Reconfigure(Instant now, LinkOptions options, ILinkEffects effects)
    {
        var next = _options with
        {
            Nodes = options.Nodes,
            LinkDownTimeout = options.LinkDownTimeout,
            NonNeighbourHeartbeatInterval = options.NonNeighbourHeartbeatInterval,
            ConfigurationDigest = options.ConfigurationDigest,
            RingDigest = options.RingDigest,
        };
        CheckOptions(next);
        var self = next.Nodes.GetPosition(next.Self);
        if (_hasLeft) return;
        Flush(effects);
        var hasNewNodes = !next.Nodes.HasSameNodes(_options.Nodes);
        var hasNewDigest = next.ConfigurationDigest != _options.ConfigurationDigest;
        foreach (var peer in _peers)
        {
            if (!next.Nodes.TryGetPosition(peer.Node, out _)) EndSession(now, peer, effects);
            peer.NeedsDigestUpdate |= hasNewDigest;
        }

        if (hasNewNodes) RemapNodes(next.Nodes, self);
        _options = next;
        ComputeIntervals();
        RecomputeRoutes(effects);
        AnnounceReconfiguration(now, hasNewNodes);
        OnTick(now, effects);
    }

    private void EndSession(Instant now, Peer peer, ILinkEffects effects)
    {
        if (peer.Session is not { } session) return;
        MarkAllLinksDown(now, peer, PeerChangeReason.Reconfigured, effects);
        RetainEndedSession(session);
        peer.Session = null;
        peer.ReportedReachableNodes = null;
    }

    private void RetainEndedSession(PeerSession session)
    {
        session.Dispose();
        if (_endedSessions.Count == EndedSessionsMax) _endedSessions.RemoveAt(0);
        _endedSessions.Add(session);
    }

    /// <summary>Resumes and returns the retained session of an incarnation, or returns null if there is none.</summary>
    private PeerSession? TryResumeSession(NodeId node, IncarnationId incarnation)
    {
        var index = _endedSessions.FindIndex(session => session.BelongsTo(node, incarnation));
        if (index < 0) return null;
        var resumed = _endedSessions[index];
        _endedSessions.RemoveAt(index);
        resumed.Resume(_keys);
        return resumed;
    }

    /// <summary>Remaps all state that is indexed by node position to the new node table.</summary>
    private void RemapNodes(NodeTable nodes, int self)
    {
        var old = _options.Nodes;
        var table = new Peer?[nodes.Count];
        foreach (var peer in _peers)
        {
            if (!nodes.TryGetPosition(peer.Node, out var position)) continue;
            peer.Position = position;
            if (peer.ReportedReachableNodes is { } row) peer.ReportedReachableNodes = nodes.TranslateSetFrom(row, old);
            table[position] = peer;
        }

        for (var position = 0; position < table.Length; position++)
            if (position != self) table[position] ??= new Peer(position, nodes[position], _options);
        _selfPosition = self;
        _peersByPosition = table;
        _peers = [.. table.OfType<Peer>()];
        _reachable = nodes.TranslateSetFrom(_reachable, old);

        // New nodes are monitored as ring neighbours until the next view determines the actual neighbours.
        _neighbours = nodes.TranslateSetFrom(_neighbours, old) | (nodes.All - nodes.TranslateSetFrom(old.All, old));
    }

    /// <summary>
    /// Schedules an immediate heartbeat to every peer. If the node list changed, also probes every peer for a fresh report, because earlier
    /// reports were stripped of nodes unknown at the time.
    /// </summary>
    private void AnnounceReconfiguration(Instant now, bool hasNewNodes)
    {
        foreach (var peer in _peers)
        {
            foreach (var link in peer.Links)
            {
                link.ForceHeartbeatBy(now);
                if (hasNewNodes && link.IsReceiving) BeginProbes(now, peer, link, GetLinkDownTimerStart(link, now), isBurst: true);
            }
        }

        ScheduleTick(now);
    }
}
