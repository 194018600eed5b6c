using Membership.Daemon.Resources;
using Membership.Failover;

namespace Membership.Daemon.Tests.Resources;

/// <summary>Tests how long a daemon that is shutting down waits for its local resources to stop.</summary>
public sealed class StopTimesTests
{
    [Fact]
    public void What_runs_with_each_other_stops_one_after_the_other()
    {
        ResourceSpec[] specs = [Of("fs", 10), Of("db", 40, "fs"), Of("app", 30, "db"), Of("log", 5, "db"), Of("web", 60)];

        Assert.Equal((TimeSpan.FromSeconds(80), TimeSpan.Zero), (StopTimes.GetWorstCase(specs), StopTimes.GetWorstCase([])));

        static ResourceSpec Of(string name, int seconds, string? with = null) => new(name, "process", "{}") { With = with, StopTimeout = TimeSpan.FromSeconds(seconds) };
    }
}
