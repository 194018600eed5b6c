using Membership.Failover.Fencing;
using Membership.Failover.Local;
using Membership.KeeperContract;
using Membership.Links;

namespace Membership.Failover.Tests;

/// <summary>
/// Tests the retry backoff of a resource that has failed on every node, over hours of virtual time, and the timers behind it.
/// </summary>
public sealed class RetryTests
{
    private static readonly int[] BackoffDelays = [2, 4, 8, 16, 32, 60, 60];

    [Theory]
    [InlineData("process")]
    [InlineData("ip")]
    public void Resource_that_always_fails_is_retried_every_minute_without_affecting_others(string type)
    {
        var cluster = FailoverTestCluster.CreateFormed(3, $"report type={type} prefer=1; db prefer=3 exclusive");
        FailEverywhere(cluster, "report");

        var delays = MeasureRetryDelays(cluster, "report", rounds: 70);

        Assert.Equal([.. BackoffDelays, .. Enumerable.Repeat(60, 63)], delays);
        Assert.EndsWith("db@3 running", cluster.ResourceStatesText, StringComparison.Ordinal);
        Assert.DoesNotContain(cluster.KeeperActionLog, line => line.EndsWith(" db", StringComparison.Ordinal));
    }

    [Fact]
    public void Failed_follower_takes_its_group_back_to_a_node_that_works_again()
    {
        var cluster = FailoverTestCluster.CreateFormed(2, "ip type=ip prefer=1; web with=ip");
        FailEverywhere(cluster, "web");
        cluster.Settle();
        cluster[1].FailingResources.Clear();

        cluster.RunForSeconds(65);

        Assert.Equal("ip@1 running; web@1 running", cluster.ResourceStatesText);
    }

    [Theory]
    [InlineData("web with=db", 3)]   // at once, after one minute and after eleven
    [InlineData("web with=db alone", 0)]
    public void Follower_that_fails_everywhere_moves_its_group_ever_more_rarely(string follower, int moves)
    {
        var cluster = FailoverTestCluster.CreateFormed(2, $"db prefer=1; {follower}");
        cluster.RunForSeconds(30);
        FailEverywhere(cluster, "web");

        cluster.RunForSeconds(30 * 60);

        Assert.Equal(moves, cluster.KeeperActionLog.Count(static line => line.EndsWith("stops db", StringComparison.Ordinal)));
    }

    [Fact]
    public void Retry_delay_stays_at_one_minute_for_a_year_of_retries()
    {
        var failed = new InstanceView("app", ResourceSpecParser.Parse("app")[0], 1) { HasFailures = true, HasFailedEverywhere = true };
        var (schedule, now) = (new RetrySchedule(), new Instant(0));
        var last = now;

        for (var round = 0; round < 366 * 24 * 60; round++)
        {
            schedule.Observe(now, [failed]);
            (last, now) = (now, schedule.Next);
            schedule.Apply(schedule.Take(now)[0], failed);
        }

        Assert.Equal(ResourceSpec.RetryAfterMax, now - last);
    }

    [Fact]
    public void Backoff_starts_at_two_seconds_when_a_running_resource_fails_last_on_the_first_member()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, "app restarts=0 only=1,2 prefer=2,1");
        cluster[2].FailResource("app");
        cluster.RunForSeconds(1);
        Assert.Equal("app@1 running", cluster.ResourceStatesText);

        cluster[1].FailResource("app");

        Assert.Equal(BackoffDelays, MeasureRetryDelays(cluster, "app", BackoffDelays.Length));
    }

    [Theory]
    [InlineData(599, 60)]
    [InlineData(601, 2)]
    public void Backoff_resets_after_ten_minutes_of_running_without_recorded_failures(int runSeconds, int delay)
    {
        var cluster = FailoverTestCluster.CreateFormed(2, "app restarts=0 prefer=1");
        FailEverywhere(cluster, "app");
        MeasureRetryDelays(cluster, "app", BackoffDelays.Length);
        foreach (var node in cluster.Nodes) node.FailingResources.Clear();
        MeasureRetryDelays(cluster, "app", rounds: 1);
        cluster.RunForSeconds(runSeconds);
        Assert.Empty(cluster[1].Failover.State.Resources[0].Failures);

        FailEverywhere(cluster, "app");

        Assert.Equal([delay], MeasureRetryDelays(cluster, "app", rounds: 1));
    }

    [Fact]
    public void A_first_member_that_keeps_leaving_and_joining_does_not_postpone_the_retry()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, "app restarts=0 only=2,3 prefer=2");
        FailEverywhere(cluster, "app", owner: 2);
        MeasureRetryDelays(cluster, "app", BackoffDelays.Length);
        foreach (var node in cluster.Nodes) node.FailingResources.Clear();

        for (var flap = 0; flap < 2; flap++)
        {
            cluster.FormViews([1], [2, 3]);
            cluster.RunForSeconds(16);
            cluster.FormViews([1, 2, 3]);
            cluster.RunForSeconds(16);
        }

        Assert.Equal("app@2 running", cluster.ResourceStatesText);
    }

    [Fact]
    public void A_shorter_failback_delay_from_a_reload_does_not_inherit_the_old_deadline()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, "app prefer=1 failback=86400s");
        cluster.SetStandby(1);
        cluster.SetStandby(1, isOn: false);
        cluster.RunForSeconds(1);
        Assert.Equal("app@2 running", cluster.ResourceStatesText);

        foreach (var node in cluster.Nodes) node.ReloadResources("app prefer=1 failback=10s");
        cluster.RunForSeconds(11);

        Assert.Equal("app@1 running", cluster.ResourceStatesText);
    }

    [Fact]
    public void A_probe_that_flaps_for_days_without_quorum_does_not_fill_the_queue_of_operations()
    {
        var cluster = FailoverTestCluster.CreateFormed(3, "app prefer=3 probes=ping failback=always");
        cluster.FormViews([1, 2], [3]);
        cluster.RunForSeconds(3);
        for (var change = 0; change <= 70_000; change++) cluster[3].FailProbes(change % 2 == 0 ? ["ping"] : []);
        var before = cluster.MessageCount;

        cluster.FormViews([1, 2, 3]);
        cluster.RunForSeconds(10);

        Assert.InRange(cluster.MessageCount - before, 1, 20);
        Assert.Equal("app@1 running", cluster.ResourceStatesText);
    }

    [Fact]
    public void Delay_between_failed_fence_device_queries_stays_at_one_minute_for_a_year()
    {
        var fenceTask = new FenceTargetTracker(new FenceTarget(new NodeId(2), TimeSpan.FromMinutes(10), StaysOff: false), default);
        fenceTask.Begin(FencingNeed.Status, absence: 1, default, FencingTurn.None);
        var last = fenceTask.Next;

        for (var round = 0; round < 366 * 24 * 60; round++)
            fenceTask.CompleteOrder(PowerStatus.Unknown, last = fenceTask.Next, TimeSpan.FromHours(1));

        Assert.Equal(TimeSpan.FromMinutes(1), fenceTask.Next - last);
    }

    private static void FailEverywhere(FailoverTestCluster cluster, string name, int owner = 1)
    {
        foreach (var node in cluster.Nodes) node.FailingResources.Add(name);
        cluster[owner].FailResource(name);
    }

    /// <summary>Returns the delays in seconds between the next retries. Waits at most two minutes for each retry.</summary>
    private static List<int> MeasureRetryDelays(FailoverTestCluster cluster, string name, int rounds)
    {
        List<int> delays = [];
        while (delays.Count < rounds)
        {
            cluster.Settle();
            var (before, seconds) = (Starts(), 0);
            for (; Starts() == before && seconds < 120; seconds++) cluster.RunForSeconds(1);
            delays.Add(seconds);
        }

        return delays;

        ulong Starts() => cluster[1].Failover.State.Resources.Single(resource => resource.Spec.Name == name).StartNumber;
    }
}
