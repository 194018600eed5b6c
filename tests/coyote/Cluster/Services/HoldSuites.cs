using Membership.Exploration.Cluster.Suites;
using Membership.Failover;
using Membership.Virtual;
using static Membership.Exploration.Cluster.Services.QuorumSetups;
using static Membership.Exploration.Cluster.Services.ServiceScenario;

namespace Membership.Exploration.Cluster.Services;

/// <summary>Suites in which an operator starts and stops an exclusive service by hand, during a hold or before adding it.</summary>
internal static class HoldSuites
{
    private const string Safety = "I51: the cluster never starts a second copy of a service that an operator has started by hand";
    private const string AddedService = "queue";

    public static IEnumerable<ClusterSuite> All =>
    [
        new ServiceSetup(QuorumSetups.All) { HasWatchdogs = true }.CreateSuite(
            "hold-and-release", Safety + "; no node is fenced (I60), and the status follows each step (I61)", MaintainService),
        new ServiceSetup(Majority, Pair).CreateSuite(
            "hold-and-probes", Safety + "; probes are slow or hang, and no node is fenced for that", ReleaseWithSlowProbes),
        new ServiceSetup(Majority, PairWithWitness).CreateSuite(
            "hold-and-faults", Safety + "; a node is lost during the hold, and is not fenced for that", LoseNodeOnHold),
        new ServiceSetup(Majority, PairWithWitness).CreateSuite(
            "hold-added-service", Safety + " before adding it to the configuration, even if its node is absent", AddRunningService),
        new ServiceSetup(Majority).CreateSuite(
            "hold-and-standby", "I83: a hold and a standby in any order never take the address from under the service", HoldAndVacate),
    ];

    private static void MaintainService(ServiceScenario scenario)
    {
        var (run, owner) = (scenario.Run, scenario.Boot());
        run.World.IsFaultFree = true;
        scenario.Hold();
        var runner = MoveByHand(scenario, owner);
        if (run.Choose()) scenario.ExpectTruthfulStatus();
        run.Explore(run.Choose(12));
        scenario.Command(ResourceAction.Release);
        run.Explore(20);
        if (runner is not null) ExpectAdoption(scenario, runner, Database);
    }

    private static void ReleaseWithSlowProbes(ServiceScenario scenario)
    {
        var (run, owner) = (scenario.Run, scenario.Boot());
        run.World.IsFaultFree = true;
        var (slow, delay) = (run.ChooseHost(), (1 + run.Choose(4)) * Second);
        if (run.Choose()) slow.HangProbes(8 * Second);
        else slow.DelayProbes(delay, 20 * Second);
        scenario.Hold();
        if (run.Choose())
        {
            // The probe that this release requires is still in flight during the next hold.
            scenario.Command(ResourceAction.Release);
            scenario.Expect("I60: the hold does not end", () => run.Hosts.All(static host => GetStatus(host) is { IsHeld: false }));
            scenario.Hold();
        }

        var runner = MoveByHand(scenario, owner);
        scenario.Command(ResourceAction.Release);
        run.Explore(20);
        if (runner is not null) ExpectAdoption(scenario, runner, Database);
    }

    private static void LoseNodeOnHold(ServiceScenario scenario)
    {
        var (run, owner) = (scenario.Run, scenario.Boot());
        scenario.Hold();
        var (lost, isLostFirst) = (run.ChooseHost(), run.Choose());
        if (isLostFirst) scenario.Lose(lost);
        MoveByHand(scenario, owner);
        if (!isLostFirst) scenario.Lose(lost);
        run.AdvanceByChosenTime();
        run.AdvanceTime(run.Choose(3) * Second);
        foreach (var host in run.Hosts) scenario.AssertNeverFenced(host, "the service was on hold");
        scenario.Command(ResourceAction.Release);
        run.Explore(20);
        run.AdvanceTime(4 * Second);
        scenario.ExpectTruthfulStatus();
    }

    private static void AddRunningService(ServiceScenario scenario)
    {
        var (run, owner) = (scenario.Run, scenario.Boot());
        var runner = scenario.ChooseOther(owner);
        run.RunNow(() => runner.StartServiceByHand(AddedService));
        scenario.ForbidSecondCopy(AddedService);
        run.World.IsFaultFree = true;
        if (run.Choose()) runner.DelayProbes(2 * Second, 5 * Second);
        if (run.Choose())
        {
            scenario.Interleave(runner, runner.StopCleanly);
            scenario.Expect("I60: the daemon does not stop", () => !runner.IsRunning);
        }

        IReadOnlyList<ResourceSpec> file =
            [.. owner.ResourceFile, DatabaseSpec with { Name = AddedService, Settings = """{"unit":"q"}""" }];
        foreach (var host in run.Hosts) scenario.Interleave(host, () => host.ReloadResources(file));
        run.AdvanceTime(3 * Second);
        run.RunNow(() => runner.Start(hasDisk: true));
        ExpectAdoption(scenario, runner, AddedService);
    }

    private static void HoldAndVacate(ServiceScenario scenario)
    {
        var run = scenario.Run;
        scenario.Boot();
        run.World.IsFaultFree = true;
        IReadOnlyList<ResourceSpec> file = [DatabaseSpec with { With = Address }, new ResourceSpec(Address, "ip", "{}")];
        foreach (var host in run.Hosts) run.RunNow(() => host.ReloadResources(file));
        scenario.Expect("I60: the service does not join its address", () => scenario.IsSettled() && run.Hosts.Any(RunsBoth));
        var (owner, console) = (run.Hosts.First(RunsBoth), run.ChooseHost());
        run.AfterEachStep = () => run.Assert(
            run.Hosts.All(static host => !host.RunsService(Database) || RunsBoth(host)), "I83: the address stops under the service");

        scenario.Interleave(
            console, () => console.SubmitOperatorCommand(new Operation.ResourceCommand(Database, ResourceAction.Hold, default)));
        scenario.Interleave(owner, () => owner.SubmitOperatorCommand(new Operation.Standby(owner.Id, IsOn: true)));
        run.Explore(20);
        run.AdvanceTime(2 * Second);

        scenario.AssertNeverFenced(owner, "nothing has failed");
        run.RunNow(() => owner.SubmitOperatorCommand(new Operation.Standby(owner.Id, IsOn: false)));

        static bool RunsBoth(SimulatedHost host) => host.RunsService(Database) && host.RunsService(Address);
    }

    /// <summary>Stops the held service by hand, and may start it on any node. Returns that node.</summary>
    private static SimulatedHost? MoveByHand(ServiceScenario scenario, SimulatedHost owner)
    {
        var run = scenario.Run;
        scenario.ForbidSecondCopy();
        scenario.Interleave(owner, () => owner.StopServiceByHand(Database));
        run.AdvanceByChosenTime();
        if (run.Choose(4) == 3 || owner.RunsService(Database)) return null;
        var runner = run.ChooseHost();
        scenario.Interleave(runner, () => runner.StartServiceByHand(Database));
        if (run.Choose()) run.AdvanceByChosenTime();
        return runner;
    }

    private static void ExpectAdoption(ServiceScenario scenario, SimulatedHost runner, string name) => scenario.Expect(
        $"I60: {name} is not taken over on node {runner.Id}, where it runs", () => runner.ServesResource(name) && scenario.IsSettled());
}
