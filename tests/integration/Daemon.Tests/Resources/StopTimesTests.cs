using Membership.Daemon.Resources;
using Membership.Failover;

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
}
