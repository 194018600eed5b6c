using Membership.Daemon.Problems;
using Membership.Daemon.Tests.Telemetry;
using Membership.Namespaces;
using Microsoft.Extensions.Time.Testing;

namespace Membership.Daemon.Tests.Problems;

public sealed class ProblemMonitorTests
{
    [Theory]
    [InlineData(8, false, 1)]
    [InlineData(9, false, 2)]
    [InlineData(64, false, 8)]
    [InlineData(64, true, 1)]
    public async Task Detectors_run_one_second_apart_for_every_eight_nodes_unless_a_report_is_urgent(int nodes, bool isUrgent, int seconds)
    {
        await using var node = await TelemetryTestNode.StartAsync();
        await Eventually.HoldsAsync(
            "the node accepts reports", () => node.Host.InvokeAsync(static loop => loop.Node.Quorum.IsQuorate, CancellationToken.None));
        using var stop = new CancellationTokenSource();
        var time = new SkippingClock();
        var facts = new ProblemFactsBuilder(nodes).Facts;
        var local = new ReportingMember(facts.Self.Id, time);
        var evaluatedAt = new List<double>();
        var monitor = new ProblemMonitor(node.Host, local.Registry, local.Reports, async _ =>
        {
            evaluatedAt.Add((time.GetUtcNow() - time.Start).TotalSeconds);
            local.Registry.NotifyChanged();
            if (evaluatedAt.Count == 3) await stop.CancelAsync();
            return facts;
        }, time, getLocalStateHash: () =>
        {
            if (isUrgent) local.Reports.SetMembers([facts.Self.Id]);
            return 0;
        });

        await monitor.RunAsync(stop.Token);

        Assert.Equal([0, seconds, 2 * seconds], evaluatedAt);
    }

    /// <summary>Advances to the end of each delay at once.</summary>
    private sealed class SkippingClock : FakeTimeProvider
    {
        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
        {
            var timer = base.CreateTimer(callback, state, dueTime, period);
            Advance(dueTime);
            return timer;
        }
    }
}
