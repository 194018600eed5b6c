using Membership.KeeperContract;
using Membership.KeeperScenarios;
using Membership.Linux;

namespace Membership.Keeper.Tests;

/// <summary>Runs the shared keeper scenarios against the real keeper. tests/tools/Simulation runs the same ones against the simulated keeper.</summary>
public class ScenarioTests
{
    private const string Program = "trap 'exit 0' TERM; while :; do sleep 0.02; done";
    private const int SignalStop = 19;
    private const int SignalContinue = 18;

    public static TheoryData<string> Names => [.. KeeperScenario.All.Select(static scenario => scenario.Name)];

    [Theory]
    [MemberData(nameof(Names))]
    public async Task The_keeper_plays(string name)
    {
        await using var keeper = await KeeperRun.StartAsync();
        var daemon = await keeper.GreetAsync();
        foreach (var step in KeeperScenario.Find(name).Steps)
        {
            if (step == "next keeper")
            {
                await daemon.DisposeAsync();
                await keeper.StartKeeperAsync();
                daemon = await keeper.GreetAsync();
            }
            else await PlayAsync(step, keeper, daemon);
        }

        await daemon.DisposeAsync();
    }

    private static async Task PlayAsync(string step, KeeperRun keeper, TestDaemon daemon)
    {
        var words = step.Split(' ');
        var last = ulong.TryParse(words[^1], out var hold) ? hold : 0;
        switch (step)
        {
            case "lease ends": keeper.Lease.Write(0); break;
            case "lease begins": keeper.Grant(TimeSpan.FromMinutes(1)); break;
            case "keeper freezes": _ = ProcessCalls.Kill(keeper.Id, SignalStop); break;
            case "keeper wakes": _ = ProcessCalls.Kill(keeper.Id, SignalContinue); break;
            case "keeper dies": await keeper.KillKeeperAsync(); break;
            case "holds nothing": Assert.DoesNotContain((await daemon.SeeAsync<KeeperEvent.Inventory>()).Resources, IsThere); break;
            case "left": Assert.NotEmpty(keeper.Marked()); break;
            case "nothing left": await keeper.NothingRunsAsync(); break;
            case var _ when words[0] == "start": await daemon.StartScriptAsync(words[1], last, Program); break;
            case var _ when words[0] == "stop": await daemon.StopAsync(words[1], last); break;
            case var _ when words[0] == "runs": await daemon.RunsAsync(last); break;
            case var _ when words[0] == "holds": Assert.Equal(last, Assert.Single((await daemon.SeeAsync<KeeperEvent.Inventory>()).Resources, IsThere).Hold); break;
            case var _ when words[0] == "stopped": Assert.False((await daemon.StoppedAsync(last)).LeaseEnded); break;
            case var _ when words[0] == "let": Assert.True((await daemon.StoppedAsync(last)).LeaseEnded); break;
            default: throw new InvalidOperationException($"unknown scenario step: {step}");
        }
    }

    private static bool IsThere(HeldResourceStatus resource) => resource.State is HeldState.Starting or HeldState.Running or HeldState.Stopping;
}
