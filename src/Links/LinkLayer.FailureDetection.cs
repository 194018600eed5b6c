namespace Membership.Links;

/// <content>
/// Failure detection. Silence, crash hints and suspicion messages trigger probes; unanswered probes mark a link down or a peer dead.
/// </content>
public sealed partial class LinkLayer
{
    /// <summary>The number of probes in one burst.</summary>
    private const int ProbesPerBurst = 5;

    /// <summary>The minimum number of unanswered probes before a silent link is marked down.</summary>
    private const int ProbesBeforeLinkDown = 3;

    /// <summary>The number of unanswered probes after which the other peers are sent a suspicion message.</summary>
    private const int ProbesBeforeSuspicion = 2;

    private static readonly TimeSpan ProbeBurstInterval = TimeSpan.FromMilliseconds(20);

    /// <summary>
    /// After a corroborated crash hint, the peer is declared dead if it does not reply within this time. The timeout is extended on links
    /// with a long round-trip time.
    /// </summary>
    private static readonly TimeSpan CrashHintTimeout = TimeSpan.FromMilliseconds(100);

    /// <summary>
    /// Datagrams that arrive this soon after a crash hint may have been sent before the crash. During this period only a probe reply clears
    /// the hint.
    /// </summary>
    private static readonly TimeSpan CrashHintGracePeriod = TimeSpan.FromMilliseconds(20);

    /// <summary>The end of this node's last stall. Silence before this instant does not count against a peer.</summary>
    private Instant _lastStallEnd;

    private StallAllowance _stallAllowance;
    private Instant _startedAt;

    /// <summary>The last time a suspicion from the upper layer was broadcast to the peers.</summary>
    private Instant? _lastSuspicionBroadcast;

    /// <summary>A suspicion makes every node probe all its quiet peers, so in a large cluster one suspicion suppresses the next.</summary>
    private Instant _suspicionsSuppressedUntil;

    /// <summary>Limits the stall allowance. Null if no quorum depends on this link layer.</summary>
    public IQuorumMargin? QuorumMargin { get; set; }

    /// <summary>
    /// Returns how long a link may be silent before probing starts. For a non-neighbour, the threshold tolerates one lost heartbeat.
    /// </summary>
    private TimeSpan GetSilenceBeforeProbing(PeerLink link) =>
        link.PeerIsNeighbour ? _heartbeatInterval * 3 / 2 : _options.NonNeighbourHeartbeatInterval * 2;

    private static Instant Later(Instant one, Instant other) => one > other ? one : other;

    /// <summary>
    /// Returns the instant from which a link's silence counts: the last receive or the end of the last local stall, whichever is later.
    /// </summary>
    private Instant LastReceiveOrStall(PeerLink link) => Later(link.LastReceivedAt ?? _lastStallEnd, _lastStallEnd);

    /// <summary>
    /// Escalates silence on a link: first probes the peer, then notifies the other peers, and finally marks the link down.
    /// </summary>
    private void CheckSilence(Instant now, Peer peer, PeerLink link, ILinkEffects effects)
    {
        if (!link.IsReceiving) return;
        var probeAt = LastReceiveOrStall(link) + GetSilenceBeforeProbing(link);
        if (!link.IsProbing)
        {
            if (now < probeAt) { ScheduleTick(probeAt); return; }
            BeginProbes(now, peer, link, link.PeerIsNeighbour ? LastReceiveOrStall(link) : now, isBurst: true);
        }
        if (link.UnansweredProbes >= ProbesBeforeSuspicion && !peer.IsSuspicionSent && IsSilentOnAllLinks(now, peer))
            BroadcastSuspicion(now, peer, effects);
        if (link.UnansweredProbes < ProbesBeforeLinkDown) return;
        var downAt = GetSilenceDeadline(link);
        if (now >= downAt) downAt += GetStallAllowance(now, peer);
        downAt = Later(downAt, link.LastProbeAt + ProbeBurstInterval);
        if (now < downAt) { ScheduleTick(downAt); return; }
        EndProbes(link);
        link.IsReceiving = false;
        link.ForceHeartbeatBy(now);
        UpdateLinkAndPeerState(now, peer, link, PeerChangeReason.Silent, effects);
    }

    private Instant GetSilenceDeadline(PeerLink link) => Later(link.SilentSince, LastReceiveOrStall(link)) + _options.LinkDownTimeout;

    /// <summary>
    /// The allowance is for a peer that may have stalled. It delays neither the failover to another link nor the loss of quorum, which the
    /// other partition expects within a fixed time.
    /// </summary>
    private TimeSpan GetStallAllowance(Instant now, Peer suspect)
    {
        if (!_pacing.IsActive || !_stallAllowance.Applies(now) || !IsOverdue(now, suspect)) return TimeSpan.Zero;
        List<NodeId> silent = [];
        foreach (var peer in _peers)
            if (peer.State != PeerState.Reachable || IsOverdue(now, peer)) silent.Add(_options.Nodes[peer.Position]);
        return QuorumMargin?.WouldLoseQuorumWithout(silent) == true ? TimeSpan.Zero : _pacing.ToleratedStall;
    }

    /// <summary>
    /// A node that has just started has missed the recent stalls, so it counts a long round trip as one. Later it does not, because one
    /// slow link would then delay every exclusion.
    /// </summary>
    private void DetectPeerStall(Instant now, TimeSpan roundTrip, ILinkEffects effects)
    {
        if (!_pacing.IsActive || now >= _startedAt + StallAllowance.Memory) return;
        if (roundTrip < StallAllowance.GetThreshold(_options.LinkDownTimeout)) return;
        _stallAllowance.OnStall(now);
        effects.PeerStalled();
    }

    /// <summary>Returns true if a peer answers on no link, and one link has been silent for link_down.</summary>
    private bool IsOverdue(Instant now, Peer peer)
    {
        var isOverdue = false;
        foreach (var link in peer.Links)
        {
            if (link.IsReceiving && !link.IsProbing) return false;
            isOverdue |= link.IsReceiving && now >= GetSilenceDeadline(link);
        }

        return isOverdue;
    }

    private bool IsSilentOnAllLinks(Instant now, Peer peer)
    {
        foreach (var link in peer.Links)
            if (link.IsReceiving && now - LastReceiveOrStall(link) <= _heartbeatInterval) return false;
        return true;
    }

    /// <summary>Starts a series of probes, or a new burst within the current series.</summary>
    private void BeginProbes(Instant now, Peer peer, PeerLink link, Instant silentSince, bool isBurst)
    {
        if (peer.Session is null or { HasLeft: true }) return;
        if (!link.IsProbing)
        {
            link.IsProbing = true;
            link.UnansweredProbes = 0;
            link.SilentSince = silentSince;
            link.NextProbeAt = Later(now, link.LastProbeAt + ProbeBurstInterval);
            link.BurstProbesLeft = ProbesPerBurst;
        }
        else if (isBurst && link.BurstProbesLeft == 0)
        {
            link.BurstProbesLeft = ProbesPerBurst;
            link.NextProbeAt = Later(now, link.LastProbeAt + ProbeBurstInterval);
        }
        if (silentSince < link.SilentSince) link.SilentSince = silentSince;
        ScheduleTick(link.NextProbeAt);
    }

    private static void EndProbes(PeerLink link)
    {
        link.IsProbing = false;
        link.UnansweredProbes = link.BurstProbesLeft = 0;
    }

    private void SendProbeIfDue(Instant now, Peer peer, PeerLink link, ILinkEffects effects)
    {
        if (now >= link.NextProbeAt)
        {
            if (link.BurstProbesLeft == 0 && !link.IsReceiving)
            {
                EndProbes(link); // a link that is already down is probed only during the burst
                return;
            }
            SendConnectivityReport(now, peer, link, DatagramBodyKind.Probe, echo: link.PeerTimestamp, effects);
            link.UnansweredProbes++;
            link.LastProbeAt = now;
            if (link.BurstProbesLeft > 0) link.BurstProbesLeft--;
            link.NextProbeAt = now + GetProbeInterval(peer, link);
        }
        ScheduleTick(link.NextProbeAt);
    }

    /// <summary>Probes are paced unless they follow direct evidence, because all nodes may be probing each other.</summary>
    private TimeSpan GetProbeInterval(Peer peer, PeerLink link)
    {
        var isBurst = link.BurstProbesLeft > 0 || _heartbeatInterval / 2 < ProbeBurstInterval;
        var hasEvidence = peer.CrashHintAt is not null || (link.PeerIsNeighbour && _neighbours.Contains(peer.Position));
        return _pacing.Stretch(isBurst ? ProbeBurstInterval : _heartbeatInterval / 2, rounds: hasEvidence ? 0 : 1);
    }

    private static Instant GetCrashHintDeadline(Peer peer, Instant hintAt)
    {
        var roundTrips = (peer.RttMax * 2) + ProbeBurstInterval;
        return hintAt + (roundTrips > CrashHintTimeout ? roundTrips : CrashHintTimeout);
    }

    private void CheckCrashHintTimeout(Instant now, Peer peer, ILinkEffects effects)
    {
        if (peer.CrashHintAt is not { } hintAt) return;
        var deadline = GetCrashHintDeadline(peer, hintAt);
        if (now < deadline) ScheduleTick(deadline);
        else if (!peer.IsReceivingOnAnyLink) peer.CrashHintAt = null;
        else if (IsCrashHintCorroborated(now, peer)) MarkAllLinksDown(now, peer, PeerChangeReason.ProcessGone, effects);
    }

    /// <summary>
    /// A firewall that rejects datagrams causes the same ICMP error as a crash, so that error alone never shortens link_down. Only the
    /// peer's ring neighbours have a tripwire to it. The other nodes see its effect in the rows of those neighbours.
    /// </summary>
    private bool IsCrashHintCorroborated(Instant now, Peer peer)
    {
        if (now - peer.TripwireClosedAt < _options.LinkDownTimeout) return true;
        foreach (var other in _peers)
        {
            if (other is { State: PeerState.Reachable, ReportedReachableNodes: { } row } && !row.Contains(peer.Position)) return true;
        }

        return false;
    }

    /// <summary>Notifies the reachable peers of a suspected node, so that they all probe it at the same time.</summary>
    private void BroadcastSuspicion(Instant now, Peer suspect, ILinkEffects effects)
    {
        if (suspect.IsSuspicionSent || now < suspect.SuspicionSentAt + CrashHintTimeout || now < _suspicionsSuppressedUntil) return;
        suspect.IsSuspicionSent = true;
        suspect.SuspicionSentAt = now;
        var silence = TimeSpan.MaxValue;
        foreach (var link in suspect.Links)
        {
            if (!link.IsReceiving) continue;
            var since = now - Later(link.SilentSince, LastReceiveOrStall(link));
            if (since < silence) silence = since;
        }
        SendSuspicion(now, suspect.SingletonSet, _reachable.Without(_selfPosition) - suspect.SingletonSet, silence, effects);

        // This node may be the isolated one. Then no peer receives the suspicion, so it must also probe the silent peers itself.
        if (silence != TimeSpan.MaxValue) ProbeQuietPeers(now);
    }

    private void SendSuspicion(Instant now, NodeSet suspects, NodeSet listeners, TimeSpan silence, ILinkEffects effects)
    {
        SuppressSuspicions(now);
        var suspicion = new SuspicionBody(suspects, silence);
        Span<byte> body = stackalloc byte[SuspicionBody.BytesMax];
        body = body[..suspicion.Bytes];
        suspicion.Write(body, _options.Nodes);
        Span<ulong> perLink = stackalloc ulong[LinkId.LinksPerNodeMax];
        perLink.Clear();
        GroupTargetsByLink(listeners, perLink);
        foreach (var link in _linkOrder)
            SendToNodes(now, link, new NodeSet(perLink[link.Index]), DatagramBodyKind.Suspicion, body, effects);
        _hasQueuedControl = true;
    }

    private void SuppressSuspicions(Instant now) => _suspicionsSuppressedUntil = now + (_pacing.Spacing * RoundsPerRepeat);

    private void OnPeerSuspicion(Instant now, Peer peer, PeerLink link, ReadOnlySpan<byte> rest, ILinkEffects effects)
    {
        if (!SuspicionBody.TryRead(rest, _options.Nodes, out var body)) { CountDrop(DropReason.Malformed); return; }
        RecordReceive(now, peer, link, isReplyAfterHint: false, effects);
        var silentSince = Later(now + -body.SilenceDuration, _lastStallEnd);
        foreach (var position in body.Suspects & _options.Nodes.All.Without(_selfPosition).Without(peer.Position))
        {
            if (_peersByPosition[position] is not { IsReceivingOnAnyLink: true } suspect) continue;
            suspect.IsSuspicionSent |= _pacing.IsActive;
            foreach (var each in suspect.Links) BeginProbes(now, suspect, each, GetLinkDownTimerStart(each, silentSince), isBurst: true);
        }
        SuppressSuspicions(now);
        ProbeQuietPeers(now);
    }

    /// <summary>
    /// Probes the peers that may have failed together with a suspect. Their timeout starts now and not when the suspect fell silent,
    /// because a peer that is not a ring neighbour had no reason to send anything meanwhile (I75).
    /// </summary>
    private void ProbeQuietPeers(Instant now)
    {
        var quietTime = _pacing.Stretch(_heartbeatInterval, RoundsPerRepeat);
        foreach (var peer in _peers)
            foreach (var link in peer.Links)
                if (link.IsReceiving && now - LastReceiveOrStall(link) > quietTime)
                    BeginProbes(now, peer, link, GetLinkDownTimerStart(link, now), isBurst: false);
    }

    /// <summary>
    /// Returns the instant from which the link_down timeout runs: the last receive for a ring neighbour, and no earlier than the first
    /// suspicion for any other peer.
    /// </summary>
    private Instant GetLinkDownTimerStart(PeerLink link, Instant noticed) =>
        link.PeerIsNeighbour ? LastReceiveOrStall(link) : Later(LastReceiveOrStall(link), noticed);
}
