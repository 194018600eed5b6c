using Membership.Failover;
using Membership.Simulation.Runs;
using Membership.Virtual;
using Membership.Virtual.Witness;

namespace Membership.Simulation.Workloads;

/// <summary>A client writes to a replicated database. No acknowledged write is lost (I63), and all copies recover (I64).</summary>
/// <remarks>The episodes are those of <see cref="CopyScenario"/>, which the schedule explorer plays too.</remarks>
internal sealed class CopyWorkload(SimulationRun run) : Workload(run)
{
    private const string Name = ReplicatedDatabase.Name;

    private SeededRandom _random = run.Settings.Stream("database");

    private CopyScenario Scenario => field ??= new(World, count => _random.Next(count), Run.Advance, static action => action())
    {
        IsDestructive = Settings.Flag("copies.destructive", 0.35),
        Witness = Run.Witness,
    };

    private IReadOnlyList<VirtualCopy> Copies => Scenario.Database.Copies;

    public override SimulatedClusterOptions Configure(SimulatedClusterOptions options)
    {
        var database = CopyScenario.AddDatabase(options, _random.Next);
        return options with
        {
            Resources = [.. database.Resources, .. options.Resources],
            KeeperTiming = options.KeeperTiming ?? database.KeeperTiming,
            Fencing = options.Fencing ?? database.Fencing,
            Grace = options.Grace ?? ChooseGrace(),
        };
    }

    public override void Prepare()
    {
        var copies = Copies;
        Faults.AimAt("primary", () => copies.FirstOrDefault(static copy => copy.IsPrimary)?.Host);
        Faults.Favour(
            "power-loss", "power-cut", "isolate", "isolate-fully", "keeper-freeze", "keeper-death", "disk-failure", "restart", "crash");

        // Only the episodes lose state, because an operator has to repair that.
        Faults.StateLossConditions.Add(static _ => false);
    }

    public override void AwaitStart() => Scenario.PromoteFirst();

    public override void PlayEpisodes()
    {
        var counts = Settings.Stream("copy episodes");
        Faults.AllowHoldDown();
        Play("race-with-record", counts.Chance(0.6) ? 1 : 0, () => { if (Scenario.IsHealthy()) Scenario.RaceWithRecord(); });
        Play("disturb-copies", counts.Chance(0.7) ? 30 : 0, Scenario.Disturb);
        Scenario.Recover();
    }

    public override void BeginFaults()
    {
        if (!Run.Has("resources")) ResourceWorkload.ScheduleConfirmations(Run);
        Schedule.Every("forecast-copies", 15, 40, share: 0.3, step => ForecastQueries.Ask(Run, step));
        Schedule.Every("copy-fault", 2, 15, share: 0.8, step =>
        {
            var copy = step.Pick("node", Copies, static each => each.Host.Id.ToString());
            switch (step.Pick("what", ["disconnect", "disconnect", "crash", "withdraw-proofs"]))
            {
                case "disconnect": copy.DisconnectedUntil = World.Now + Schedule.Limit(step.Time("for", 0.02, 4)); break;
                case "crash": copy.Crash(); break;
                default: copy.WithdrawProofs(); break;
            }
        });
        Schedule.Every("copy-command", 3, 20, share: 0.7, step =>
        {
            var node = step.Pick("node", Copies, static each => each.Host.Id.ToString()).Host.Id;
            step.Console().SubmitOperatorCommand(step.Pick("what", ["move", "restart", "promote", "rebuild"]) switch
            {
                "move" => new Operation.ResourceCommand(Name, ResourceAction.Move, node),
                "restart" => new Operation.ResourceCommand(Name, ResourceAction.Restart, default),
                "promote" => new Operation.Promote(Name, node, MayLoseWrites: false),
                _ => new Operation.Rebuild(Name, node),
            });
        });
    }

    public override void Recover()
    {
        Scenario.Recover();
        if (Scenario.IsDestructive) return;
        Play("damage-log", 1, Scenario.DamageLog);
        Scenario.Recover();
    }

    private void Play(string verb, int count, Action episode) => Schedule.Episodes(verb, count, step =>
    {
        _random = step.Random;
        episode();
    });
}
