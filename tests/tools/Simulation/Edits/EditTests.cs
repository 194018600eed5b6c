using Membership.Quorum;
using Membership.Tests;
using Xunit;

namespace Membership.Simulation.Edits;

/// <summary>Tests that commands and file edits stop nothing without a cause (I83), and let nothing be used twice (I84).</summary>
public sealed class EditTests
{
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Commands_and_edits_do_no_harm(bool hasFaults)
    {
        var runs = Enumerable.Range(1, SeedCount.Choose(20, 500)).Select(seed => EditSimulator.Run((ulong)seed, hasFaults, trace: null));

        Assert.All(runs, static run => Assert.True(run.Outcome == RunOutcome.Passed, $"{run.Seed}: {string.Join('\n', run.Violations)}"));
    }

    [Theory]
    [InlineData("I83", " under ")]
    [InlineData("I83", "nothing asks for that")]
    [InlineData("I84", "uses the same thing")]
    public void Check_detects_the_harm_that_protocol_version_4_does(string invariant, string harm)
    {
        var runs = Enumerable.Range(1, 200).Select(static seed => EditSimulator.Run((ulong)seed, false, null, ProtocolVersions.V4));

        Assert.Contains(runs, run => run.Violations is [var first] && first.Id == invariant && first.Description.Contains(harm));
    }
}
