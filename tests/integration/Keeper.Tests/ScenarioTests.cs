using Membership.KeeperContract;
using Membership.KeeperScenarios;
using Membership.Linux;

namespace Membership.Keeper.Tests;

/// <summary>
/// Runs the shared keeper scenarios against the real keeper. tests/tools/Simulation runs the same ones against the simulated keeper.
/// </summary>
[Trait("Depth", "daemons")]
public class ScenarioTests
{
    private const string ResourceScript = "trap 'exit 0' TERM; while :; do sleep 0.02; done";
    private const int SignalStop = 19;
    private const int SignalContinue = 18;

    public static TheoryData<string> Names => [.. KeeperScenario.All.Select(static scenario => scenario.Name)];

    [Theory]
    [MemberData(nameof(Names))]
    public async Task Real_keeper_passes_the_shared_scenario(string name)
    {
        await using var keeper = await KeeperHarness.StartAsync();
        var daemon = await keeper.ConnectDaemonAsync();
        foreach (var step in KeeperScenario.Find(name).Steps)
        {
            if (step == "next keeper")
            {
                await daemon.DisposeAsync();
                await keeper.StartKeeperAsync();
                daemon = await keeper.ConnectDaemonAsync();
            }
            else await RunStepAsync(step, keeper, daemon);
        }

        await daemon.DisposeAsync();
    }

    private static async Task RunStepAsync(string step, KeeperHarness keeper, FakeDaemonConnection daemon)
    {
        var words = step.Split(' ');
        var holdNumber = ulong.TryParse(words[^1], out var hold) ? hold : 0;
        switch (step)
        {
            case "lease ends": keeper.Lease.WriteDeadline(0); break;
            case "lease begins": keeper.GrantLease(TimeSpan.FromMinutes(1)); break;
            case "keeper freezes": _ = ProcessCalls.Kill(keeper.ProcessId, SignalStop); break;
            case "keeper wakes": _ = ProcessCalls.Kill(keeper.ProcessId, SignalContinue); break;
            case "keeper dies": await keeper.KillKeeperAsync(); break;
            case "holds nothing":
                Assert.DoesNotContain((await daemon.WaitForEventAsync<KeeperEvent.Inventory>()).Resources, IsActive);
                break;
            case "left": Assert.NotEmpty(keeper.ListResourceProcesses()); break;
            case "nothing left": await keeper.WaitForNoResourceProcessesAsync(); break;
            case var _ when words[0] == "start": await daemon.StartShellProcessAsync(words[1], holdNumber, ResourceScript); break;
            case var _ when words[0] == "stop": await daemon.StopResourceAsync(words[1], holdNumber); break;
            case var _ when words[0] == "runs": await daemon.WaitForRunningAsync(holdNumber); break;
            case var _ when words[0] == "holds":
                Assert.Equal(
                    holdNumber, Assert.Single((await daemon.WaitForEventAsync<KeeperEvent.Inventory>()).Resources, IsActive).StartNumber);
                break;
            case var _ when words[0] == "stopped": Assert.False((await daemon.WaitForStoppedAsync(holdNumber)).LeaseEnded); break;
            case var _ when words[0] == "let": Assert.True((await daemon.WaitForStoppedAsync(holdNumber)).LeaseEnded); break;
            default: throw new InvalidOperationException($"unknown scenario step: {step}");
        }
    }

    private static bool IsActive(RunStatus resource) =>
        resource.State is RunState.Starting or RunState.Running or RunState.Stopping;
}
