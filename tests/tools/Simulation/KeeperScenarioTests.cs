using Membership.Failover;
using Membership.KeeperScenarios;
using Membership.Virtual;
using Xunit;

namespace Membership.Simulation;

/// <summary>Checks that the simulated keeper passes the same scenarios as the real keeper in tests/integration/Keeper.Tests.</summary>
public class KeeperScenarioTests
{
    private const long Second = 1_000_000_000;

    public static TheoryData<string> Names => [.. KeeperScenario.All.Select(static scenario => scenario.Name)];

    [Theory]
    [MemberData(nameof(Names))]
    public void The_simulated_keeper_plays(string name)
    {
        var habits = new KeeperHabits { AnswerMax = Second / 10, StartMax = Second / 10, StopMax = Second };
        var world = new World(new WorldOptions { Nodes = 1, Keepers = habits }, 1, new KeyedHashCipherSuite());
        world.Hosts[0].Keeper.Extend(60 * Second);
        foreach (var step in KeeperScenario.Find(name).Steps) Play(step, world, world.Hosts[0].Keeper);
    }

    private static void Play(string step, World world, VirtualKeeper keeper)
    {
        var words = step.Split(' ');
        var last = ulong.TryParse(words[^1], out var hold) ? hold : 0;
        switch (step)
        {
            case "lease ends": keeper.EndLease(); break;
            case "lease begins": keeper.Extend(world.Now + (60 * Second)); break;
            case "keeper freezes": keeper.Freeze(1000 * Second); break;
            case "keeper wakes" or "next keeper": keeper.Wake(); break;
            case "keeper dies": keeper.Die(1000 * Second, withPrograms: false); break;
            case "holds nothing": Assert.Empty(keeper.Holding); break;
            case "left": Assert.NotEmpty(keeper.Programs.All); break;
            case "nothing left": Assert.True(world.RunTo(world.Now + (5 * Second), () => !keeper.Programs.All.Any()) || !keeper.Programs.All.Any()); break;
            case var _ when words[0] == "start": keeper.TakeStart(new ResourceSpec(words[1], "process", "{}"), last, rules: 1); break;
            case var _ when words[0] == "stop": keeper.TakeStop(words[1], last); break;
            case var _ when words[0] == "runs": Await(world, () => keeper.Holding.Any(held => held.StartNumber == last && held.Runs)); break;
            case var _ when words[0] == "holds": Assert.Equal(last, Assert.Single(keeper.Holding).StartNumber); break;
            case var _ when words[0] == "stopped": Await(world, () => keeper.Said(last) is { LeaseEnded: false }); break;
            case var _ when words[0] == "let": Await(world, () => keeper.Said(last) is { LeaseEnded: true }); break;
            default: throw new InvalidOperationException($"unknown scenario step: {step}");
        }
    }

    private static void Await(World world, Func<bool> holds) => Assert.True(world.RunTo(world.Now + (5 * Second), holds) || holds());
}
