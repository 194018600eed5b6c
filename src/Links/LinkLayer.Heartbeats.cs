namespace Membership.Links;

/// <content>Heartbeats and connectivity reports, and the link and peer states derived from them.</content>
public sealed partial class LinkLayer
{
    /// <summary>An upper bound on the time a datagram spends in transit, used to recognise reordered reports.</summary>
    private static readonly TimeSpan TransitTimeMax = TimeSpan.FromSeconds(10);

    /// <summary>
    /// The retry interval for hellos and for heartbeats to dead peers, as a fraction of link_down. A healed partition is noticed within
    /// half of link_down.
    /// </summary>
    private const double RetryIntervalFraction = 0.4;

    /// <summary>The minimum retry interval for hellos and for heartbeats to dead peers.</summary>
    private static readonly TimeSpan RetryIntervalMin = TimeSpan.FromMilliseconds(100);

    /// <summary>
    /// The maximum retry interval, however large link_down is. A two-node cluster without a witness can be in split brain until it notices
    /// that its link is back.
    /// </summary>
    private static readonly TimeSpan RetryIntervalMax = TimeSpan.FromMilliseconds(250);

    /// <summary>The maximum delay that rate limiting adds to a heartbeat that reports a connectivity change.</summary>
    private static readonly TimeSpan UpdateHeartbeatDelayMax = TimeSpan.FromMilliseconds(50);

    /// <summary>A timestamp that was held longer than this before being echoed is not used to measure round-trip time.</summary>
    private const uint EchoDelayMicrosecondsMax = 60_000_000;

    /// <summary>The number of pacing rounds before this node repeats a hello, an update or a suspicion to all peers.</summary>
    private const int RoundsPerRepeat = 4;

    private BroadcastPacing _pacing;
    private TimeSpan _heartbeatInterval;
    private TimeSpan _mtuVerifyInterval;
    private TimeSpan _updateInterval;
    private TimeSpan _retryInterval;
    private NodeSet _neighbours;
    private NodeSet _reachable;

    /// <summary>Runs the due timers of one link to one peer and schedules the next deadline.</summary>
    private void RunLinkTimers(Instant now, Peer peer, PeerLink link, ILinkEffects effects)
    {
        if (peer.Session is null or { HasLeft: true })
        {
            if (now >= link.NextHeartbeatAt)
            {
                SendHello(now, peer, link, effects);
                link.NextHeartbeatAt = now + _retryInterval;
            }
            ScheduleTick(link.NextHeartbeatAt);
            return;
        }
        CheckSilence(now, peer, link, effects);
        if (link.IsProbing) SendProbeIfDue(now, peer, link, effects);
        SendHeartbeatIfDue(now, peer, link, effects);
        ProbePathMtuIfDue(now, peer, link, effects);
    }

    private void SendHeartbeatIfDue(Instant now, Peer peer, PeerLink link, ILinkEffects effects)
    {
        if (now >= link.NextHeartbeatAt)
        {
            var isNeighbour = _neighbours.Contains(peer.Position);
            var isCoveredByTraffic = !link.MustSendHeartbeat && link.State == LinkState.Up && isNeighbour
                && link.LastSentAt > link.LastHeartbeatAt
                && now - link.LastSentAt < _heartbeatInterval && now - link.LastHeartbeatAt < _options.LinkDownTimeout;
            if (isCoveredByTraffic) link.NextHeartbeatAt = link.LastSentAt + _heartbeatInterval;
            else
            {
                // Without two-way contact, the peer may lack a session: it may have restarted, or our response to its challenge may have
                // been lost.
                if (peer.State != PeerState.Reachable || peer.NeedsDigestUpdate) SendHello(now, peer, link, effects);
                SendConnectivityReport(now, peer, link, DatagramBodyKind.Heartbeat, echo: link.PeerTimestamp, effects);
                link.LastHeartbeatAt = now;
                link.MustSendHeartbeat = false;
                link.NextHeartbeatAt = now
                    + (link.State == LinkState.Down || peer.State == PeerState.Dead ? _retryInterval
                        : isNeighbour ? _heartbeatInterval
                        : link.State == LinkState.OneWay ? _retryInterval
                        : _options.NonNeighbourHeartbeatInterval);
            }
        }
        ScheduleTick(link.NextHeartbeatAt);
    }

    private void OnConnectivityReport(
        Instant now, Peer peer, PeerLink link, DatagramBodyKind kind, ReadOnlySpan<byte> rest, ILinkEffects effects)
    {
        if (!ConnectivityReport.TryRead(rest, _options.Nodes, out var report)) { CountDrop(DropReason.Malformed); return; }
        MeasureLossAndRtt(now, link, report, effects);
        link.PeerTimestamp = report.Timestamp;
        link.PeerTimestampReceivedAt = now;
        link.PeerIsNeighbour = report.IsNeighbour;
        ScheduleTick(now + GetSilenceBeforeProbing(link));
        RecordReceive(now, peer, link, IsReplyAfterCrashHint(peer, kind, report), effects);
        if (kind is DatagramBodyKind.Probe) SendConnectivityReport(now, peer, link, DatagramBodyKind.ProbeReply, report.Timestamp, effects);
        // A newer report has already arrived on a faster link.
        if (peer.NewestReport is { } newest && now - newest.At < TransitTimeMax && unchecked((int)(report.Timestamp - newest.Stamp)) < 0)
            return;
        peer.NewestReport = (report.Timestamp, now);
        ApplyPeerReceivingLinks(now, peer, report.ReceivingLinksMask, effects);
        if (peer.ReportedReachableNodes == report.ReachableNodes) return;
        peer.ReportedReachableNodes = report.ReachableNodes;
        foreach (var hinted in _peers)
            if (hinted.CrashHintAt is not null) ScheduleTick(now);   // the new row may corroborate the hint
        effects.PeerConnectivityReported(peer.Node, GetRequiredSession(peer).Incarnation, report.ReachableNodes);
    }

    /// <summary>Returns true if the report replies to a probe that was sent after the pending crash hint.</summary>
    private static bool IsReplyAfterCrashHint(Peer peer, DatagramBodyKind kind, in ConnectivityReport report) =>
        kind is DatagramBodyKind.ProbeReply && peer.CrashHintAt is { } hintAt
        && unchecked((int)(report.EchoedTimestamp - ToTimestamp(hintAt))) >= 0;

    private void MeasureLossAndRtt(Instant now, PeerLink link, in ConnectivityReport report, ILinkEffects effects)
    {
        link.Loss.Record(now, report.Sequence);
        if (report.EchoedTimestamp == 0 || report.EchoDelayMicroseconds > EchoDelayMicrosecondsMax) return;
        var microseconds = unchecked(ToTimestamp(now) - report.EchoedTimestamp - report.EchoDelayMicroseconds);
        if (microseconds > EchoDelayMicrosecondsMax) return;
        var sample = TimeSpan.FromMicroseconds(microseconds);
        link.RttHistogram.Add(sample);
        link.Rtt = link.Rtt is { } rtt ? rtt + ((sample - rtt) / 8) : sample;
        DetectPeerStall(now, sample, effects);
    }

    private static uint ToTimestamp(Instant now) => Math.Max(1, unchecked((uint)(now.Nanoseconds / 1000)));

    private void ApplyPeerReceivingLinks(Instant now, Peer peer, byte heardLinks, ILinkEffects effects)
    {
        foreach (var link in peer.Links)
        {
            var heard = (heardLinks & (1 << link.Id.Index)) != 0;
            if (heard == link.IsPeerReceiving) continue;
            link.IsPeerReceiving = heard;
            UpdateLinkAndPeerState(now, peer, link, heard ? PeerChangeReason.Heard : PeerChangeReason.NotHeardByPeer, effects);
        }
    }

    /// <summary>
    /// Records that an authentic datagram arrived. Shortly after a crash hint, only a probe reply proves that the peer is alive, because
    /// other datagrams may predate the crash.
    /// </summary>
    private void RecordReceive(Instant now, Peer peer, PeerLink link, bool isReplyAfterHint, ILinkEffects effects)
    {
        link.LastReceivedAt = now;
        if (peer.CrashHintAt is { } hintAt && (isReplyAfterHint || now - hintAt >= CrashHintGracePeriod)) peer.CrashHintAt = null;
        if (peer.CrashHintAt is null)
        {
            if (link.IsProbing) EndProbes(link);
            peer.IsSuspicionSent = false;
        }
        if (link.IsReceiving) return;
        link.IsReceiving = true;
        ScheduleTick(now + GetSilenceBeforeProbing(link));
        ScheduleUpdateHeartbeats(now, peer);
        UpdateLinkAndPeerState(now, peer, link, PeerChangeReason.Heard, effects);
    }

    /// <summary>
    /// Schedules an immediate heartbeat on every link to report a change, delayed only if the previous heartbeat was very recent.
    /// </summary>
    private void ScheduleUpdateHeartbeats(Instant now, Peer peer, int pacingRounds = 0)
    {
        foreach (var link in peer.Links)
        {
            link.ForceHeartbeatBy(Later(now, link.LastHeartbeatAt + _pacing.Stretch(_updateInterval, pacingRounds)));
            ScheduleTick(link.NextHeartbeatAt);
        }
    }

    private void MarkAllLinksDown(Instant now, Peer peer, PeerChangeReason reason, ILinkEffects effects)
    {
        foreach (var link in peer.Links)
        {
            EndProbes(link);
            link.IsReceiving = link.IsPeerReceiving = false;
            link.ForceHeartbeatBy(now);
            SetLinkState(now, peer, link, effects);
        }
        peer.CrashHintAt = null;
        UpdatePeerState(now, peer, reason, effects);
        ScheduleTick(now);
    }

    private void UpdateLinkAndPeerState(Instant now, Peer peer, PeerLink link, PeerChangeReason reason, ILinkEffects effects)
    {
        SetLinkState(now, peer, link, effects);
        ScheduleUpdateHeartbeats(now, peer);
        UpdatePeerState(now, peer, reason, effects);
    }

    private void SetLinkState(Instant now, Peer peer, PeerLink link, ILinkEffects effects)
    {
        var state = (link.IsReceiving, link.IsPeerReceiving) switch
        {
            (true, true) => LinkState.Up,
            (false, false) => LinkState.Down,
            _ => LinkState.OneWay,
        };
        if (state == link.State) return;
        link.State = state;
        if (state == LinkState.Up) link.MtuSearch.Start(now);
        else link.MtuSearch.Stop();
        ScheduleTick(link.MtuSearch.NextDeadline);
        effects.LinkChanged(peer.Node, link.Id, state);
    }

    private void UpdatePeerState(Instant now, Peer peer, PeerChangeReason reason, ILinkEffects effects)
    {
        var state = ComputePeerState(peer);
        var incarnation = GetRequiredSession(peer).Incarnation;
        var changed = state != peer.State;
        peer.State = state;
        if (state == PeerState.Dead) ClearPeerReceivingLinks(now, peer, effects);
        RecomputeRoutes(effects);
        if (!changed) return;
        effects.PeerChanged(peer.Node, incarnation, state, reason);
        var reachable = state == PeerState.Reachable ? _reachable | peer.SingletonSet : _reachable - peer.SingletonSet;
        if (reachable == _reachable) return;
        _reachable = reachable;

        // Whatever brought this peer back may have brought back the dead ones too. Their next retry would come too late for the merge.
        foreach (var each in _peers)
        {
            if (each.State == PeerState.Reachable || (each.State == PeerState.Dead && state == PeerState.Reachable))
                ScheduleUpdateHeartbeats(now, each, RoundsPerRepeat);
        }
    }

    /// <summary>
    /// Discards a dead peer's last report of the links on which it receives from this node, because that report is stale.
    /// </summary>
    private void ClearPeerReceivingLinks(Instant now, Peer peer, ILinkEffects effects)
    {
        foreach (var link in peer.Links)
        {
            link.IsPeerReceiving = false;
            SetLinkState(now, peer, link, effects);
        }
    }

    private static PeerState ComputePeerState(Peer peer)
    {
        if (!peer.IsReceivingOnAnyLink) return PeerState.Dead;
        foreach (var link in peer.Links)
            if (link.State == LinkState.Up) return PeerState.Reachable;
        return PeerState.OneWay;
    }

    private void SendConnectivityReport(Instant now, Peer peer, PeerLink link, DatagramBodyKind kind, uint echo, ILinkEffects effects)
    {
        var session = GetRequiredSession(peer);
        var target = new DatagramDestination(peer.Node, session.Incarnation.ShortId, link.Id);
        var held = (now - link.PeerTimestampReceivedAt).TotalMicroseconds;
        if (held > EchoDelayMicrosecondsMax) echo = 0;
        var report = new ConnectivityReport(
            ++link.LastReportSequence, _neighbours.Contains(peer.Position), peer.ReceivingLinksMask, _reachable, ToTimestamp(now), echo,
            echo == 0 ? 0 : (uint)held);
        var bytes = DatagramDestination.Bytes + report.Bytes;
        var body = BeginEncryptedDatagram(now, link.Id, peer.SingletonSet, kind, bytes, effects, out var datagram);
        target.Write(body);
        report.Write(body[DatagramDestination.Bytes..], _options.Nodes);
        EndEncryptedDatagram(link.Id, datagram);
        _hasQueuedControl = true;
    }

    /// <summary>Returns the peers that have a session and have not left, whether or not they are reachable.</summary>
    private NodeSet PeersWithSession()
    {
        var set = NodeSet.Empty;
        foreach (var peer in _peers)
            if (peer.Session is { HasLeft: false }) set |= peer.SingletonSet;
        return set;
    }
}
