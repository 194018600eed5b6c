using Membership.Links;

namespace Membership.Failover.Tests;

/// <summary>Tests the retry backoff of a resource that has failed on every node, over hours of virtual time, and the timers behind it.</summary>
public sealed class RetryTests
{
    private static readonly int[] GrowingPauses = [2, 4, 8, 16, 32, 60, 60];

    [Theory]
    [InlineData("process")]
    [InlineData("ip")]
    public void A_resource_that_always_fails_is_retried_every_minute_and_disturbs_nothing_else(string type)
    {
        var cluster = Cluster.Formed(3, $"report type={type} prefer=1; db prefer=3 exclusive");
        FailEverywhere(cluster, "report");

        var pauses = Pauses(cluster, "report", rounds: 70);

        Assert.Equal([.. GrowingPauses, .. Enumerable.Repeat(60, 63)], pauses);
        Assert.EndsWith("db@3 running", cluster.Resources, StringComparison.Ordinal);
        Assert.DoesNotContain(cluster.Log, line => line.EndsWith(" db", StringComparison.Ordinal));
    }

    [Fact]
    public void The_pause_stays_at_a_minute_for_a_year_of_retries()
    {
        var (table, schedule, now) = (FailedTable(), new RetrySchedule(), new Instant(0));
        var last = now;

        for (var round = 0; round < 366 * 24 * 60; round++)
        {
            schedule.Observe(now, table);
            (last, now) = (now, schedule.Next);
            schedule.Apply(schedule.Take(now)[0], table);
        }

        Assert.Equal(ResourceSpec.RetryAfterMax, now - last);
    }

    [Fact]
    public void A_program_that_ran_and_then_failed_last_on_the_first_member_is_retried_after_two_seconds()
    {
        var cluster = Cluster.Formed(3, "app restarts=0 only=1,2 prefer=2,1");
        cluster[2].Fail("app");
        cluster.Run(1);
        Assert.Equal("app@1 running", cluster.Resources);

        cluster[1].Fail("app");

        Assert.Equal(GrowingPauses, Pauses(cluster, "app", GrowingPauses.Length));
    }

    [Theory]
    [InlineData(599, 60)]
    [InlineData(601, 2)]
    public void The_pause_starts_over_after_ten_minutes_of_running_without_recorded_failures(int runs, int pause)
    {
        var cluster = Cluster.Formed(2, "app restarts=0 prefer=1");
        FailEverywhere(cluster, "app");
        Pauses(cluster, "app", GrowingPauses.Length);
        foreach (var machine in cluster.Machines) machine.Broken.Clear();
        Pauses(cluster, "app", rounds: 1);
        cluster.Run(runs);
        Assert.Empty(cluster[1].Failover.State.Resources[0].Failures);

        FailEverywhere(cluster, "app");

        Assert.Equal([pause], Pauses(cluster, "app", rounds: 1));
    }

    [Fact]
    public void A_first_member_that_keeps_leaving_and_joining_does_not_postpone_the_retry()
    {
        var cluster = Cluster.Formed(3, "app restarts=0 only=2,3 prefer=2");
        FailEverywhere(cluster, "app", owner: 2);
        Pauses(cluster, "app", GrowingPauses.Length);
        foreach (var machine in cluster.Machines) machine.Broken.Clear();

        for (var flap = 0; flap < 2; flap++)
        {
            cluster.Views([1], [2, 3]);
            cluster.Run(16);
            cluster.Views([1, 2, 3]);
            cluster.Run(16);
        }

        Assert.Equal("app@2 running", cluster.Resources);
    }

    [Fact]
    public void A_shorter_failback_delay_from_a_reload_does_not_inherit_the_old_deadline()
    {
        var cluster = Cluster.Formed(3, "app prefer=1 failback=86400s");
        cluster.Standby(1);
        cluster.Standby(1, isOn: false);
        cluster.Run(1);
        Assert.Equal("app@2 running", cluster.Resources);

        foreach (var machine in cluster.Machines) machine.ReadSection("app prefer=1 failback=10s");
        cluster.Run(11);

        Assert.Equal("app@1 running", cluster.Resources);
    }

    [Fact]
    public void A_probe_that_flaps_for_days_without_quorum_does_not_fill_the_queue_of_operations()
    {
        var cluster = Cluster.Formed(3, "app prefer=3 probes=ping failback=always");
        cluster.Views([1, 2], [3]);
        cluster.Run(3);
        for (var change = 0; change <= 70_000; change++) cluster[3].FailProbes(change % 2 == 0 ? ["ping"] : []);
        var before = cluster.Messages;

        cluster.Views([1, 2, 3]);
        cluster.Run(10);

        Assert.InRange(cluster.Messages - before, 1, 20);
        Assert.Equal("app@1 running", cluster.Resources);
    }

    [Fact]
    public void The_pause_between_fruitless_fence_queries_stays_at_a_minute_for_a_year()
    {
        var errand = new Errand(new PowerTarget(new NodeId(2), TimeSpan.FromMinutes(10), StaysOff: false), default);
        errand.Begin(PowerNeed.Knowledge, absence: 1, default, ShotTurn.None);
        var last = errand.Next;

        for (var round = 0; round < 366 * 24 * 60; round++) errand.Take(PowerAnswer.Unknown, last = errand.Next, TimeSpan.FromHours(1));

        Assert.Equal(TimeSpan.FromMinutes(1), errand.Next - last);
    }

    private static void FailEverywhere(Cluster cluster, string name, int owner = 1)
    {
        foreach (var machine in cluster.Machines) machine.Broken.Add(name);
        cluster[owner].Fail(name);
    }

    /// <summary>Returns the delays in seconds between the next retries. Waits at most two minutes for each retry.</summary>
    private static List<int> Pauses(Cluster cluster, string name, int rounds)
    {
        List<int> pauses = [];
        while (pauses.Count < rounds)
        {
            cluster.Settle();
            var (before, seconds) = (Starts(), 0);
            for (; Starts() == before && seconds < 120; seconds++) cluster.Run(1);
            pauses.Add(seconds);
        }

        return pauses;

        ulong Starts() => cluster[1].Failover.State.Resources.Single(resource => resource.Spec.Name == name).StartNumber;
    }

    private static ResourceTable FailedTable()
    {
        var (table, node) = (new ResourceTable(), new NodeId(1));
        table.Know(1, SpecLine.Parse("app restarts=0"));
        table.BeginView(default, new() { [node] = new MemberFacts(1, KeeperState.There, false, 1) }, [], isClear: true);
        table.Apply(node, new Operation.Ended("app", table.Entries[0].StartNumber, true, false, "exit status 1"));
        return table;
    }
}
