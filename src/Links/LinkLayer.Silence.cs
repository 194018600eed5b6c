namespace Membership.Links;

/// <content>Failure detection. Silence, crash hints and suspicion messages trigger probes; unanswered probes mark a link down or a peer dead.</content>
public sealed partial class LinkLayer
{
    /// <summary>The number of probes in one burst.</summary>
    private const int BurstProbes = 5;

    /// <summary>The minimum number of unanswered probes before a silent link is marked down.</summary>
    private const int ProbesForVerdict = 3;

    /// <summary>The number of unanswered probes after which the other peers are sent a suspicion message.</summary>
    private const int ProbesBeforeTelling = 2;

    private static readonly TimeSpan BurstPace = TimeSpan.FromMilliseconds(20);

    /// <summary>After a crash hint, the peer is declared dead if it does not reply within this time. The timeout is extended on links with a long round-trip time.</summary>
    private static readonly TimeSpan HintVerdict = TimeSpan.FromMilliseconds(100);

    /// <summary>Datagrams that arrive this soon after a crash hint may have been sent before the crash. During this period only a probe reply clears the hint.</summary>
    private static readonly TimeSpan InFlight = TimeSpan.FromMilliseconds(20);

    /// <summary>The end of this node's last stall. Silence before this instant does not count against a peer.</summary>
    private Instant _evidenceFrom;

    /// <summary>The last time a suspicion from the upper layer was broadcast to the peers.</summary>
    private Instant? _toldAll;

    /// <summary>Returns how long a link may be silent before probing starts. For a non-neighbour, the threshold tolerates one lost heartbeat.</summary>
    private TimeSpan OddSilence(PeerLink link) => link.PeerIsNear ? _pace * 3 / 2 : _options.FarHeartbeat * 2;

    private static Instant Later(Instant one, Instant other) => one > other ? one : other;

    /// <summary>Returns the instant from which a link's silence counts: the last receive or the end of the last local stall, whichever is later.</summary>
    private Instant HeardOrVoid(PeerLink link) => Later(link.LastHeard ?? _evidenceFrom, _evidenceFrom);

    /// <summary>Escalates silence on a link: first probes the peer, then notifies the other peers, and finally marks the link down.</summary>
    private void WatchSilence(Instant now, Peer peer, PeerLink link, ILinkEffects effects)
    {
        if (!link.Hears) return;
        var odd = HeardOrVoid(link) + OddSilence(link);
        if (!link.IsProbing)
        {
            if (now < odd) { Arm(odd); return; }
            BeginProbes(now, peer, link, link.PeerIsNear ? HeardOrVoid(link) : now, isBurst: true);
        }
        if (link.Unanswered >= ProbesBeforeTelling && !peer.IsToldOf && IsQuietEverywhere(now, peer)) Tell(now, peer, effects);
        var verdict = Later(Later(link.SilentSince, HeardOrVoid(link)) + _options.LinkDown, link.LastProbe + BurstPace);
        if (link.Unanswered < ProbesForVerdict) return;
        if (now < verdict) { Arm(verdict); return; }
        EndProbes(link);
        link.Hears = false;
        link.BeatBy(now);
        UpdateLink(now, peer, link, PeerReason.Silent, effects);
    }

    private bool IsQuietEverywhere(Instant now, Peer peer)
    {
        foreach (var link in peer.Links)
            if (link.Hears && now - HeardOrVoid(link) <= _pace) return false;
        return true;
    }

    /// <summary>Starts a series of probes, or a new burst within the current series.</summary>
    private void BeginProbes(Instant now, Peer peer, PeerLink link, Instant silentSince, bool isBurst)
    {
        if (peer.Session is null or { HasLeft: true }) return;
        if (!link.IsProbing)
        {
            link.IsProbing = true;
            link.Unanswered = 0;
            link.SilentSince = silentSince;
            link.NextProbe = Later(now, link.LastProbe + BurstPace);
            link.BurstLeft = BurstProbes;
        }
        else if (isBurst && link.BurstLeft == 0)
        {
            link.BurstLeft = BurstProbes;
            link.NextProbe = Later(now, link.LastProbe + BurstPace);
        }
        if (silentSince < link.SilentSince) link.SilentSince = silentSince;
        Arm(link.NextProbe);
    }

    private static void EndProbes(PeerLink link)
    {
        link.IsProbing = false;
        link.Unanswered = link.BurstLeft = 0;
    }

    private void ProbeWhenDue(Instant now, Peer peer, PeerLink link, ILinkEffects effects)
    {
        if (now >= link.NextProbe)
        {
            if (link.BurstLeft == 0 && !link.Hears)
            {
                EndProbes(link); // a link that is already down is probed only during the burst
                return;
            }
            SendReport(now, peer, link, BodyKind.Probe, echo: link.TheirStamp, effects);
            link.Unanswered++;
            link.LastProbe = now;
            if (link.BurstLeft > 0) link.BurstLeft--;
            link.NextProbe = now + (link.BurstLeft > 0 || _pace / 2 < BurstPace ? BurstPace : _pace / 2);
        }
        Arm(link.NextProbe);
    }

    private static Instant HintDeadline(Peer peer, Instant hintAt)
    {
        var roundTrips = (peer.RttMax * 2) + BurstPace;
        return hintAt + (roundTrips > HintVerdict ? roundTrips : HintVerdict);
    }

    private void JudgeHint(Instant now, Peer peer, ILinkEffects effects)
    {
        if (peer.HintAt is not { } hintAt) return;
        var deadline = HintDeadline(peer, hintAt);
        if (now < deadline) { Arm(deadline); return; }
        peer.HintAt = null;
        SetAllSilent(now, peer, PeerReason.ProcessGone, effects);
    }

    /// <summary>Notifies the reachable peers of a suspected node, so that they all probe it at the same time.</summary>
    private void Tell(Instant now, Peer suspect, ILinkEffects effects)
    {
        if (suspect.IsToldOf || now < suspect.ToldAt + HintVerdict) return;
        suspect.IsToldOf = true;
        suspect.ToldAt = now;
        var silence = TimeSpan.MaxValue;
        foreach (var link in suspect.Links)
        {
            if (!link.Hears) continue;
            var since = now - Later(link.SilentSince, HeardOrVoid(link));
            if (since < silence) silence = since;
        }
        SendSuspicion(now, suspect.Set, _reachable.Without(_self) - suspect.Set, silence, effects);

        // This node may be the isolated one. Then no peer receives the suspicion, so it must also probe the silent peers itself.
        if (silence != TimeSpan.MaxValue) ProbeQuietPeers(now, Later(now + -silence, _evidenceFrom));
    }

    private void SendSuspicion(Instant now, NodeSet suspects, NodeSet listeners, TimeSpan silence, ILinkEffects effects)
    {
        var suspicion = new SuspicionBody(suspects, silence);
        Span<byte> bits = stackalloc byte[SuspicionBody.Bytes];
        suspicion.Write(bits);
        Span<byte> names = stackalloc byte[SuspicionBody.NamedBytesMax];
        names = names[..suspicion.NamedBytes];
        suspicion.WriteNamed(names, _options.Nodes);
        var namesNodes = WhoNamesNodes();
        Span<ulong> perLink = stackalloc ulong[LinkId.Max];
        perLink.Clear();
        SplitByLink(listeners, perLink);
        foreach (var link in _linkOrder)
        {
            var set = new NodeSet(perLink[link.Index]);
            SendToSet(now, link, set & namesNodes, BodyKind.NamedSuspicion, names, effects);
            SendToSet(now, link, set - namesNodes, BodyKind.Suspicion, bits, effects);
        }
        _hasControl = true;
    }

    private NodeSet WhoNamesNodes()
    {
        var set = NodeSet.Empty;
        foreach (var peer in _peers)
            if (peer.Session is { NamesNodes: true }) set |= peer.Set;
        return set;
    }

    private void OnPeerSuspicion(Instant now, Peer peer, PeerLink link, BodyKind kind, ReadOnlySpan<byte> rest, ILinkEffects effects)
    {
        if (!TryReadSuspicion(peer, kind, rest, out var body)) { Drop(DropReason.Malformed); return; }
        Heard(now, peer, link, isAnswer: false, effects);
        var silentSince = Later(now + -body.Silence, _evidenceFrom);
        foreach (var position in body.Suspects & _options.Nodes.All.Without(_self).Without(peer.Position))
            if (_table[position] is { HearsAny: true } suspect)
                foreach (var each in suspect.Links) BeginProbes(now, suspect, each, SilenceBase(each, silentSince), isBurst: true);
        ProbeQuietPeers(now, silentSince);
    }

    private bool TryReadSuspicion(Peer peer, BodyKind kind, ReadOnlySpan<byte> rest, out SuspicionBody suspicion)
    {
        suspicion = default;
        var isNamed = kind == BodyKind.NamedSuspicion;
        if (isNamed != SessionOf(peer).NamesNodes) return false;
        if (isNamed) return SuspicionBody.TryReadNamed(rest, _options.Nodes, out suspicion);
        if (rest.Length != SuspicionBody.Bytes) return false;
        suspicion = SuspicionBody.Read(rest);
        return true;
    }

    private void ProbeQuietPeers(Instant now, Instant silentSince)
    {
        foreach (var peer in _peers)
            foreach (var link in peer.Links)
                if (link.Hears && now - HeardOrVoid(link) > _pace) BeginProbes(now, peer, link, SilenceBase(link, silentSince), isBurst: false);
    }

    /// <summary>Returns the instant from which the link_down timeout runs: the last receive for a ring neighbour, and no earlier than the first suspicion for any other peer.</summary>
    private Instant SilenceBase(PeerLink link, Instant noticed) => link.PeerIsNear ? HeardOrVoid(link) : Later(HeardOrVoid(link), noticed);
}
