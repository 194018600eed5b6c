using System.Globalization;
using Membership.Simulation.Plans;
using Membership.Simulation.Runs;
using Membership.Simulation.Workloads;
using Membership.Tests;
using Membership.Virtual;
using Xunit;
using Xunit.Abstractions;

namespace Membership.Simulation;

/// <summary>The simulations that are part of every test run: the saved scenarios, and a few seeds of each workload.</summary>
public sealed class SimulationTests(ITestOutputHelper output)
{
    private static readonly string ScenarioDirectory = Path.Combine(AppContext.BaseDirectory, "Scenarios");

    public static TheoryData<string> Workloads => [.. WorkloadCatalog.All.Select(static kind => kind.Name)];

    public static TheoryData<string> Scenarios =>
        [.. Directory.GetFiles(ScenarioDirectory).Select(static path => Path.GetFileNameWithoutExtension(path))];

    [Theory]
    [MemberData(nameof(Scenarios))]
    public void Saved_scenario_passes(string name)
    {
        var plan = ReadScenario(name);

        var result = SimulationRun.Execute(plan);

        Assert.Null(result.Violation);

        // A line that the run has not used as it stands no longer means what it did.
        Assert.Empty(plan.ToString().Split('\n').Except(result.Plan.ToString().Split('\n')));
    }

    [Theory]
    [MemberData(nameof(Workloads))]
    public void Workload_violates_no_invariant(string workload) => AssertSeedsPass(SeedCount.Choose(brief: 4, deep: 40), workload);

    /// <summary>The deep tier runs this test under coverlet, and sets the processor seconds that it may take.</summary>
    [Fact]
    public void Random_seeds_violate_no_invariant()
    {
        if (Environment.GetEnvironmentVariable("MEMBERSHIP_SIMULATOR_CPU") is not { } seconds)
            AssertSeedsPass(SeedCount.Choose(20, deep: 200));
        else AssertSeedsPass(int.MaxValue, null, TimeSpan.FromSeconds(int.Parse(seconds, CultureInfo.InvariantCulture)));
    }

    [Theory]
    [MemberData(nameof(Workloads))]
    public void Text_of_a_plan_repeats_its_run(string workload)
    {
        var first = SimulationRun.Execute(Plan.FromSeed(1, workload));

        var replay = SimulationRun.Execute(Plan.Parse(first.Plan.ToString()));

        Assert.Equal(first.Plan.ToString(), replay.Plan.ToString());
        Assert.Equal(first.TraceHash, replay.TraceHash);
    }

    [Fact]
    public void Failure_shrinks_to_the_step_that_causes_it()
    {
        var plan = Plan.Parse(
            "seed 1\nworkloads hiccups,locks\nhiccups.without-grace yes\njitter yes\n"
            + "- hiccup for=0.1 kind=deaf node=1\n- hiccup for=5 kind=silence node=1");

        var smallest = new Shrinker(SimulationRun.Execute(plan), output.WriteLine).Shrink();

        Assert.Equal("I81", smallest.Violation?.Id);
        Assert.Equal("seed 1\nworkloads hiccups\nhiccups.without-grace yes\n- hiccup for=5 kind=silence node=1", smallest.Plan.ToString());
    }

    [Theory]
    [InlineData("copies,applies", null, "the workloads applies and copies cannot run together")]
    [InlineData("fencing,edits", null, "the workloads edits and resources cannot run together")]
    [InlineData("edits", "two-node", "the workload edits cannot run in the quorum mode two-node")]
    [InlineData("owners", null, "there is no workload \"owners\"")]
    public void Impossible_combination_is_refused(string workloads, string? mode, string error) =>
        Assert.Equal(error, Assert.Throws<UsageException>(() => WorkloadCatalog.Resolve(workloads.Split(','), mode)).Message);

    [Fact]
    public void Two_draws_cannot_share_a_stream()
    {
        var choices = new Choices(1, "", new Dictionary<string, string>(), isReplay: false);

        Assert.NotEqual(choices.Stream("files").NextUInt64(), choices.Stream("resources").NextUInt64());
        Assert.Throws<InvalidOperationException>(() => choices.Stream("files"));
    }

    private static Plan ReadScenario(string name) => Plan.Parse(File.ReadAllText(Path.Combine(ScenarioDirectory, $"{name}.txt")));

    private void AssertSeedsPass(int count, string? workload = null, TimeSpan? processorTime = null)
    {
        var campaign =
            new Campaign(Plan.FromSeed(0, workload is null ? [] : [workload]), output.WriteLine) { ProcessorTimeLimit = processorTime };

        campaign.Run(
            Campaign.DeriveSeeds((ulong)TestSeedSource.Next()).Take(count), jobs: processorTime is null ? 1 : Environment.ProcessorCount);

        Assert.True(campaign.HasPassed, "the output names the failed seeds");
    }
}
