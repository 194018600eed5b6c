using Membership.Tests;
using Xunit;

namespace Membership.Simulation.Mounts;

/// <summary>Tests the order of mounts and services (I89) after starts and stops by hand.</summary>
public sealed class MountTests
{
    [Fact]
    public void Running_service_began_after_its_mounts()
    {
        var runs = Enumerable.Range(1, SeedCount.Choose(15, 500)).Select(static seed => MountSimulator.Run((ulong)seed, trace: null));

        Assert.All(runs, static run => Assert.True(run.Outcome == RunOutcome.Passed, $"{run.Seed}: {string.Join('\n', run.Violations)}"));
    }
}
