using Membership.Failover;
using Membership.Node;

namespace Membership.Daemon.Tests.Resources;

/// <summary>Tests how long a daemon that is shutting down waits for its local resources to stop.</summary>
public sealed class StopTimesTests
{
    [Fact]
    public void Worst_case_stop_time_adds_up_along_a_colocation_chain()
    {
        ResourceSpec[] specs =
        [
            CreateSpec("fs", 10), CreateSpec("db", 40, "fs"), CreateSpec("app", 30, "db"), CreateSpec("log", 5, "db"), CreateSpec("web", 60)
        ];

        Assert.Equal(
            (TimeSpan.FromSeconds(80), TimeSpan.Zero),
            (ResourceStopTimeEstimator.GetWorstCase(specs), ResourceStopTimeEstimator.GetWorstCase([])));

        static ResourceSpec CreateSpec(string name, int seconds, string? with = null) =>
            new(name, "process", "{}") { With = with, StopTimeout = TimeSpan.FromSeconds(seconds) };
    }

    [Fact]
    public void Worst_case_stop_time_adds_up_along_a_start_order() => Assert.Equal(
        TimeSpan.FromSeconds(120),
        ResourceStopTimeEstimator.GetWorstCase([new("db", "process", "{}"), new("app", "process", "{}") { After = ["db"] }]));

    [Theory]
    [InlineData(900, true, false, false)]
    [InlineData(906, true, false, true)]
    [InlineData(64, true, true, false)]
    [InlineData(66, true, true, true)]
    [InlineData(60, false, false, true)]
    public void Daemon_allows_for_a_units_own_timeout_unless_a_stop_has_failed_or_the_keeper_is_gone(
        int seconds, bool hasKeeper, bool hasFailedStop, bool givesUp)
    {
        var deadline = new ReleaseDeadline([new ResourceSpec("db", "systemd", """{"unit":"db.service"}""")]);

        Assert.Equal(givesUp, deadline.HasPassed(TimeSpan.FromSeconds(seconds), hasKeeper, hasFailedStop));
    }
}
