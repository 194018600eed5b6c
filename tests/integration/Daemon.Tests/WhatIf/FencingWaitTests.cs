using Membership.Configuration;
using Membership.Daemon.Tests.Problems;
using Membership.Daemon.WhatIf;
using Membership.Failover;
using Membership.Links;

namespace Membership.Daemon.Tests.WhatIf;

/// <summary>Tests that the downtime predicted by <c>mbr whatif</c> includes every known wait for fencing.</summary>
public sealed class FencingWaitTests
{
    private static readonly ClusterConfiguration WithoutFencing = new ProblemFactsBuilder(2).Facts.Configuration;

    private static readonly ClusterConfiguration TwoNodesWithFencing = WithoutFencing with
    {
        Fencing = WithoutFencing.Fencing with { Delay = TimeSpan.FromSeconds(30) },
        Nodes = [.. WithoutFencing.Nodes.Select(static node => node with { FencingLevels = [[Device]] })],
    };

    private static readonly FencingForecast ByDevice = new(new NodeId(1), ["db"]) { Executor = new NodeId(2) };
    private static readonly TimeSpan Grace = TimeSpan.FromSeconds(8);
    private static readonly TimeSpan Expiry = FencingWait.GetTimeUntilLeasesExpire(TwoNodesWithFencing);

    private static FenceDevice Device => new("fence_apc", new Dictionary<string, string>(), null, TimeSpan.FromSeconds(10), false);

    [Fact]
    public void Partitioned_two_node_cluster_waits_for_the_survivors_fencing_delay()
    {
        var wait = FencingWait.Estimate(ByDevice with { Turn = 1 }, TwoNodesWithFencing, hasPower: true);

        Assert.Equal((Grace + TimeSpan.FromSeconds(30), Grace + TimeSpan.FromSeconds(40)), (wait.Shortest, wait.Longest));
        Assert.Contains("n2 waits 30s for its turn (fencing.delay)", wait.Note, StringComparison.Ordinal);
    }

    [Fact]
    public void After_a_power_loss_the_fencing_delay_applies_only_if_the_device_still_reports_on()
    {
        var wait = FencingWait.Estimate(ByDevice with { Turn = 2 }, TwoNodesWithFencing, hasPower: false);

        Assert.Equal((Expiry, Grace + TimeSpan.FromSeconds(70)), (wait.Shortest, wait.Longest));
    }

    [Fact]
    public void Majority_waits_for_the_grace_and_the_fence_device()
    {
        var wait = FencingWait.Estimate(ByDevice, TwoNodesWithFencing, hasPower: true);

        Assert.Equal((Grace, Expiry + TimeSpan.FromSeconds(20)), (wait.Shortest, wait.Longest));
        Assert.Contains("must be fenced first: n2 powers it off", wait.Note, StringComparison.Ordinal);
    }

    [Fact]
    public void Without_a_device_the_watchdog_time_is_part_of_the_downtime()
    {
        var wait = FencingWait.Estimate(
            ByDevice with { Executor = null, WatchdogWait = TimeSpan.FromSeconds(24) }, TwoNodesWithFencing, hasPower: false);

        Assert.Equal((Expiry + TimeSpan.FromSeconds(24), Expiry + TimeSpan.FromSeconds(24)), (wait.Shortest, wait.Longest));
    }
}
