using System.Diagnostics;
using Membership.Namespaces;
using Membership.Tests;
using Xunit;
using Xunit.Abstractions;

namespace Membership.EndToEnd.Generative;

/// <summary>Runs real services on three nodes through the faults and operations that a seed draws. See README.md.</summary>
[Trait("Depth", "system")]
public sealed class GenerativeTests(ITestOutputHelper output)
{
    /// <summary>The share of faults that strike during a standby, a hold or another of <see cref="Operations.States"/>.</summary>
    private const double StateProbability = 0.4;

    private static readonly Step[] Deck =
    [
        .. Faults.All.Select(static fault => fault with { PlayAsync = round => PlayFaultAsync(round, fault.PlayAsync) }),
        .. Operations.Commands,
        .. HostMaintenance.All,
    ];

    private static readonly Step[] AllSteps = [.. Deck, .. LastingFaults.All];

    private readonly int _seed = TestSeedSource.Next();
    private readonly List<string> _steps = [];

    [LabFact]
    public async Task Services_have_one_owner_keep_their_writes_and_recover_without_needless_harm()
    {
        var named = ReadNamedSteps();
        var network = _seed % 2 == 0 ? NetworkService.NetworkManager : NetworkService.Networkd;
        Log($"seed {_seed} uses {network}");
        using var lab = new DebianLab(output.WriteLine, hosts: 3, network);
        ServiceCluster.SetUp(lab);
        await using var observer = new Observer(lab);
        await observer.WaitForRecoveryAsync();
        var duration = TimeSpan.FromMinutes(TestVariables.ReadNumber("MEMBERSHIP_FAULT_MINUTES") ?? 14);
        var began = Stopwatch.GetTimestamp();
        List<Round> rounds = [];
        foreach (var (number, random, drawn) in DrawRounds(named).Skip((TestVariables.ReadNumber("MEMBERSHIP_FIRST_ROUND") ?? 1) - 1))
        {
            var isTimeUp = named.Count == 0 && Stopwatch.GetElapsedTime(began) > duration;
            var step = isTimeUp ? LastingFaults.All[random.Next(LastingFaults.All.Count)] : drawn;
            var isLasting = LastingFaults.All.Contains(step);
            rounds.Add(new Round(lab, observer.Census, random, text => Log($"round {number} ({step.Name}): {text}")));
            try
            {
                var violations = await (isLasting ? PlayLastAsync(step, rounds, observer) : PlayAsync(step, rounds, observer));
                Assert.True(violations.Count == 0, string.Join('\n', violations.Distinct().Take(20)));
            }
            catch (Exception failure)
            {
                throw new InvalidOperationException(
                    $"seed {_seed} failed in round {number}: {failure.Message}\nThe steps were:\n{string.Join('\n', _steps)}", failure);
            }

            if (isLasting) break;
        }

        Log($"seed {_seed} passed {rounds.Count} rounds: {observer.Summary}");
    }

    /// <summary>Plays the latest round, and returns the violations after the recovery.</summary>
    private static async Task<List<string>> PlayAsync(Step step, List<Round> rounds, Observer observer)
    {
        await step.PlayAsync(rounds[^1]);
        await observer.WaitForRecoveryAsync();
        return await observer.JudgeAsync(rounds, rounds[^1].Lab.Names, Service.Resources);
    }

    /// <summary>Plays a fault that stays, and returns the violations once the survivors serve all that they can.</summary>
    private static async Task<List<string>> PlayLastAsync(Step step, List<Round> rounds, Observer observer)
    {
        var round = rounds[^1];
        var oracle = new ServingOracle(round.Lab);
        await step.PlayAsync(round);
        var (survivors, required) = oracle.Judge();
        Assert.Equal(round.Lab.Names.Where(host => host != round.Node), survivors);
        round.Log($"{string.Join(" and ", survivors)} must serve {required}");
        round.Log($"they serve after {(await observer.WaitForServicesAsync(required, survivors[0])).TotalSeconds:0} s");
        return await observer.JudgeAsync(rounds, survivors, required);
    }

    private static List<Step> ReadNamedSteps() =>
    [
        .. from name in (Environment.GetEnvironmentVariable("MEMBERSHIP_STEPS") ?? "").Split(',', StringSplitOptions.RemoveEmptyEntries)
           select Array.Find(AllSteps, step => step.Name == name) ?? throw new InvalidOperationException(
               $"there is no step \"{name}\". The steps are: {string.Join(',', AllSteps.Select(static step => step.Name))}"),
    ];

    private IEnumerable<(int Number, Random Random, Step Step)> DrawRounds(List<Step> named)
    {
        var random = new Random(_seed);
        foreach (var (index, step) in (named.Count > 0 ? named : Deal(random)).Index())
            yield return (index + 1, new Random(random.Next()), step);
    }

    /// <summary>
    /// Deals all steps in a shuffled order, again and again, so that a short run repeats little. Host maintenance comes early in each
    /// deal, so that a run of the default length has all of it.
    /// </summary>
    private static IEnumerable<Step> Deal(Random random)
    {
        while (true)
        {
            foreach (var step in Deck.OrderBy(step => random.NextDouble() / (HostMaintenance.All.Contains(step) ? 3 : 1)))
                yield return step;
        }
    }

    private static async Task PlayFaultAsync(Round round, Func<Round, Task> fault)
    {
        var undo = round.Random.NextDouble() < StateProbability ? await round.Choose([.. Operations.States])(round) : null;
        await fault(round);
        if (undo is null) return;
        await round.Lab.WaitUntilAsync(round.Console, "mbr check quorum");
        await round.TypeAsync(undo);
    }

    /// <summary>Also appends to the file that MEMBERSHIP_PROGRESS names, because the test runner shows nothing before the end.</summary>
    private void Log(string step)
    {
        _steps.Add($"{DateTime.UtcNow:HH:mm:ss.ff} {step}");
        output.WriteLine($"== {_steps[^1]}");
        if (Environment.GetEnvironmentVariable("MEMBERSHIP_PROGRESS") is { Length: > 0 } path) File.AppendAllLines(path, [_steps[^1]]);
    }
}
