using System.Globalization;
using Membership.Tests;
using Membership.Virtual;
using Xunit;
using Xunit.Abstractions;

namespace Membership.Simulation;

/// <summary>The simulations that are part of every test run: the regression seeds and new random seeds.</summary>
public class SimulationTests(ITestOutputHelper output)
{
    private const int FreshSeeds = 24;
    private const int ContendedSeeds = 12;
    private const int OwnersSeeds = 24;

    [Fact]
    public void Seeds_that_once_failed_pass()
    {
        foreach (var line in File.ReadLines(Path.Combine(AppContext.BaseDirectory, "regressions.txt")))
        {
            var words = line.Split('#')[0].Split(' ', StringSplitOptions.RemoveEmptyEntries);
            if (words.Length == 0) continue;
            var seed = ulong.Parse(words[0], CultureInfo.InvariantCulture);
            var nodes = words.Length > 1 && int.TryParse(words[1], CultureInfo.InvariantCulture, out var number) ? number : 5;
            var kept = Array.IndexOf(words, "keep");
            IReadOnlyList<int>? keep = kept < 0 ? null : [.. words[kept + 1].Split(',').Select(number => int.Parse(number, CultureInfo.InvariantCulture))];

            var result = Simulator.Run(seed, new Shape(nodes, words.Contains("contention"), words.Contains("owners") ? true : words.Contains("fencing") ? null : false, words.Contains("fencing")), keep);

            Assert.True(result.Verdict != Verdict.Failed, $"seed {seed}: {string.Join('\n', result.Violations)}");
        }
    }

    [Fact]
    public void Fresh_seeds_break_nothing()
    {
        // The campaign in test.sh runs thousands of seeds. This is the small share that every `dotnet test` runs.
        var origin = (ulong)FreshSeed.Draw() << 10;
        output.WriteLine($"base seed {origin}: seeds {origin} to {origin + FreshSeeds - 1}");
        var campaign = new Campaign(new Shape());

        campaign.Run(Enumerable.Range(0, FreshSeeds).Select(number => origin + (ulong)number), 2, null, output.WriteLine);

        output.WriteLine(campaign.Report());
        Assert.True(campaign.Failed.Count == 0, $"base seed {origin}: {string.Join('\n', campaign.Failed.Select(run => $"{run.Seed}: {run.Violations[0]}"))}");
    }

    [Fact]
    public void Programs_that_contend_for_many_locks_while_nodes_come_and_go_break_nothing()
    {
        var random = new SeededRandom(86);
        var campaign = new Campaign(new Shape(Contends: true));

        campaign.Run(Enumerable.Range(0, ContendedSeeds).Select(_ => random.NextUInt64() >> 16).ToList(), 2, null, output.WriteLine);

        output.WriteLine(campaign.Report());
        Assert.True(campaign.Failed.Count == 0, string.Join('\n', campaign.Failed.Select(run => $"{run.Seed}: {run.Violations[0]}")));
    }

    [Fact]
    public void What_must_never_run_twice_does_not_and_all_runs_again_in_time()
    {
        var random = new SeededRandom(87);
        var campaign = new Campaign(new Shape(Owns: true));

        campaign.Run(Enumerable.Range(0, OwnersSeeds).Select(_ => random.NextUInt64() >> 16).ToList(), 2, null, output.WriteLine);

        output.WriteLine(campaign.Report());
        Assert.True(campaign.Failed.Count == 0, string.Join('\n', campaign.Failed.Select(run => $"{run.Seed}: {run.Violations[0]}")));
    }

    [Fact]
    public void Machines_are_switched_off_where_something_waits_for_that_and_come_back()
    {
        var random = new SeededRandom(88);
        var campaign = new Campaign(new Shape(Fences: true));

        campaign.Run(Enumerable.Range(0, OwnersSeeds).Select(_ => random.NextUInt64() >> 16).ToList(), 2, null, output.WriteLine);

        output.WriteLine(campaign.Report());
        Assert.True(campaign.Failed.Count == 0, string.Join('\n', campaign.Failed.Select(run => $"{run.Seed}: {run.Violations[0]}")));
    }

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    public void One_seed_gives_one_trace(ulong seed)
    {
        var first = Simulator.Run(seed);
        var second = Simulator.Run(seed);

        Assert.Equal(first.TraceHash, second.TraceHash);
        Assert.Equal(first.Events, second.Events);
        Assert.NotEqual(first.TraceHash, Simulator.Run(seed + 1000).TraceHash);
    }
}
