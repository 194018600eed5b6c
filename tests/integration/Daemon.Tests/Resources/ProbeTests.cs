using Membership.Daemon.Keeper;
using Membership.KeeperContract;

namespace Membership.Daemon.Tests.Resources;

/// <summary>Tests how probe (health check) results from the keeper are evaluated, including missing results.</summary>
public class ProbeTests
{
    private static readonly Failover.ResourceProbe Probe = new(["/usr/bin/true"]) { TimeoutMs = 60_000 };

    [Fact]
    public void Probe_state_changes_after_two_matching_results_and_unknown_results_are_ignored()
    {
        var tracker = new ProbeFailureTracker();

        Assert.True(tracker.ApplyProbeResults([("a", true), ("b", false)]));
        Assert.Equal(["a"], tracker.FailedProbes);
        Assert.False(tracker.ApplyProbeResults([("a", null), ("b", null)]));
        Assert.False(tracker.ApplyProbeResults([("a", false), ("b", true)]));
        Assert.False(tracker.ApplyProbeResults([("a", null), ("b", null)]));
        Assert.True(tracker.ApplyProbeResults([("a", false), ("b", true)]));
        Assert.Equal(["b"], tracker.FailedProbes);
        Assert.True(tracker.ApplyProbeResults([]));
    }

    [Fact]
    public void Probe_follows_its_own_fall_and_rise()
    {
        var (tracker, probe) = (new ProbeFailureTracker(), new Failover.ResourceProbe(["a"]) { Fall = 3, Rise = 1 }.ToString());
        bool[] failures = [false, true, true, false, true, true, true, false];

        Assert.Equal(
            [false, false, false, false, false, false, true, true],
                failures.Select(fails => tracker.ApplyProbeResults([(probe, fails)])).ToList());
    }

    [Fact]
    public void Required_probe_is_also_reported_while_it_passes_but_not_before_its_first_result()
    {
        var tracker = new ProbeFailureTracker();
        var probe = new Failover.ResourceProbe(["a"]) { Weight = Failover.ResourceProbe.RequiredWeight, Fall = 1 }.ToString();

        Assert.False(tracker.ApplyProbeResults([(probe, null)]));
        Assert.True(tracker.ApplyProbeResults([(probe, false)]));
        Assert.Equal([Failover.ResourceProbe.FormatPass(probe)], tracker.FailedProbes);
        Assert.True(tracker.ApplyProbeResults([(probe, true)]));
        Assert.Equal([probe], tracker.FailedProbes);
    }

    [Fact]
    public void Probe_that_fails_from_the_start_is_a_fault_for_hooks_only_after_its_fall()
    {
        var tracker = new ProbeFailureTracker();
        var probe = new Failover.ResourceProbe(["a"]) { Weight = Failover.ResourceProbe.RequiredWeight, Fall = 2 }.ToString();

        tracker.ApplyProbeResults([(probe, true)]);
        Assert.Empty(tracker.ConfirmedProbes);

        tracker.ApplyProbeResults([(probe, true)]);
        Assert.Equal([probe], tracker.ConfirmedProbes);
    }

    [Theory]
    [InlineData(true, 2)]
    [InlineData(false, 1)]
    public void First_failure_of_a_required_probe_counts_at_once_only_where_its_resource_does_not_run(bool isInService, int failures)
    {
        var tracker = new ProbeFailureTracker(_ => isInService);
        var probe = new Failover.ResourceProbe(["a"]) { Weight = Failover.ResourceProbe.RequiredWeight, Fall = 2 }.ToString();

        for (var count = 0; count < failures; count++)
        {
            Assert.DoesNotContain(probe, tracker.FailedProbes);
            tracker.ApplyProbeResults([(probe, true)]);
        }

        Assert.Equal([probe], tracker.FailedProbes);
    }

    [Fact]
    public async Task Probe_result_is_unknown_if_the_keeper_is_missing_or_disconnects()
    {
        using var probes = new KeeperProbeClient(TimeProvider.System);
        var sent = new TaskCompletionSource<KeeperCommand.Probe>();
        Assert.Null(await probes.RunProbeAsync(Probe, CancellationToken.None));

        probes.OnConnected((command, _) =>
        {
            sent.TrySetResult((KeeperCommand.Probe)command);
            return ValueTask.FromResult(true);
        });
        var first = probes.RunProbeAsync(Probe, CancellationToken.None);
        var second = probes.RunProbeAsync(Probe, CancellationToken.None);
        probes.HandleResponse(new KeeperEvent.ProbeResult((await sent.Task).Number, true));
        Assert.True(await first);
        probes.OnDisconnected();

        Assert.Null(await second);
    }

    [Fact]
    public async Task Probe_with_an_account_is_not_sent_as_a_plain_probe_which_a_keeper_could_run_as_root()
    {
        using var probes = new KeeperProbeClient(TimeProvider.System);
        KeeperCommand? sent = null;
        probes.OnConnected((command, _) => ValueTask.FromResult((sent = command) is null));

        await probes.RunProbeAsync(Probe with { User = "web" }, CancellationToken.None);

        Assert.Equal("web", Assert.IsType<KeeperCommand.ProbeAs>(sent).User);
    }
}
