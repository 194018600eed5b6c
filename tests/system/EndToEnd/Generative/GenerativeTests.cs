using System.Diagnostics;
using Membership.Namespaces;
using Membership.Tests;
using Xunit;
using Xunit.Abstractions;

namespace Membership.EndToEnd.Generative;

/// <summary>Runs real services on three nodes through the faults and operations that a seed draws. See docs/internals/testing.md.</summary>
[Trait("Depth", "system")]
public sealed class GenerativeTests(ITestOutputHelper output)
{
    /// <summary>The share of faults that strike during a standby, a hold or another of <see cref="Operations.States"/>.</summary>
    private const double StateProbability = 0.4;

    private readonly int _seed = TestSeedSource.Next();
    private readonly List<string> _steps = [];

    [GenerativeFact]
    public async Task Services_have_one_owner_keep_their_writes_and_recover_without_needless_harm()
    {
        await using var machines = new ServiceHosts(output.WriteLine);
        await ServiceCluster.SetUpAsync(machines);
        await using var observer = new Observer(machines);
        await observer.WaitForRecoveryAsync();
        var duration = TimeSpan.FromMinutes(TestVariables.ReadNumber("MEMBERSHIP_FAULT_MINUTES") ?? 15);
        var began = Stopwatch.GetTimestamp();
        List<Round> rounds = [];
        foreach (var (number, random, play) in DrawRounds().Skip((TestVariables.ReadNumber("MEMBERSHIP_FIRST_ROUND") ?? 1) - 1))
        {
            if (Stopwatch.GetElapsedTime(began) > duration) break;
            rounds.Add(new Round(machines, observer.Census, random, step => Log($"round {number}: {step}")));
            try
            {
                await play(rounds[^1]);
                await observer.WaitForRecoveryAsync();
                var violations = await observer.JudgeAsync(rounds);
                Assert.True(violations.Count == 0, string.Join('\n', violations.Distinct().Take(20)));
            }
            catch (Exception failure)
            {
                throw new InvalidOperationException(
                    $"seed {_seed} failed in round {number}: {failure.Message}\nThe steps were:\n{string.Join('\n', _steps)}", failure);
            }
        }

        Log($"seed {_seed} passed {rounds.Count} rounds: {observer.Summary}");
    }

    /// <summary>Deals all faults and operations in a shuffled order, again and again, so that a short run repeats little.</summary>
    private IEnumerable<(int Number, Random Random, Func<Round, Task> Play)> DrawRounds()
    {
        Func<Round, Task>[] deck =
        [
            .. Faults.All.Select(static fault => (Func<Round, Task>)(round => PlayFaultAsync(round, fault))),
            .. Operations.Commands,
        ];
        var (random, number) = (new Random(_seed), 0);
        while (true)
        {
            random.Shuffle(deck);
            foreach (var play in deck) yield return (++number, new Random(random.Next()), play);
        }
    }

    private static async Task PlayFaultAsync(Round round, Func<Round, Task> fault)
    {
        var undo = round.Random.NextDouble() < StateProbability ? await round.Choose([.. Operations.States])(round) : null;
        await fault(round);
        if (undo is null) return;
        await round.Machines.Hosts.RunAsync(round.Console, "mbr check quorum", isRepeated: true);
        await round.TypeAsync(undo);
    }

    /// <summary>Also appends to the file that MEMBERSHIP_PROGRESS names, because the test runner shows nothing before the end.</summary>
    private void Log(string step)
    {
        _steps.Add($"{DateTime.UtcNow:HH:mm:ss.ff} {step}");
        output.WriteLine($"== {_steps[^1]}");
        if (Environment.GetEnvironmentVariable("MEMBERSHIP_PROGRESS") is { Length: > 0 } path) File.AppendAllLines(path, [_steps[^1]]);
    }

    private sealed class GenerativeFactAttribute : FactAttribute
    {
        public GenerativeFactAttribute() => Skip = PackagedHost.DescribeMissing("databases", "web") ?? LoopDevice.DescribeMissing();
    }
}
