using Membership.Links;
using Membership.Quorum;
using Membership.Replication;
using Membership.Totem;

namespace Membership.Node;

/// <summary>
/// Sends this node's requests for promises, answers those of its peers, and passes the result to the tables' leases
/// (docs/internals/protocol/leases.md). Its packets bypass the ring and its send queue, and use every link.
/// </summary>
internal sealed class PromiseExchange(NodeId self, LinkLayer links, QuorumNode quorum, TableAdapter[] tables, LayerEffectRouter router)
{
    private readonly PromiseCollector _collector = new(self, quorum);

    // A request arrives once on each link, and is answered once.
    private readonly SortedDictionary<NodeId, PromisePacket> _lastAnswered = [];

    /// <summary>The time at which <see cref="OnTick"/> must next be called.</summary>
    public Instant NextDeadline => _collector.NextDeadline;

    /// <inheritdoc cref="PromiseCollector.OnLeaseRenewed"/>
    public void OnLeaseRenewed(Instant until) => _collector.OnLeaseRenewed(until);

    /// <inheritdoc cref="PromiseCollector.StopRequesting"/>
    public void StopRequesting() => _collector.StopRequesting();

    public void OnTick(Instant now)
    {
        if (!_collector.TryBeginRequest(now)) return;
        Send(now, to: null, new PromisePacket(IsRequest: true, links.Incarnation.ShortId, now, VotingNumber: 0));
        if (quorum.State.WitnessVotes > 0) router.Observer.RequestWitnessPromise(now);
        ExtendLeases(now, _collector.OnOwnPromise(now));
    }

    public void OnPacket(Instant now, ViewMember sender, in PromisePacket packet)
    {
        if (packet.IsRequest) Answer(now, sender, packet);
        else if (packet.Incarnation == links.Incarnation.ShortId && packet.Stamp <= now)
            ExtendLeases(now, _collector.OnPromise(sender.Node, packet.Stamp, packet.VotingNumber));
    }

    public void OnWitnessPromise(Instant now, WitnessPromise promise) => ExtendLeases(now, _collector.OnWitnessPromise(promise));

    private void Answer(Instant now, ViewMember requester, in PromisePacket request)
    {
        if (_lastAnswered.GetValueOrDefault(requester.Node) == request) return;
        if (quorum.Promises.Promise(now, requester) is not { } votingNumber) return;
        _lastAnswered[requester.Node] = request;
        Send(now, requester.Node, request with { IsRequest = false, VotingNumber = votingNumber });
    }

    private void Send(Instant now, NodeId? to, in PromisePacket packet)
    {
        Span<byte> frame = stackalloc byte[PromisePacket.Bytes];
        packet.Write(frame);
        links.SendOnAllLinks(now, to, frame, router);
    }

    private void ExtendLeases(Instant now, Instant? promisedUntil)
    {
        if (promisedUntil is not { } until) return;
        foreach (var table in tables) table.Replication.OnPromised(now, until, table);
        if (tables[0].Replication.LeaseExpiresAt == until) router.Observer.LogEvent(new NodeLogEvent.LeaseExtended(until - now));
    }
}
