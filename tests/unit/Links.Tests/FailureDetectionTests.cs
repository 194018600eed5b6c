namespace Membership.Links.Tests;

/// <summary>Tests failure detection: which peers a node considers reachable, and how quickly it detects a failure.</summary>
public sealed class FailureDetectionTests
{
    private static readonly NodeId One = new(1), Two = new(2), Three = new(3);

    [Theory]
    [InlineData(2)]
    [InlineData(5)]
    public void Nodes_that_start_together_reach_each_other_within_a_few_round_trips(int nodes)
    {
        using var cluster = new TestCluster(nodes);

        cluster.Start();

        Assert.True(cluster.RunUntil(
            () => cluster.Nodes.All(node => node.Links.ReachableNodes == cluster.Table.All), TimeSpan.FromMilliseconds(20)));
    }

    [Theory]
    [InlineData(600)]
    [InlineData(150)]
    public void Killed_process_is_declared_dead_by_all_peers_within_130_ms_of_the_first_hint(int linkDownMs)
    {
        using var cluster = CreateRingCluster(8, linkDownMs);
        for (var victim = 3; victim <= 5; victim++)
        {
            cluster.RunFor(TimeSpan.FromMilliseconds(1234));
            TestCluster.Kill(cluster[victim]);
            var (gone, killedAt, successor) = (new NodeId((ushort)victim), cluster.Now, cluster[victim + 1]);
            successor.Links.OnCrashHint(cluster.Now, gone, CrashHint.TripwireClosed, successor);

            Assert.True(cluster.RunUntil(
                () => Survivors(cluster).All(node => LastPeerState(node, gone) == (PeerState.Dead, PeerChangeReason.ProcessGone)),
                TimeSpan.FromSeconds(1)));

            var took = cluster.Now - killedAt;
            Assert.True(took <= TimeSpan.FromMilliseconds(130), $"detection took {took} after the first hint");
        }
    }

    [Theory]
    [InlineData(2)]
    [InlineData(5)]
    public void Firewall_that_rejects_datagrams_for_less_than_link_down_changes_no_peer_state(int nodes)
    {
        using var cluster = CreateRingCluster(nodes, 3000);
        foreach (var node in cluster.Nodes) node.PeerStateChanges.Clear();
        cluster.ShouldDrop = packet => packet.To == Two || packet.From == Two;

        for (var elapsedMs = 0; elapsedMs < 1500; elapsedMs += 50)
        {
            foreach (var node in cluster.Nodes) node.Links.OnCrashHint(cluster.Now, Two, CrashHint.PortUnreachable, node);
            cluster.RunFor(TimeSpan.FromMilliseconds(50));
        }

        cluster.ShouldDrop = static _ => false;
        cluster.RunFor(TimeSpan.FromSeconds(5));

        Assert.All(cluster.Nodes, node => Assert.Empty(node.PeerStateChanges));
    }

    [Fact]
    public void Node_rolled_back_to_an_earlier_state_becomes_reachable_again()
    {
        using var cluster = CreateRingCluster(2, 600);
        for (var i = 0; i < 10_000; i++) Send(cluster[2], One);
        cluster.RunFor(TimeSpan.FromSeconds(1));
        var incarnation = cluster[2].Links.Incarnation;
        // Same incarnation, but with rolled-back packet counters.
        cluster[2].Links = new LinkLayer(
            TestCluster.CreateDefaultOptions() with { Nodes = cluster.Table, Self = Two }, incarnation, cluster.Ciphers, new Random(7));
        cluster.Start(cluster[2]);
        cluster.RunFor(TimeSpan.FromSeconds(2));

        Assert.True(
            cluster.RunUntil(() => cluster.Nodes.All(node => node.Links.ReachableNodes == cluster.Table.All), TimeSpan.FromSeconds(10)));
    }

    [Fact]
    public void Outdated_heartbeat_from_a_slower_link_does_not_change_the_peer_state()
    {
        using var cluster = CreateRingCluster(2, 600, TestCluster.CreateDefaultOptions() with { LinkCount = 2 });
        Packet? late = null;
        cluster.ShouldDrop = packet =>
        {
            if (packet.From == Two && packet.Link.Index == 1 && packet.Bytes[1] == 1) late = packet;
            return packet.From == One || packet.Link.Index == 1;
        };
        cluster.RunFor(TimeSpan.FromSeconds(1));   // node 2 receives nothing and reports that in its heartbeats
        cluster.ShouldDrop = static _ => false;
        cluster.RunFor(TimeSpan.FromMilliseconds(500));
        cluster[1].PeerStateChanges.Clear();

        cluster.Inject(late!);

        Assert.Empty(cluster[1].PeerStateChanges);
    }

    [Fact]
    public void Forged_failure_hints_do_not_affect_a_responsive_peer()
    {
        using var cluster = CreateRingCluster(3, 600);
        foreach (var node in cluster.Nodes) node.PeerStateChanges.Clear();

        for (var i = 0; i < 200; i++)
        {
            cluster[1].Links.OnCrashHint(cluster.Now, Two, i % 2 == 0 ? CrashHint.PortUnreachable : CrashHint.TripwireClosed, cluster[1]);
            cluster.RunFor(TimeSpan.FromMilliseconds(13));
        }

        Assert.All(cluster.Nodes, node => Assert.Empty(node.PeerStateChanges));
    }

    [Fact]
    public void Flood_of_forged_hints_triggers_at_most_fifty_probes_per_second()
    {
        using var cluster = CreateRingCluster(5, 600);
        var before = cluster.PacketsSent;
        for (var i = 0; i < 1000; i++)
        {
            cluster[1].Links.OnCrashHint(cluster.Now, Two, CrashHint.PortUnreachable, cluster[1]);
            cluster.RunFor(TimeSpan.FromMilliseconds(1));
        }

        // The budget: 50 probes with replies, ten suspicions sent to three peers that each probe and get a reply, and the heartbeats.
        Assert.InRange(cluster.PacketsSent - before, 100, (2 * 50) + (10 * 3 * 3) + (5 * 20));
        Assert.All(cluster.Nodes, node => Assert.DoesNotContain(node.PeerStateChanges, change => change.State == PeerState.Dead));
    }

    [Fact]
    public void In_flight_datagram_from_a_dead_process_does_not_delay_failure_detection()
    {
        using var cluster = CreateRingCluster(2, 600);
        var late = Capture(cluster, () => Send(cluster[2], One));
        cluster.ShouldDrop = packet => packet.From == Two;
        cluster[1].Links.OnCrashHint(cluster.Now, Two, CrashHint.TripwireClosed, cluster[1]);
        cluster.RunFor(TimeSpan.FromMilliseconds(5));
        cluster.Inject(late);

        cluster.RunFor(TimeSpan.FromMilliseconds(96));

        Assert.Equal((PeerState.Dead, PeerChangeReason.ProcessGone), LastPeerState(cluster[1], Two));
    }

    [Fact]
    public void Closed_tripwire_corroborates_an_ICMP_error_after_a_late_datagram_has_cleared_its_hint()
    {
        using var cluster = CreateRingCluster(2, 3000);
        var late = Capture(cluster, () => Send(cluster[2], One));
        cluster.ShouldDrop = packet => packet.From == Two;
        cluster[1].Links.OnCrashHint(cluster.Now, Two, CrashHint.TripwireClosed, cluster[1]);
        cluster.RunFor(TimeSpan.FromMilliseconds(50));
        cluster.Inject(late);

        cluster[1].Links.OnCrashHint(cluster.Now, Two, CrashHint.PortUnreachable, cluster[1]);
        cluster.RunFor(TimeSpan.FromMilliseconds(101));

        Assert.Equal((PeerState.Dead, PeerChangeReason.ProcessGone), LastPeerState(cluster[1], Two));
    }

    [Theory]
    [InlineData(600, 5)]
    [InlineData(150, 5)]
    [InlineData(600, 3)]
    public void Disconnected_node_is_declared_dead_by_all_peers_after_about_link_down(int linkDownMs, int nodes)
    {
        using var cluster = CreateRingCluster(nodes, linkDownMs);
        cluster.ShouldDrop = packet => packet.From == Two || packet.To == Two;
        var cut = cluster.Now;

        Assert.True(cluster.RunUntil(
            () => Survivors(cluster)
                .Where(node => node.Id != Two)
                .All(node => LastPeerState(node, Two) == (PeerState.Dead, PeerChangeReason.Silent)),
            TimeSpan.FromSeconds(5)));

        var detectionTimes = cluster.Nodes.Where(node => node.Id != Two)
            .Select(node => node.PeerStateChanges.Last(change => change.Peer == Two).At - cut)
            .ToArray();
        Assert.True(detectionTimes.Max() <= TimeSpan.FromMilliseconds(linkDownMs + 20), $"latest detection after {detectionTimes.Max()}");
        Assert.True(
            detectionTimes.Min() >= TimeSpan.FromMilliseconds(linkDownMs * 3 / 4), $"earliest detection after {detectionTimes.Min()}");
    }

    [Fact]
    public void Outages_of_half_the_link_down_timeout_change_no_peer_state()
    {
        using var cluster = CreateRingCluster(5, 600);
        foreach (var node in cluster.Nodes) node.PeerStateChanges.Clear();
        for (var i = 0; i < 20; i++)
        {
            cluster.ShouldDrop = packet => packet.From == Two || packet.To == Two;
            cluster.RunFor(TimeSpan.FromMilliseconds(300));
            cluster.ShouldDrop = _ => false;
            cluster.RunFor(TimeSpan.FromMilliseconds(700));
        }

        Assert.All(cluster.Nodes, node => Assert.Empty(node.PeerStateChanges));
    }

    [Theory]
    [InlineData(600)]
    [InlineData(150)]
    public void Ten_percent_packet_loss_for_five_minutes_changes_no_peer_state(int linkDownMs)
    {
        using var cluster = CreateRingCluster(4, linkDownMs);
        foreach (var node in cluster.Nodes) node.PeerStateChanges.Clear();
        cluster.LossProbability = 0.1;

        cluster.RunFor(TimeSpan.FromMinutes(5));

        Assert.All(cluster.Nodes, node => Assert.Empty(node.PeerStateChanges));
        Assert.InRange(cluster[1].GetPeerStatus(2).Links[0].LossRate ?? 0, 0.04, 0.2);
    }

    [Fact]
    public void Suspicion_from_the_ring_layer_detects_a_silent_non_neighbour_after_about_link_down()
    {
        using var cluster = CreateRingCluster(6, 600);
        cluster[1].Links.SetNeighbours(cluster.Now, NodeSet.FromPosition(1).With(5), cluster[1]);
        cluster[4].Links.SetNeighbours(cluster.Now, NodeSet.FromPosition(2).With(4), cluster[4]);
        cluster.RunFor(TimeSpan.FromSeconds(4));
        // Disconnect only these two nodes, which are not ring neighbours.
        cluster.ShouldDrop = packet => (packet.From, packet.To) == (One, new NodeId(4)) || (packet.From, packet.To) == (new NodeId(4), One);
        cluster.RunFor(TimeSpan.FromMilliseconds(200));
        var suspected = cluster.Now;

        cluster[1].Links.OnSuspicion(cluster.Now, cluster[1]);
        Assert.True(cluster.RunUntil(
            () => LastPeerState(cluster[1], new NodeId(4)) == (PeerState.Dead, PeerChangeReason.Silent), TimeSpan.FromSeconds(3)));

        Assert.True(cluster.Now - suspected <= TimeSpan.FromMilliseconds(640), $"{cluster.Now - suspected}");
    }

    [Theory]
    [InlineData(2200)]
    [InlineData(8030)]   // the import of corosync's defaults
    public void Outage_excludes_a_neighbour_in_the_last_twelfth_of_a_long_link_down(int linkDownMs)
    {
        var linkDown = TimeSpan.FromMilliseconds(linkDownMs);
        for (var phase = 0; phase < 10; phase++)
        {
            using var cluster = CreateRingCluster(3, linkDownMs);
            cluster.RunFor(linkDown * phase / 40);
            cluster.ShouldDrop = packet => packet.From == Two || packet.To == Two;
            var cut = cluster.Now;

            Assert.True(cluster.RunUntil(() => LastPeerState(cluster[1], Two) == (PeerState.Dead, PeerChangeReason.Silent), linkDown * 2));

            Assert.InRange(cluster.Now - cut, linkDown * 11 / 12, linkDown + TimeSpan.FromMilliseconds(30));
        }
    }

    [Theory]
    [InlineData(600)]
    [InlineData(18_000)]   // corresponds to deadtime 30 in Linux-HA Heartbeat; both nodes of a pair may be active until they reconnect
    public void Healed_partition_is_detected_within_300_ms(int linkDownMs)
    {
        using var cluster = CreateRingCluster(3, linkDownMs);
        cluster.ShouldDrop = packet => packet.From == Two || packet.To == Two;
        cluster.RunFor(TimeSpan.FromMilliseconds(linkDownMs * 5));
        cluster.ShouldDrop = _ => false;

        Assert.True(cluster.RunUntil(
            () => cluster.Nodes.All(node => node.Links.ReachableNodes == cluster.Table.All), TimeSpan.FromMilliseconds(300)));
    }

    [Fact]
    public void One_way_link_is_detected_and_reported_on_both_nodes()
    {
        using var cluster = CreateRingCluster(3, 600);
        cluster.ShouldDrop = packet => packet.From == Two && packet.To == One;

        cluster.RunFor(TimeSpan.FromSeconds(2));

        Assert.Equal((PeerState.Dead, PeerChangeReason.Silent), LastPeerState(cluster[1], Two));
        Assert.Equal((PeerState.OneWay, PeerChangeReason.NotHeardByPeer), LastPeerState(cluster[2], One));
        Assert.Equal(LinkState.OneWay, cluster[2].GetPeerStatus(1).Links[0].State);
        Assert.Equal(cluster.Table.All.Without(0), cluster[2].Links.ReachableNodes);
        Assert.Equal(NodeSet.FromPosition(1).With(2), cluster[3].ConnectivityRows.Last(row => row.Peer == Two).Row);
        Assert.Equal(NodeSet.FromPosition(0).With(2), cluster[3].ConnectivityRows.Last(row => row.Peer == One).Row);
    }

    [Fact]
    public void Connectivity_change_is_reported_to_all_peers_within_40_ms()
    {
        using var cluster = CreateRingCluster(5, 600);
        cluster.ShouldDrop = packet => (packet.From, packet.To) == (One, Two) || (packet.From, packet.To) == (Two, One);
        Assert.True(cluster.RunUntil(() => LastPeerState(cluster[1], Two).State == PeerState.Dead, TimeSpan.FromSeconds(2)));

        cluster.RunFor(TimeSpan.FromMilliseconds(40));

        foreach (var node in new[] { 3, 4, 5 })
            Assert.Equal(cluster.Table.All.Without(1), cluster[node].ConnectivityRows.Last(row => row.Peer == One).Row);
    }

    [Fact]
    public void Earlier_incarnation_that_returns_is_reported_and_keeps_its_replay_window()
    {
        using var cluster = new TestCluster(2) { RecordedPackets = [] }.StartAndWaitUntilConnected();
        // Not null: recorded while the cluster settled.
        var (first, recorded) =
            (cluster[2].Links, cluster.RecordedPackets!.FindLast(packet => packet.From == Two && packet.Bytes[1] == 1)!);
        cluster.Restart(cluster[2]);
        cluster.RunFor(TimeSpan.FromSeconds(1));
        var second = cluster[2].Links;
        cluster[1].PeerStateChanges.Clear();

        foreach (var turn in new[] { first, second, first }) // simulates a switch that alternates between two hosts with the same address
        {
            cluster[2].Links = turn;
            cluster.RunFor(TimeSpan.FromSeconds(2));
        }

        Assert.Equal(
            [first.Incarnation, second.Incarnation, first.Incarnation],
            cluster[1].PeerStateChanges.Where(change => change.Reason == PeerChangeReason.Returned).Select(change => change.Boot));
        Assert.Equal(PeerState.Reachable, LastPeerState(cluster[1], Two).State);
        var replayed = cluster[1].Links.GetDropCount(DropReason.Replay);
        cluster[1].Links.OnDatagram(cluster.Now, recorded.Link, Two, recorded.Bytes, cluster[1]);
        Assert.Equal(replayed + 1, cluster[1].Links.GetDropCount(DropReason.Replay));
    }

    [Fact]
    public void Restart_reports_the_old_incarnation_dead_before_the_new_one_appears()
    {
        using var cluster = new TestCluster(2).StartAndWaitUntilConnected();
        var old = cluster[2].Links.Incarnation;
        cluster[1].PeerStateChanges.Clear();

        cluster.Restart(cluster[2]);
        cluster.RunFor(TimeSpan.FromMilliseconds(50));

        Assert.Equal(
            [
                (old, PeerState.Dead, PeerChangeReason.Restarted),
                (cluster[2].Links.Incarnation, PeerState.OneWay, PeerChangeReason.Handshake),
                (cluster[2].Links.Incarnation, PeerState.Reachable, PeerChangeReason.Heard),
            ],
            cluster[1].PeerStateChanges.Select(change => (change.Boot, change.State, change.Reason)));
    }

    [Fact]
    public void Leaving_node_is_declared_dead_immediately_and_its_late_packets_are_dropped()
    {
        using var cluster = CreateRingCluster(3, 600);
        var late = Capture(cluster, () => Send(cluster[2], One));

        cluster[2].Links.Leave(cluster.Now, cluster[2]);
        cluster.RunFor(TimeSpan.FromMilliseconds(1));
        cluster.Inject(late);

        Assert.Equal((PeerState.Dead, PeerChangeReason.Left), LastPeerState(cluster[1], Two));
        Assert.Equal((PeerState.Dead, PeerChangeReason.Left), LastPeerState(cluster[3], Two));
        Assert.True(cluster[1].Links.GetDropCount(DropReason.StaleSession) > 0);
        Assert.Equal(Instant.Never, cluster[2].Links.NextDeadline);
    }

    [Fact]
    public void Local_stall_restarts_the_link_down_timeout_for_every_peer()
    {
        using var cluster = CreateRingCluster(3, 600);
        cluster.Freeze(cluster[1], TimeSpan.FromSeconds(3));
        cluster[1].PeerStateChanges.Clear();
        var woken = cluster.Now;

        cluster[1].Links.OnLocalStall(cluster.Now);
        cluster.ShouldDrop = packet => packet.From == Three;
        cluster.RunFor(TimeSpan.FromMilliseconds(590));
        Assert.DoesNotContain(cluster[1].PeerStateChanges, change => change.State == PeerState.Dead);
        cluster.RunFor(TimeSpan.FromMilliseconds(60));

        Assert.Equal((PeerState.Dead, PeerChangeReason.Silent), LastPeerState(cluster[1], Three));
        Assert.True(cluster[1].PeerStateChanges.Last(change => change.Peer == Three).At - woken >= TimeSpan.FromMilliseconds(600));
    }

    [Fact]
    public void Round_trip_time_is_measured_from_heartbeats_without_extra_packets()
    {
        using var cluster = CreateRingCluster(2, 600);
        cluster.RecordedPackets = [];

        cluster.RunFor(TimeSpan.FromSeconds(10));

        Assert.InRange(cluster[1].GetPeerStatus(2).Links[0].Rtt?.TotalMicroseconds ?? 0, 190, 220);
        Assert.InRange(cluster.RecordedPackets.Count, 2 * 60, 2 * 70); // only heartbeats were sent
    }

    [Theory]
    [InlineData(600, 3, 20)]
    [InlineData(600, 8, 20)]
    [InlineData(600, 16, 20)]
    [InlineData(150, 3, 65)]
    [InlineData(150, 8, 65)]
    [InlineData(150, 16, 65)]
    public void Idle_packet_rate_per_node_is_bounded_regardless_of_cluster_size(int linkDownMs, int nodes, int packetsPerSecond)
    {
        using var cluster = CreateRingCluster(nodes, linkDownMs);
        cluster.RunFor(TimeSpan.FromSeconds(5));
        var before = cluster.PacketsSent;

        cluster.RunFor(TimeSpan.FromSeconds(60));

        var rate = (cluster.PacketsSent - before) / 60.0 / nodes;
        Assert.True(rate <= packetsPerSecond, $"{rate:F1} packets per second per node");
    }

    [Fact]
    public void Data_traffic_replaces_most_but_not_all_heartbeats()
    {
        using var cluster = CreateRingCluster(2, 600);
        cluster.RecordedPackets = [];
        for (var i = 0; i < 1000; i++)
        {
            Send(cluster[1], Two);
            Send(cluster[2], One);
            cluster.RunFor(TimeSpan.FromMilliseconds(10));
        }

        Assert.InRange(cluster.RecordedPackets.Count - 2000, 2 * 10, 2 * 25); // one heartbeat per link_down interval instead of four
    }

    [Theory]
    [InlineData(0)]
    [InlineData(100)]
    [InlineData(200)]
    [InlineData(300)]
    [InlineData(400)]
    [InlineData(500)]
    public void Connectivity_change_is_sent_promptly_even_while_data_traffic_replaces_heartbeats(int busyForMs)
    {
        using var cluster = CreateRingCluster(3, 600);
        for (var i = 0; i < busyForMs; i++)
        {
            Send(cluster[1], Three);
            cluster.RunFor(TimeSpan.FromMilliseconds(1));
        }
        cluster.ShouldDrop = packet => (packet.From, packet.To) == (One, Two) || (packet.From, packet.To) == (Two, One);
        var busy = cluster.RunUntil(
            () =>
            {
                Send(cluster[1], Three);
                cluster.RunFor(TimeSpan.FromMilliseconds(1));
                return LastPeerState(cluster[1], Two).State == PeerState.Dead;
            },
            TimeSpan.FromSeconds(2));
        Assert.True(busy);

        for (var i = 0; i < 40; i++)
        {
            Send(cluster[1], Three);
            cluster.RunFor(TimeSpan.FromMilliseconds(1));
        }

        Assert.Equal(cluster.Table.All.Without(1), cluster[3].ConnectivityRows.Last(row => row.Peer == One).Row);
    }

    internal static TestCluster CreateRingCluster(int nodes, int linkDownMs, LinkOptions? options = null)
    {
        var cluster = new TestCluster(
            nodes, (options ?? TestCluster.CreateDefaultOptions()) with { LinkDownTimeout = TimeSpan.FromMilliseconds(linkDownMs) })
            .StartAndWaitUntilConnected();
        for (var position = 0; position < nodes; position++)
        {
            var neighbours = NodeSet.FromPosition((position + 1) % nodes).With((position + nodes - 1) % nodes);
            cluster.Nodes[position].Links.SetNeighbours(cluster.Now, neighbours, cluster.Nodes[position]);
        }
        cluster.RunFor(TimeSpan.FromSeconds(10));
        return cluster;
    }

    internal static void Send(TestNode node, NodeId to)
    {
        node.Links.SendTo(node.Now, to, [1, 2, 3], node);
        node.Links.Flush(node);
    }

    private static IEnumerable<TestNode> Survivors(TestCluster cluster) => cluster.Nodes.Where(node => node.IsRunning);

    private static (PeerState State, PeerChangeReason Reason) LastPeerState(TestNode node, NodeId peer)
    {
        var last = node.PeerStateChanges.LastOrDefault(change => change.Peer == peer);
        return (last.State, last.Reason);
    }

    private static Packet Capture(TestCluster cluster, Action send)
    {
        Packet? captured = null;
        var drops = cluster.ShouldDrop;
        cluster.ShouldDrop = packet =>
        {
            captured = packet;
            return true;
        };
        send();
        cluster.ShouldDrop = drops;
        return captured ?? throw new InvalidOperationException("no packet was sent");
    }
}
