using Membership.Links;
using Membership.Node;
using Membership.Tests;
using Membership.Totem;
using Membership.Virtual;
using Xunit;

namespace Membership.Simulation;

/// <summary>Tests that view changes stay cheap and exact when the nodes are slow (I75, deviations D11 and D21).</summary>
public sealed class OverloadTests
{
    private const long Microsecond = 1000, Millisecond = 1000 * Microsecond, Second = 1000 * Millisecond;

    private static readonly int[] Victims = [40, 0, 63];

    public static TheoryData<int> PacedVictims => [.. Victims.Take(SeedCount.Choose(brief: 1, deep: 3))];

    [Theory]
    [InlineData(32, 2000)]
    [InlineData(64, 700)]
    public void Slow_nodes_that_start_together_form_one_ring_and_keep_it(int nodes, int microsecondsPerDatagram)
    {
        var world = FormRing(nodes, microsecondsPerDatagram * Microsecond);

        var views = RecordViews(world, world.Hosts);
        world.RunTo(world.Now + (5 * Second));

        Assert.Empty(views);
    }

    [Theory]
    [InlineData(16, false)]
    [InlineData(32, true)]
    [InlineData(32, false)]
    [InlineData(64, false)]
    public void Failure_among_slow_nodes_costs_one_view_and_a_fixed_number_of_datagrams_per_pair(int nodes, bool isKilled)
    {
        var world = FormRing(nodes, 32 * Millisecond / nodes);
        var victim = world.Hosts[nodes / 3];
        var views = RecordViews(world, world.Hosts.Except([victim]));
        var sent = world.Network.SentDatagramCount;

        if (isKilled) victim.Crash();
        else victim.PauseDaemon(60 * Second);
        world.RunTo(world.Now + (3 * Second));

        Assert.Equal(Enumerable.Repeat(nodes - 1, nodes - 1), views.Select(view => view.Members.Count));
        Assert.InRange((world.Network.SentDatagramCount - sent) / nodes / nodes, 1, 20);
    }

    [Fact]
    public void Survivor_that_has_not_detected_the_failure_itself_attempts_no_merge_with_the_failed_node()
    {
        for (var trial = 0; trial < 90; trial++)
        {
            var world = FormRing(3, datagramCost: 0);
            var victim = world.Hosts[trial % 3];
            var views = RecordViews(world, world.Hosts.Except([victim]));
            world.RunTo(world.Now + (trial * 7 * Millisecond));

            victim.PauseDaemon(60 * Second);
            world.RunTo(world.Now + (2 * Second));

            Assert.Equal([2, 2], views.Select(view => view.Members.Count));
        }
    }

    /// <summary>The survivors' leases last 1.5 x link_down from a token that may have been held for a while.</summary>
    [Theory]
    [MemberData(nameof(PacedVictims))]
    public void Pacing_does_not_delay_the_exclusion_of_a_single_node(int victim)
    {
        var world = FormRing(64, 5 * Microsecond);
        var survivors = world.Hosts.Where(host => host.NodeIndex != victim).ToList();
        world.Hosts[victim].PauseDaemon(60 * Second);
        Assert.True(world.RunTo(world.Now + Second, () => survivors.Exists(host => host.Node!.RingState == TotemState.Gather)));
        var detectedAt = world.Now;

        world.RunTo(world.Now + Second, () => survivors.TrueForAll(host => host.LastRegularView?.Members.Count == 63));

        Assert.InRange((world.Now - detectedAt) / Millisecond, 0, 80);   // virtual time; the token's rotations take half of it
    }

    [Theory]
    [InlineData(6)]
    [InlineData(12)]
    public void Node_that_is_slow_while_another_one_fails_stays_a_member(int nodes)
    {
        for (var delay = 0L; delay <= 700 * Millisecond; delay += 35 * Millisecond)
        {
            var world = FormRing(nodes, datagramCost: 0);
            var views = RecordViews(world, world.Hosts.Skip(1));
            var declaredDead = new HashSet<NodeId>();
            world.LogEventReported = (_, logEvent) =>
            {
                if (logEvent is NodeLogEvent.Peer { State: PeerState.Dead } peer) declaredDead.Add(peer.Node);
            };

            world.Hosts[0].PauseDaemon(60 * Second);
            world.RunTo(world.Now + delay);
            world.Hosts[nodes / 2].PauseDaemon(420 * Millisecond);   // with one heartbeat interval, still less than link_down
            world.RunTo(world.Now + (4 * Second));

            Assert.Equal([world.Hosts[0].Id], declaredDead);
            Assert.Equal(Enumerable.Repeat(nodes - 1, nodes - 1), views.Select(view => view.Members.Count));
        }
    }

    [Theory]
    [InlineData(8, 1)]
    [InlineData(32, 0)]
    public void Stall_of_all_nodes_costs_a_view_only_in_a_small_cluster(int nodes, int viewsPerNode)
    {
        var world = FormRing(nodes, datagramCost: 0);
        var views = RecordViews(world, world.Hosts);

        foreach (var host in world.Hosts) host.PauseDaemon(750 * Millisecond);   // between link_down and the token timeout
        world.RunTo(world.Now + (5 * Second));

        Assert.Equal(viewsPerNode * nodes, views.Count);
        Assert.Empty(world.History.Violations);
    }

    [Theory]
    [InlineData(0)]
    [InlineData(5)]
    public void Node_of_a_large_cluster_that_was_excluded_during_a_short_stall_rejoins_and_harms_no_other(int stalled)
    {
        var world = FormRing(24, datagramCost: 0);
        var views = RecordViews(world, world.Hosts.Except([world.Hosts[stalled]]));

        world.Hosts[stalled].PauseDaemon(Second);
        world.RunTo(world.Now + (4 * Second));

        Assert.Equal([.. Enumerable.Repeat(23, 23), .. Enumerable.Repeat(24, 23)], views.Select(view => view.Members.Count));
        Assert.Empty(world.History.Violations);
    }

    [Fact]
    public void Nodes_of_a_large_cluster_that_stall_in_turn_keep_their_view_but_still_exclude_a_frozen_node()
    {
        var world = FormRing(32, datagramCost: 0);
        var survivors = world.Hosts.Skip(1).ToList();
        var views = RecordViews(world, survivors);
        foreach (var host in world.Hosts) host.PauseDaemon(400 * Millisecond);
        world.RunTo(world.Now + Second);

        foreach (var host in world.Hosts.Take(4))
        {
            host.PauseDaemon(1100 * Millisecond);   // longer than link_down and the token timeout
            world.RunTo(world.Now + (2 * Second));
        }

        Assert.Empty(views);
        world.Hosts[0].PauseDaemon(60 * Second);
        world.RunTo(world.Now + (1600 * Millisecond));
        Assert.Equal(Enumerable.Repeat(31, 31), views.Select(view => view.Members.Count));
        Assert.Empty(world.History.Violations);
    }

    [Fact]
    public void Node_that_has_just_started_waits_for_peers_that_have_stalled()
    {
        var world = FormRing(32, datagramCost: 0);
        var views = RecordViews(world, world.Hosts);
        foreach (var host in world.Hosts.Skip(1)) host.PauseDaemon(400 * Millisecond);
        world.RunTo(world.Now + Second);

        foreach (var host in world.Hosts.Skip(1).Take(2))
        {
            host.PauseDaemon(1100 * Millisecond);   // longer than link_down and the token timeout
            world.RunTo(world.Now + (2 * Second));
        }

        Assert.Empty(views);
        Assert.Empty(world.History.Violations);
    }

    /// <summary>Otherwise one slow link would delay every exclusion.</summary>
    [Fact]
    public void Late_answer_does_not_delay_failure_detection_after_the_first_minute()
    {
        var world = FormRing(16, datagramCost: 0);
        world.RunTo(world.Now + (60 * Second));
        world.Hosts[0].PauseDaemon(400 * Millisecond);
        world.RunTo(world.Now + Second);

        world.Hosts[0].PauseDaemon(60 * Second);
        world.RunTo(world.Now + (680 * Millisecond));

        Assert.All(world.Hosts.Skip(1), host => Assert.Equal(15, host.LastRegularView!.Members.Count));
    }

    /// <summary>The other partition's corosync bridge reports quorum after a fixed wait, which the allowance must not use up.</summary>
    [Theory]
    [InlineData(1)]
    [InlineData(15)]
    public void Minority_of_a_large_cluster_loses_quorum_as_soon_after_a_stall_as_without_one(int minority)
    {
        long MeasureLoss(bool hasStalled)
        {
            var world = FormRing(32, datagramCost: 0);
            if (hasStalled) foreach (var host in world.Hosts) host.PauseDaemon(400 * Millisecond);
            world.RunTo(world.Now + (3 * Second));
            var cutAt = world.Now;
            world.Network.DropFilter = (datagram, to) => datagram.SenderIndex < minority != to < minority;
            Assert.True(world.RunTo(cutAt + (10 * Second), () => world.Hosts.Take(minority).All(host => !host.Node!.Quorum.IsQuorate)));
            return (world.Now - cutAt) / Millisecond;
        }

        Assert.InRange(MeasureLoss(hasStalled: true), 0, MeasureLoss(hasStalled: false) + 150);   // the phase of the heartbeats
    }

    [Fact]
    public void Stall_does_not_delay_the_failover_to_a_second_link()
    {
        var world = FormRing(32, datagramCost: 0, linkCount: 2);
        var views = RecordViews(world, world.Hosts);
        foreach (var host in world.Hosts.Skip(1)) host.PauseDaemon(400 * Millisecond);
        world.RunTo(world.Now + (3 * Second));

        world.Network.DropFilter = static (datagram, to) => datagram.Link == 0 && (datagram.SenderIndex == 5 || to == 5);
        world.RunTo(world.Now + (5 * Second));

        Assert.Empty(views);
    }

    [Theory]
    [InlineData(8, 1)]
    [InlineData(16, 61)]
    public void Stall_does_not_delay_failure_detection_in_a_small_cluster_or_a_minute_later(int nodes, int secondsLater)
    {
        var world = FormRing(nodes, datagramCost: 0);
        foreach (var host in world.Hosts) host.PauseDaemon(400 * Millisecond);
        world.RunTo(world.Now + (secondsLater * Second));

        world.Hosts[0].PauseDaemon(60 * Second);
        world.RunTo(world.Now + (680 * Millisecond));

        Assert.All(world.Hosts.Skip(1), host => Assert.Equal(nodes - 1, host.LastRegularView!.Members.Count));
    }

    [Fact]
    public void Ring_forms_although_the_commit_token_needs_longer_than_the_token_timeout()
    {
        var world = new SimulatedCluster(new SimulatedClusterOptions { NodeCount = 3 }, 1, new KeyedHashCipherSuite());
        var firstSentAt = new Dictionary<(int Sender, long Attempt), long>();
        world.Network.DropFilter = (datagram, _) =>
        {
            if (DatagramInspector.GetKind(datagram.Bytes) != DatagramKind.CommitToken) return false;
            var hop = (datagram.SenderIndex, world.Hosts[datagram.SenderIndex].Node!.RingCounters.GatherCount);
            firstSentAt.TryAdd(hop, world.Now);
            return world.Now - firstSentAt[hop] < 400 * Millisecond;
        };

        foreach (var host in world.Hosts) host.Start(hasDisk: true);

        Assert.True(world.RunTo(20 * Second, () => IsOneRing(world)));
    }

    [Theory]
    [InlineData(1, 1)]
    [InlineData(2, 2)]
    [InlineData(4, 1)]
    [InlineData(1, 10)]
    public void Flapping_cable_causes_five_views_and_its_node_returns_when_it_is_stable(int secondsUp, int secondsDown)
    {
        var world = FormRing(3, datagramCost: 0);
        var views = RecordViews(world, world.Hosts.Take(1));

        for (var flap = 0; flap < 20; flap++)
        {
            foreach (var (from, to) in new[] { (0, 2), (1, 2), (2, 0), (2, 1) }) world.Network.ChangeLinkBlockCount(from, to, 0, 1);
            world.RunTo(world.Now + (secondsDown * Second));
            world.Network.HealAll();
            world.RunTo(world.Now + (secondsUp * Second));
        }

        Assert.Equal([2, 3, 2, 3, 2], views.Select(view => view.Members.Count));
        Assert.True(world.RunTo(world.Now + (10 * Second), () => IsOneRing(world)));
    }

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    public void Hold_down_ends_when_the_other_nodes_lose_their_majority(int failing)
    {
        var world = FormRing(3, datagramCost: 0);
        for (var flap = 0; flap < 3; flap++)
        {
            foreach (var (from, to) in new[] { (0, 2), (1, 2), (2, 0), (2, 1) }) world.Network.ChangeLinkBlockCount(from, to, 0, 1);
            world.RunTo(world.Now + Second);
            world.Network.HealAll();
            world.RunTo(world.Now + (4 * Second));
        }

        Assert.False(IsOneRing(world), "the flapping node is not held down");

        world.Hosts[failing].LosePower();
        world.RunTo(world.Now + (2 * Second));   // more than three seconds of the hold-down are left

        Assert.True(world.Hosts[2].Node!.Quorum.IsQuorate);
    }

    /// <summary>Two of them would be quorate at once, and take over the resources of the third.</summary>
    [Fact]
    public void Nodes_return_in_one_view_although_the_outage_of_their_switch_ends_between_their_retries()
    {
        for (var phase = 0; phase < 12; phase++)
        {
            var world = FormRing(3, datagramCost: 0);
            world.RunTo(world.Now + (phase * 23 * Millisecond));
            world.Network.DropFilter = static (_, _) => true;
            world.RunTo(world.Now + (3 * Second));
            var views = RecordViews(world, world.Hosts);
            long? endedAt = null;

            // The outage ends with a retry between the first two nodes, just after those of the third.
            world.Network.DropFilter = (datagram, to) =>
            {
                if (datagram.SenderIndex == 2 || to == 2) return endedAt is null || world.Now < endedAt + Millisecond;
                endedAt ??= world.Now;
                return false;
            };
            world.RunTo(world.Now + (2 * Second));

            Assert.Equal([3, 3, 3], views.Select(view => view.Members.Count));
        }
    }

    [Fact]
    public void Lost_answer_to_a_returning_node_is_repeated_at_the_retry_interval()
    {
        var world = FormRing(3, datagramCost: 0);
        world.Network.DropFilter = static (_, _) => true;
        world.RunTo(world.Now + (3 * Second));
        world.Network.DropFilter = static (datagram, _) => datagram.SenderIndex == 2;
        world.RunTo(world.Now + (500 * Millisecond));

        world.Network.DropFilter = null;
        world.RunTo(world.Now + (700 * Millisecond));

        Assert.True(IsOneRing(world));
    }

    [Fact]
    public void Token_is_resent_as_soon_as_its_link_is_known_to_have_failed()
    {
        for (var phase = 0; phase < 10; phase++)
        {
            var world = FormRing(3, datagramCost: 0, linkCount: 2);
            var (failedAt, resentAt) = (long.MaxValue, long.MaxValue);
            world.RunTo(world.Now + (phase * 37 * Millisecond));
            world.Network.ChangeLinkBlockCount(0, 1, 0, 1);
            world.LogEventReported = (host, logged) =>
            {
                if (host == world.Hosts[0] && logged is NodeLogEvent.Link) failedAt = Math.Min(failedAt, world.Now);
            };
            world.Network.DropFilter = (datagram, _) =>
            {
                if (datagram is { SenderIndex: 0, Link: 1 } && DatagramInspector.GetKind(datagram.Bytes) == DatagramKind.Token)
                    resentAt = Math.Min(resentAt, world.Now);
                return false;
            };

            Assert.True(world.RunTo(world.Now + Second, () => resentAt < long.MaxValue));
            Assert.Equal(failedAt, resentAt);
        }
    }

    private static SimulatedCluster FormRing(int nodes, long datagramCost, int linkCount = 1)
    {
        var options = new SimulatedClusterOptions { NodeCount = nodes, LinkCount = linkCount };
        var world = new SimulatedCluster(options, 1, new KeyedHashCipherSuite());
        world.Network.Options = new NetworkOptions { Latency = 100 * Microsecond, Jitter = 50 * Microsecond };
        foreach (var host in world.Hosts)
        {
            host.DatagramCost = datagramCost;
            host.Start(hasDisk: true);
            world.RunTo(world.Now + (30 * Millisecond));
        }

        Assert.True(world.RunTo(10 * Second, () => IsOneRing(world)), $"{nodes} nodes formed no ring");
        world.RunTo(world.Now + (3 * Second));
        Assert.Empty(world.History.Violations);
        return world;
    }

    private static bool IsOneRing(SimulatedCluster world) =>
        world.Hosts.All(host => host.LastRegularView?.Members.Count == world.Hosts.Count);

    private static List<View> RecordViews(SimulatedCluster world, IEnumerable<SimulatedHost> hosts)
    {
        var (views, watched) = (new List<View>(), hosts.ToHashSet());
        world.ViewInstalled = (host, view) =>
        {
            if (!view.IsTransitional && watched.Contains(host)) views.Add(view);
        };
        return views;
    }
}
