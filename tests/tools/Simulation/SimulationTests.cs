using System.Globalization;
using Membership.Tests;
using Membership.Virtual;
using Xunit;
using Xunit.Abstractions;

namespace Membership.Simulation;

/// <summary>The simulations that are part of every test run: the regression seeds and new random seeds.</summary>
public class SimulationTests(ITestOutputHelper output)
{
    private static readonly int RandomSeedCount = SeedCount.Choose(brief: 6, deep: 24);
    private static readonly int ContentionSeedCount = SeedCount.Choose(brief: 2, deep: 12);
    private static readonly int KeeperFaultSeedCount = SeedCount.Choose(brief: 5, deep: 24);
    private static readonly int PlacementSeedCount = SeedCount.Choose(brief: 3, deep: 6);
    private const int ApplySeedCount = 20;

    public static TheoryData<ulong> FixedSeeds => [.. new ulong[] { 1, 2, 3 }.Take(SeedCount.Choose(brief: 1, deep: 3))];

    [Fact]
    public void Regression_seeds_pass()
    {
        var entries = File.ReadLines(Path.Combine(AppContext.BaseDirectory, "regressions.txt"))
            .Select(static line => line.Split('#')[0].Split(' ', StringSplitOptions.RemoveEmptyEntries))
            .Where(static fields => fields.Length > 0);

        // Each change of the protocol alters the history of a seed, so the newest seeds are the most likely to still reach their fault.
        foreach (var fields in entries.TakeLast(SeedCount.Choose(brief: 8, deep: int.MaxValue)))
        {
            var seed = ulong.Parse(fields[0], CultureInfo.InvariantCulture);
            var nodes = fields.Length > 1 && int.TryParse(fields[1], CultureInfo.InvariantCulture, out var number) ? number : 5;
            var keepIndex = Array.IndexOf(fields, "keep");
            IReadOnlyList<int>? keep = keepIndex < 0
                ? null
                : [.. fields[keepIndex + 1].Split(',').Select(number => int.Parse(number, CultureInfo.InvariantCulture))];

            var result = Simulator.Run(
                seed,
                new SimulationRunOptions(
                    nodes, fields.Contains("contention"), fields.Contains("owners") ? true : fields.Contains("fencing") ? null : false,
                    fields.Contains("fencing"), fields.Contains("services"), fields.Contains("readiness"), fields.Contains("placement"),
                    Grace: fields.Contains("grace")),
                keep);

            Assert.True(result.Outcome != RunOutcome.Failed, $"seed {seed}: {string.Join('\n', result.Violations)}");
        }
    }

    [Theory]
    // A witness with a new disk used a grant number again, and an old record was taken as current.
    [InlineData(30219779734764)]
    [InlineData(54674396652119)]
    [InlineData(133091127688919)]   // a copy crashes while it starts
    public void Regression_seeds_with_replicated_data_lose_no_write(ulong seed) =>
        Assert.Empty(CopySimulator.Run(seed, trace: null, hasGrace: false).Violations);

    [Theory]
    [InlineData(140024190469292)]   // the winner of a pair lost the witness, which then promised to the loser again (I41)
    public void Regression_seeds_with_applies_violate_no_invariant(ulong seed) =>
        Assert.Empty(ApplySimulator.Run(seed, trace: null).Violations);

    [Fact]
    public void Random_seeds_with_replicated_data_lose_no_write()
    {
        var baseSeed = (ulong)TestSeedSource.Next() << 10;
        var runs = Enumerable.Range(0, SeedCount.Choose(brief: 12, deep: 40))
            .Select(number => CopySimulator.Run(baseSeed + (ulong)number, trace: null));

        Assert.Empty(runs.Where(static run => run.Outcome == RunOutcome.Failed).Select(static run => $"{run.Seed}: {run.Violations[0]}"));
    }

    [Theory]
    [InlineData(256)]    // both halves of a two-node cluster complete one commit
    [InlineData(308)]    // a removed node keeps running
    [InlineData(394)]    // a node misses the addition of another
    [InlineData(2025)]   // a node crashes before it stores the activated resources
    [InlineData(713)]    // a superseded file must not replace the active resources
    [InlineData(17254587393995)]   // a failed read of the only copy of a bundle was not retried
    public void Regression_seeds_with_applies_pass(ulong seed) =>
        Assert.Empty(ApplySimulator.Run(seed, trace: null).Violations);

    [Fact]
    public void Applies_under_faults_violate_no_invariant()
    {
        var runs = Enumerable.Range(1, ApplySeedCount).Select(static seed => ApplySimulator.Run((ulong)seed, trace: null));

        Assert.All(runs, static run => Assert.True(run.Outcome == RunOutcome.Passed, $"{run.Seed}: {string.Join('\n', run.Violations)}"));
    }

    [Theory]
    [MemberData(nameof(FixedSeeds))]
    public void Lock_restarts_under_faults_violate_no_invariant(ulong seed) =>
        Assert.Empty(Simulator.Run(seed, options: new SimulationRunOptions(Nodes: 3, LockRestarts: true)).Violations);

    [Theory]
    [MemberData(nameof(FixedSeeds))]
    public void Chosen_leases_under_faults_violate_no_invariant(ulong seed) =>
        Assert.Empty(Simulator.Run(seed, options: new SimulationRunOptions(Nodes: 3, ChosenLeases: true)).Violations);

    [Theory]
    [MemberData(nameof(FixedSeeds))]
    public void Address_sets_and_batched_reports_under_faults_violate_no_invariant(ulong seed) =>
        Assert.Empty(Simulator.Run(seed, options: new SimulationRunOptions(Nodes: 3, KeeperFaults: true, Sets: true)).Violations);

    [Fact]
    public void Random_seeds_violate_no_invariant()
    {
        // The deep tier runs thousands of seeds. This is the small share that every `dotnet test` runs.
        var baseSeed = (ulong)TestSeedSource.Next() << 10;
        output.WriteLine($"base seed {baseSeed}: seeds {baseSeed} to {baseSeed + (ulong)RandomSeedCount - 1}");
        var campaign = new SimulationCampaign(new SimulationRunOptions());

        campaign.Run(Enumerable.Range(0, RandomSeedCount).Select(number => baseSeed + (ulong)number), 2, null, output.WriteLine);

        output.WriteLine(campaign.FormatReport());
        Assert.True(
            campaign.FailedRuns.Count == 0,
            $"base seed {baseSeed}: {string.Join('\n', campaign.FailedRuns.Select(run => $"{run.Seed}: {run.Violations[0]}"))}");
    }

    [Fact]
    public void Lock_contention_during_membership_changes_violates_no_invariant()
    {
        var random = new SeededRandom(86);
        var campaign = new SimulationCampaign(new SimulationRunOptions(LockContention: true));

        campaign.Run(Enumerable.Range(0, ContentionSeedCount).Select(_ => random.NextUInt64() >> 16).ToList(), 2, null, output.WriteLine);

        output.WriteLine(campaign.FormatReport());
        Assert.True(
            campaign.FailedRuns.Count == 0, string.Join('\n', campaign.FailedRuns.Select(run => $"{run.Seed}: {run.Violations[0]}")));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Exclusive_resources_never_run_twice_and_all_resources_recover_in_time(bool hasClones)
    {
        var seeds = hasClones ? PlacementSeedCount : KeeperFaultSeedCount;
        var random = new SeededRandom(87);
        var campaign = new SimulationCampaign(new SimulationRunOptions(KeeperFaults: true, Placement: hasClones));

        campaign.Run(Enumerable.Range(0, seeds).Select(_ => random.NextUInt64() >> 16).ToList(), 2, null, output.WriteLine);

        output.WriteLine(campaign.FormatReport());
        Assert.True(
            campaign.FailedRuns.Count == 0, string.Join('\n', campaign.FailedRuns.Select(run => $"{run.Seed}: {run.Violations[0]}")));
    }

    [Fact]
    public void Hosts_are_fenced_when_recovery_requires_it_and_are_powered_back_on()
    {
        var random = new SeededRandom(88);
        var campaign = new SimulationCampaign(new SimulationRunOptions(Fencing: true));

        campaign.Run(Enumerable.Range(0, KeeperFaultSeedCount).Select(_ => random.NextUInt64() >> 16).ToList(), 2, null, output.WriteLine);

        output.WriteLine(campaign.FormatReport());
        Assert.True(
            campaign.FailedRuns.Count == 0, string.Join('\n', campaign.FailedRuns.Select(run => $"{run.Seed}: {run.Violations[0]}")));
    }

    [Theory]
    [MemberData(nameof(FixedSeeds))]
    public void Same_seed_produces_the_same_trace(ulong seed)
    {
        var first = Simulator.Run(seed);
        var second = Simulator.Run(seed);

        Assert.Equal(first.TraceHash, second.TraceHash);
        Assert.Equal(first.Events, second.Events);
        Assert.NotEqual(first.TraceHash, Simulator.Run(seed + 1000).TraceHash);
    }
}
