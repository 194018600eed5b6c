using System.Diagnostics;

namespace Membership.Links;

/// <content>Heartbeats and connectivity reports, and the link and peer states derived from them.</content>
public sealed partial class LinkLayer
{
    /// <summary>An upper bound on the time a datagram spends in transit, used to recognise reordered reports.</summary>
    private static readonly TimeSpan TransitTimeMax = TimeSpan.FromSeconds(10);

    /// <summary>The retry interval for hellos and for heartbeats to dead peers, as a fraction of link_down. A healed partition is noticed within half of link_down.</summary>
    private const double RetryIntervalFraction = 0.4;

    /// <summary>The minimum retry interval for hellos and for heartbeats to dead peers.</summary>
    private static readonly TimeSpan RetryIntervalMin = TimeSpan.FromMilliseconds(100);

    /// <summary>The maximum retry interval, however large link_down is. A two-node cluster without a witness can be in split brain until it notices that its link is back.</summary>
    private static readonly TimeSpan RetryIntervalMax = TimeSpan.FromMilliseconds(250);

    /// <summary>The maximum delay that rate limiting adds to a heartbeat that reports a connectivity change.</summary>
    private static readonly TimeSpan UpdateIntervalMax = TimeSpan.FromMilliseconds(50);

    /// <summary>A timestamp that was held longer than this before being echoed is not used to measure round-trip time.</summary>
    private const uint EchoHeldMicrosecondsMax = 60_000_000;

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
            if (now >= link.NextHeartbeat)
            {
                SendHello(now, peer, link, effects);
                link.NextHeartbeat = now + _retryInterval;
            }
            ScheduleTick(link.NextHeartbeat);
            return;
        }
        CheckSilence(now, peer, link, effects);
        if (link.IsProbing) SendProbeIfDue(now, peer, link, effects);
        SendHeartbeatIfDue(now, peer, link, effects);
        ProbePathMtuIfDue(now, peer, link, effects);
    }

    private void SendHeartbeatIfDue(Instant now, Peer peer, PeerLink link, ILinkEffects effects)
    {
        if (now >= link.NextHeartbeat)
        {
            var isNeighbour = _neighbours.Contains(peer.Position);
            var isCoveredByTraffic = !link.HasUpdate && link.State == LinkState.Up && isNeighbour && link.LastSent > link.LastHeartbeat
                && now - link.LastSent < _heartbeatInterval && now - link.LastHeartbeat < _options.LinkDown;
            if (isCoveredByTraffic) link.NextHeartbeat = link.LastSent + _heartbeatInterval;
            else
            {
                // Without two-way contact, the peer may lack a session: it may have restarted, or our response to its challenge may have been lost.
                if (peer.State != PeerState.Reachable || peer.NeedsDigestUpdate) SendHello(now, peer, link, effects);
                SendReport(now, peer, link, BodyKind.Heartbeat, echo: link.PeerTimestamp, effects);
                link.LastHeartbeat = now;
                link.HasUpdate = false;
                link.NextHeartbeat = now + (link.State == LinkState.Down || peer.State == PeerState.Dead ? _retryInterval : isNeighbour ? _heartbeatInterval : _options.NonNeighbourHeartbeat);
            }
        }
        ScheduleTick(link.NextHeartbeat);
    }

    private void OnReport(Instant now, Peer peer, PeerLink link, BodyKind kind, ReadOnlySpan<byte> rest, ILinkEffects effects)
    {
        if (!TryReadReport(peer, kind, rest, out var report)) { Drop(DropReason.Malformed); return; }
        MeasureLossAndRtt(now, link, report);
        link.PeerTimestamp = report.Timestamp;
        link.PeerTimestampReceivedAt = now;
        link.PeerIsNeighbour = report.IsNeighbour;
        ScheduleTick(now + ProbeThreshold(link));
        RecordReceive(now, peer, link, IsReplyAfterHint(peer, kind, report), effects);
        if (kind is BodyKind.Probe or BodyKind.ProbeWithIds) SendReport(now, peer, link, BodyKind.ProbeReply, report.Timestamp, effects);
        if (peer.NewestReport is { } newest && now - newest.At < TransitTimeMax && unchecked((int)(report.Timestamp - newest.Stamp)) < 0) return;   // a newer report has already arrived on a faster link
        peer.NewestReport = (report.Timestamp, now);
        ApplyHeardLinks(now, peer, report.HeardLinks, effects);
        if (peer.Row == report.Row) return;
        peer.Row = report.Row;
        effects.PeerRow(peer.Node, SessionOf(peer).Incarnation, report.Row);
    }

    /// <summary>Parses a report in the session's wire version. The bitmask form is accepted only from a peer known to have the same node table.</summary>
    private bool TryReadReport(Peer peer, BodyKind kind, ReadOnlySpan<byte> rest, out ConnectivityReport report)
    {
        report = default;
        var hasIds = kind >= BodyKind.HeartbeatWithIds;
        if (hasIds != SessionOf(peer).UsesNodeIds) return false;
        if (hasIds) return ConnectivityReport.TryReadWithIds(rest, _options.Nodes, out report);
        if (rest.Length != ConnectivityReport.Bytes) return false;
        report = ConnectivityReport.Read(rest);
        return (report.Row - _options.Nodes.All).IsEmpty;
    }

    /// <summary>Returns true if the report replies to a probe that was sent after the pending crash hint.</summary>
    private static bool IsReplyAfterHint(Peer peer, BodyKind kind, in ConnectivityReport report) =>
        kind is BodyKind.ProbeReply or BodyKind.ProbeReplyWithIds && peer.HintAt is { } hintAt && unchecked((int)(report.Echo - ToTimestamp(hintAt))) >= 0;

    private static void MeasureLossAndRtt(Instant now, PeerLink link, in ConnectivityReport report)
    {
        link.Loss.Record(now, report.Sequence);
        if (report.Echo == 0 || report.HeldMicroseconds > EchoHeldMicrosecondsMax) return;
        var microseconds = unchecked(ToTimestamp(now) - report.Echo - report.HeldMicroseconds);
        if (microseconds > EchoHeldMicrosecondsMax) return;
        var sample = TimeSpan.FromMicroseconds(microseconds);
        link.RoundTrips.Add(sample);
        link.Rtt = link.Rtt is { } rtt ? rtt + ((sample - rtt) / 8) : sample;
    }

    private static uint ToTimestamp(Instant now) => Math.Max(1, unchecked((uint)(now.Nanoseconds / 1000)));

    private void ApplyHeardLinks(Instant now, Peer peer, byte heardLinks, ILinkEffects effects)
    {
        foreach (var link in peer.Links)
        {
            var heard = (heardLinks & (1 << link.Id.Index)) != 0;
            if (heard == link.HeardByPeer) continue;
            link.HeardByPeer = heard;
            UpdateLink(now, peer, link, heard ? PeerReason.Heard : PeerReason.NotHeardByPeer, effects);
        }
    }

    /// <summary>Records that an authentic datagram arrived. Shortly after a crash hint, only a probe reply proves that the peer is alive, because other datagrams may predate the crash.</summary>
    private void RecordReceive(Instant now, Peer peer, PeerLink link, bool isReplyAfterHint, ILinkEffects effects)
    {
        link.LastHeard = now;
        if (peer.HintAt is { } hintAt && (isReplyAfterHint || now - hintAt >= InFlightGrace)) peer.HintAt = null;
        if (peer.HintAt is null)
        {
            if (link.IsProbing) EndProbes(link);
            peer.IsSuspicionSent = false;
        }
        if (link.Hears) return;
        link.Hears = true;
        ScheduleTick(now + ProbeThreshold(link));
        ScheduleUpdateHeartbeats(now, peer);
        UpdateLink(now, peer, link, PeerReason.Heard, effects);
    }

    /// <summary>Schedules an immediate heartbeat on every link to report a change, delayed only if the previous heartbeat was very recent.</summary>
    private void ScheduleUpdateHeartbeats(Instant now, Peer peer)
    {
        foreach (var link in peer.Links)
        {
            link.ForceHeartbeatBy(Later(now, link.LastHeartbeat + _updateInterval));
            ScheduleTick(link.NextHeartbeat);
        }
    }

    private void MarkAllLinksDown(Instant now, Peer peer, PeerReason reason, ILinkEffects effects)
    {
        foreach (var link in peer.Links)
        {
            EndProbes(link);
            link.Hears = link.HeardByPeer = false;
            link.ForceHeartbeatBy(now);
            SetLinkState(now, peer, link, effects);
        }
        peer.HintAt = null;
        UpdatePeer(now, peer, reason, effects);
        ScheduleTick(now);
    }

    private void UpdateLink(Instant now, Peer peer, PeerLink link, PeerReason reason, ILinkEffects effects)
    {
        SetLinkState(now, peer, link, effects);
        ScheduleUpdateHeartbeats(now, peer);
        UpdatePeer(now, peer, reason, effects);
    }

    private void SetLinkState(Instant now, Peer peer, PeerLink link, ILinkEffects effects)
    {
        var state = (link.Hears, link.HeardByPeer) switch
        {
            (true, true) => LinkState.Up,
            (false, false) => LinkState.Down,
            _ => LinkState.OneWay,
        };
        if (state == link.State) return;
        link.State = state;
        if (state == LinkState.Up) link.Path.Start(now);
        else link.Path.Stop();
        ScheduleTick(link.Path.NextDeadline);
        effects.LinkChanged(peer.Node, link.Id, state);
    }

    private void UpdatePeer(Instant now, Peer peer, PeerReason reason, ILinkEffects effects)
    {
        var state = StateOf(peer);
        var incarnation = SessionOf(peer).Incarnation;
        var changed = state != peer.State;
        peer.State = state;
        if (state == PeerState.Dead) ForgetHeardLinks(now, peer, effects);
        Reroute(effects);
        if (!changed) return;
        effects.PeerChanged(peer.Node, incarnation, state, reason);
        var reachable = state == PeerState.Reachable ? _reachable | peer.Set : _reachable - peer.Set;
        if (reachable == _reachable) return;
        _reachable = reachable;
        foreach (var each in _peers)
            if (each.State == PeerState.Reachable) ScheduleUpdateHeartbeats(now, each);
    }

    /// <summary>Discards a dead peer's last report of the links on which it receives from this node, because that report is stale.</summary>
    private void ForgetHeardLinks(Instant now, Peer peer, ILinkEffects effects)
    {
        foreach (var link in peer.Links)
        {
            link.HeardByPeer = false;
            SetLinkState(now, peer, link, effects);
        }
    }

    private static PeerState StateOf(Peer peer)
    {
        if (!peer.HearsAny) return PeerState.Dead;
        foreach (var link in peer.Links)
            if (link.State == LinkState.Up) return PeerState.Reachable;
        return PeerState.OneWay;
    }

    private void SendReport(Instant now, Peer peer, PeerLink link, BodyKind kind, uint echo, ILinkEffects effects)
    {
        var session = SessionOf(peer);
        var target = new BodyTarget(peer.Node, session.Incarnation.Short, link.Id);
        var held = (now - link.PeerTimestampReceivedAt).TotalMicroseconds;
        if (held > EchoHeldMicrosecondsMax) echo = 0;
        var report = new ConnectivityReport(
            ++link.Sequence, _neighbours.Contains(peer.Position), peer.HeardLinks, _reachable, ToTimestamp(now), echo, echo == 0 ? 0 : (uint)held);
        var bytes = BodyTarget.Bytes + (session.UsesNodeIds ? report.BytesWithIds : ConnectivityReport.Bytes);
        var body = BeginSealed(now, link.Id, peer.Set, session.UsesNodeIds ? ToKindWithIds(kind) : kind, bytes, effects, out var datagram);
        target.Write(body);
        if (session.UsesNodeIds) report.WriteWithIds(body[BodyTarget.Bytes..], _options.Nodes);
        else report.Write(body[BodyTarget.Bytes..]);
        EndSealed(link.Id, datagram);
        _hasQueuedControl = true;
    }

    private static BodyKind ToKindWithIds(BodyKind report) => report switch
    {
        BodyKind.Heartbeat => BodyKind.HeartbeatWithIds,
        BodyKind.Probe => BodyKind.ProbeWithIds,
        BodyKind.ProbeReply => BodyKind.ProbeReplyWithIds,
        _ => throw new UnreachableException($"{report} is not a connectivity report"),
    };

    /// <summary>Returns the peers that have a session and have not left, whether or not they are reachable.</summary>
    private NodeSet PeersWithSession()
    {
        var set = NodeSet.Empty;
        foreach (var peer in _peers)
            if (peer.Session is { HasLeft: false }) set |= peer.Set;
        return set;
    }
}
