using Membership.Failover;
using Membership.KeeperContract;
using Membership.KeeperScenarios;
using Membership.Virtual;
using Xunit;

namespace Membership.Simulation;

/// <summary>Checks that the simulated keeper passes the same scenarios as the real keeper in tests/integration/Keeper.Tests.</summary>
public class KeeperScenarioTests
{
    private const long Second = 1_000_000_000;

    private readonly List<KeeperEvent> _events = [];

    public static TheoryData<string> Names => [.. KeeperScenario.All.Select(static scenario => scenario.Name)];

    [Theory]
    [MemberData(nameof(Names))]
    public void Simulated_keeper_passes_the_shared_keeper_scenario(string name)
    {
        var timing = new KeeperDelays { MaxResponseTime = Second / 10, MaxStartTime = Second / 10, MaxStopTime = Second };
        var world =
            new SimulatedCluster(new SimulatedClusterOptions { NodeCount = 1, KeeperTiming = timing }, 1, new KeyedHashCipherSuite());
        world.Hosts[0].Keeper.RenewLease(60 * Second);
        world.Hosts[0].Keeper.Sent += _events.Add;
        foreach (var step in KeeperScenario.Find(name).Steps) RunStep(step, world, world.Hosts[0].Keeper);
    }

    private void RunStep(string step, SimulatedCluster world, VirtualKeeper keeper)
    {
        var words = step.Split(' ');
        var startNumber = ulong.TryParse(words[^1], out var hold) ? hold : 0;
        switch (step)
        {
            case "lease ends": keeper.EndLease(); break;
            case "lease begins": keeper.RenewLease(world.Now + (60 * Second)); break;
            case "keeper freezes": keeper.Freeze(1000 * Second); break;
            case "keeper wakes" or "next keeper": keeper.Wake(); break;
            case "keeper dies": keeper.Kill(1000 * Second, withProcesses: false); break;
            case "holds nothing": Assert.Empty(keeper.HeldResources); break;
            case "left": Assert.NotEmpty(keeper.Processes.All); break;
            case "nothing left":
                Assert.True(world.RunTo(world.Now + (5 * Second), () => !keeper.Processes.All.Any()) || !keeper.Processes.All.Any());
                break;
            case var _ when words[0] == "start":
                var spec = new ResourceSpec(words[1], "process", "{}");
                keeper.Receive(new KeeperCommand.Start(spec.Name, startNumber, spec.Type, spec.Settings, 1000), spec, static () => true);
                break;
            case var _ when words[0] == "stop":
                keeper.Receive(new KeeperCommand.Stop(words[1], startNumber), spec: null, static () => true);
                break;
            case var _ when words[0] == "runs":
                Await(world, () => keeper.HeldResources.Any(held => held.StartNumber == startNumber && held.Runs));
                break;
            case var _ when words[0] == "holds": Assert.Equal(startNumber, Assert.Single(keeper.HeldResources).StartNumber); break;
            case var _ when words[0] == "stopped": Await(world, () => FindEnd(startNumber) is { LeaseEnded: false }); break;
            case var _ when words[0] == "let": Await(world, () => FindEnd(startNumber) is { LeaseEnded: true }); break;
            default: throw new InvalidOperationException($"unknown scenario step: {step}");
        }
    }

    private KeeperEvent.Stopped? FindEnd(ulong number) =>
        _events.OfType<KeeperEvent.Stopped>().LastOrDefault(end => end.StartNumber == number);

    private static void Await(SimulatedCluster world, Func<bool> condition) =>
        Assert.True(world.RunTo(world.Now + (5 * Second), condition) || condition());
}
