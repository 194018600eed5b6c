namespace Membership.Partitions.Actors;

/// <summary>Carries the ring's datagrams (UDP) and the sessions with the witness (TCP). A partition is silent: nothing is reset.</summary>
internal sealed class NetworkActor : ClusterActor
{
    private static readonly TimeSpan Latency = TimeSpan.FromMicroseconds(200);

    /// <summary>For so long after a cut, each datagram may still cross it, so a multicast can reach only some of its targets.</summary>
    private static readonly TimeSpan CutDuration = TimeSpan.FromMilliseconds(30);

    /// <summary>The packets that arrive after the next change of the network: TCP's retransmissions, and late duplicates.</summary>
    private List<Packet> _delayed = [];
    private Func<int, int, bool> _reaches = (_, _) => true;
    private Instant _cutEndsAt;
    private int? _faultyOneIn;

    protected override void Handle(Event e)
    {
        switch (e)
        {
            case Traffic traffic:
                Route(traffic.Packets);
                return;
            case Partition partition:
                (_reaches, _cutEndsAt) = (partition.Reaches, Now + CutDuration);
                break;
            case Degrade degrade:
                _faultyOneIn = degrade.OneIn;
                break;
            case Heal:
                (_reaches, _faultyOneIn) = ((_, _) => true, null);
                break;
        }

        (var delayed, _delayed) = (_delayed, []);
        Route(delayed);
    }

    private void Route(IReadOnlyList<Packet> packets)
    {
        Cluster.Time.Now += Latency;
        var arriving = new List<Packet>();
        foreach (var packet in packets)
        {
            var isReachable = _reaches(packet.From, packet.To);
            if (packet is not Datagram) (isReachable ? arriving : _delayed).Add(packet);
            else if (isReachable || (Now < _cutEndsAt && RandomInteger(3) > 0))
            {
                if (!ChooseFault()) arriving.Add(packet);
                if (ChooseFault()) Choose(arriving, _delayed).Add(packet);
            }
        }

        foreach (var batch in arriving.GroupBy(packet => packet.To)) Send(Cluster.Hosts[batch.Key], new Traffic([.. batch]));
    }

    private bool ChooseFault() => _faultyOneIn is { } oneIn && RandomInteger(oneIn) == 0;
}
