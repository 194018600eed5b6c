using System.Diagnostics;

namespace Membership.Links;

/// <content>Heartbeats and connectivity reports, and the link and peer states derived from them.</content>
public sealed partial class LinkLayer
{
    /// <summary>An upper bound on the time a datagram spends in transit, used to recognise reordered reports.</summary>
    private static readonly TimeSpan OvertakenMax = TimeSpan.FromSeconds(10);

    /// <summary>The retry interval for hellos and for heartbeats to dead peers, as a fraction of link_down. A healed partition is noticed within half of link_down.</summary>
    private const double RetryPaceShare = 0.4;

    /// <summary>The minimum retry interval for hellos and for heartbeats to dead peers.</summary>
    private static readonly TimeSpan RetryPaceMin = TimeSpan.FromMilliseconds(100);

    /// <summary>The maximum retry interval, however large link_down is. A two-node cluster without a witness can be in split brain until it notices that its link is back.</summary>
    private static readonly TimeSpan RetryPaceMax = TimeSpan.FromMilliseconds(250);

    /// <summary>The maximum delay that rate limiting adds to a heartbeat that reports a connectivity change.</summary>
    private static readonly TimeSpan NewsPaceMax = TimeSpan.FromMilliseconds(50);

    /// <summary>A timestamp that was held longer than this before being echoed is not used to measure round-trip time.</summary>
    private const uint EchoHeldMicrosecondsMax = 60_000_000;

    private TimeSpan _pace;
    private TimeSpan _verifyPace;
    private TimeSpan _newsPace;
    private TimeSpan _retryPace;
    private NodeSet _neighbours;
    private NodeSet _reachable;

    /// <summary>Runs the due timers of one link to one peer and schedules the next deadline.</summary>
    private void Serve(Instant now, Peer peer, PeerLink link, ILinkEffects effects)
    {
        if (peer.Session is null or { HasLeft: true })
        {
            if (now >= link.NextBeat)
            {
                SendHello(now, peer, link, effects);
                link.NextBeat = now + _retryPace;
            }
            Arm(link.NextBeat);
            return;
        }
        WatchSilence(now, peer, link, effects);
        if (link.IsProbing) ProbeWhenDue(now, peer, link, effects);
        BeatWhenDue(now, peer, link, effects);
        SearchPathWhenDue(now, peer, link, effects);
    }

    private void BeatWhenDue(Instant now, Peer peer, PeerLink link, ILinkEffects effects)
    {
        if (now >= link.NextBeat)
        {
            var isNear = _neighbours.Contains(peer.Position);
            var isCovered = !link.HasNews && link.State == LinkState.Up && isNear && link.LastSent > link.LastBeat
                && now - link.LastSent < _pace && now - link.LastBeat < _options.LinkDown;
            if (isCovered) link.NextBeat = link.LastSent + _pace;
            else
            {
                // Without two-way contact, the peer may lack a session: it may have restarted, or our response to its challenge may have been lost.
                if (peer.State != PeerState.Reachable || peer.OwesAnswer) SendHello(now, peer, link, effects);
                SendReport(now, peer, link, BodyKind.Heartbeat, echo: link.TheirStamp, effects);
                link.LastBeat = now;
                link.HasNews = false;
                link.NextBeat = now + (link.State == LinkState.Down || peer.State == PeerState.Dead ? _retryPace : isNear ? _pace : _options.FarHeartbeat);
            }
        }
        Arm(link.NextBeat);
    }

    private void OnReport(Instant now, Peer peer, PeerLink link, BodyKind kind, ReadOnlySpan<byte> rest, ILinkEffects effects)
    {
        if (!TryReadReport(peer, kind, rest, out var report)) { Drop(DropReason.Malformed); return; }
        Measure(now, link, report);
        link.TheirStamp = report.Stamp;
        link.TheirStampAt = now;
        link.PeerIsNear = report.IsNear;
        Arm(now + OddSilence(link));
        Heard(now, peer, link, IsAnswer(peer, kind, report), effects);
        if (kind is BodyKind.Probe or BodyKind.NamedProbe) SendReport(now, peer, link, BodyKind.ProbeReply, report.Stamp, effects);
        if (peer.Newest is { } newest && now - newest.At < OvertakenMax && unchecked((int)(report.Stamp - newest.Stamp)) < 0) return;   // a newer report has already arrived on a faster link
        peer.Newest = (report.Stamp, now);
        TakeHeardLinks(now, peer, report.HeardLinks, effects);
        if (peer.Row == report.Row) return;
        peer.Row = report.Row;
        effects.PeerRow(peer.Node, SessionOf(peer).Boot, report.Row);
    }

    /// <summary>Parses a report in the session's wire version. The bitmask form is accepted only from a peer known to have the same node table.</summary>
    private bool TryReadReport(Peer peer, BodyKind kind, ReadOnlySpan<byte> rest, out Report report)
    {
        report = default;
        var isNamed = kind >= BodyKind.NamedHeartbeat;
        if (isNamed != SessionOf(peer).NamesNodes) return false;
        if (isNamed) return Report.TryReadNamed(rest, _options.Nodes, out report);
        if (rest.Length != Report.Bytes) return false;
        report = Report.Read(rest);
        return (report.Row - _options.Nodes.All).IsEmpty;
    }

    /// <summary>Returns true if the report replies to a probe that was sent after the pending crash hint.</summary>
    private static bool IsAnswer(Peer peer, BodyKind kind, in Report report) =>
        kind is BodyKind.ProbeReply or BodyKind.NamedProbeReply && peer.HintAt is { } hintAt && unchecked((int)(report.Echo - Stamp(hintAt))) >= 0;

    private static void Measure(Instant now, PeerLink link, in Report report)
    {
        link.Loss.Record(now, report.Sequence);
        if (report.Echo == 0 || report.HeldMicroseconds > EchoHeldMicrosecondsMax) return;
        var microseconds = unchecked(Stamp(now) - report.Echo - report.HeldMicroseconds);
        if (microseconds > EchoHeldMicrosecondsMax) return;
        var sample = TimeSpan.FromMicroseconds(microseconds);
        link.RoundTrips.Add(sample);
        link.Rtt = link.Rtt is { } rtt ? rtt + ((sample - rtt) / 8) : sample;
    }

    private static uint Stamp(Instant now) => Math.Max(1, unchecked((uint)(now.Nanoseconds / 1000)));

    private void TakeHeardLinks(Instant now, Peer peer, byte heardLinks, ILinkEffects effects)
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
    private void Heard(Instant now, Peer peer, PeerLink link, bool isAnswer, ILinkEffects effects)
    {
        link.LastHeard = now;
        if (peer.HintAt is { } hintAt && (isAnswer || now - hintAt >= InFlight)) peer.HintAt = null;
        if (peer.HintAt is null)
        {
            if (link.IsProbing) EndProbes(link);
            peer.IsToldOf = false;
        }
        if (link.Hears) return;
        link.Hears = true;
        Arm(now + OddSilence(link));
        AskForBeats(now, peer);
        UpdateLink(now, peer, link, PeerReason.Heard, effects);
    }

    /// <summary>Schedules an immediate heartbeat on every link to report a change, delayed only if the previous heartbeat was very recent.</summary>
    private void AskForBeats(Instant now, Peer peer)
    {
        foreach (var link in peer.Links)
        {
            link.BeatBy(Later(now, link.LastBeat + _newsPace));
            Arm(link.NextBeat);
        }
    }

    private void SetAllSilent(Instant now, Peer peer, PeerReason reason, ILinkEffects effects)
    {
        foreach (var link in peer.Links)
        {
            EndProbes(link);
            link.Hears = link.HeardByPeer = false;
            link.BeatBy(now);
            SetLinkState(now, peer, link, effects);
        }
        peer.HintAt = null;
        UpdatePeer(now, peer, reason, effects);
        Arm(now);
    }

    private void UpdateLink(Instant now, Peer peer, PeerLink link, PeerReason reason, ILinkEffects effects)
    {
        SetLinkState(now, peer, link, effects);
        AskForBeats(now, peer);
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
        Arm(link.Path.Next);
        effects.LinkChanged(peer.Node, link.Id, state);
    }

    private void UpdatePeer(Instant now, Peer peer, PeerReason reason, ILinkEffects effects)
    {
        var state = StateOf(peer);
        var boot = SessionOf(peer).Boot;
        var changed = state != peer.State;
        peer.State = state;
        if (state == PeerState.Dead) ForgetHeardLinks(now, peer, effects);
        Reroute(effects);
        if (!changed) return;
        effects.PeerChanged(peer.Node, boot, state, reason);
        var reachable = state == PeerState.Reachable ? _reachable | peer.Set : _reachable - peer.Set;
        if (reachable == _reachable) return;
        _reachable = reachable;
        foreach (var each in _peers)
            if (each.State == PeerState.Reachable) AskForBeats(now, each);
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
        var target = new BodyTarget(peer.Node, session.Boot.Short, link.Id);
        var held = (now - link.TheirStampAt).TotalMicroseconds;
        if (held > EchoHeldMicrosecondsMax) echo = 0;
        var report = new Report(
            ++link.Sequence, _neighbours.Contains(peer.Position), peer.HeardLinks, _reachable, Stamp(now), echo, echo == 0 ? 0 : (uint)held);
        var bytes = BodyTarget.Bytes + (session.NamesNodes ? report.NamedBytes : Report.Bytes);
        var body = BeginSealed(now, link.Id, peer.Set, session.NamesNodes ? Named(kind) : kind, bytes, effects, out var datagram);
        target.Write(body);
        if (session.NamesNodes) report.WriteNamed(body[BodyTarget.Bytes..], _options.Nodes);
        else report.Write(body[BodyTarget.Bytes..]);
        EndSealed(link.Id, datagram);
        _hasControl = true;
    }

    private static BodyKind Named(BodyKind report) => report switch
    {
        BodyKind.Heartbeat => BodyKind.NamedHeartbeat,
        BodyKind.Probe => BodyKind.NamedProbe,
        BodyKind.ProbeReply => BodyKind.NamedProbeReply,
        _ => throw new UnreachableException($"{report} is not a connectivity report"),
    };

    /// <summary>Returns the peers that have a session and have not left, whether or not they are reachable.</summary>
    private NodeSet Acquainted()
    {
        var set = NodeSet.Empty;
        foreach (var peer in _peers)
            if (peer.Session is { HasLeft: false }) set |= peer.Set;
        return set;
    }
}
