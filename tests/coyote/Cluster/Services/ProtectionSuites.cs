using Membership.Exploration.Cluster.Suites;
using Membership.Failover;
using Membership.Virtual;
using static Membership.Exploration.Cluster.Services.QuorumSetups;
using static Membership.Exploration.Cluster.Services.ServiceScenario;

namespace Membership.Exploration.Cluster.Services;

/// <summary>Suites in which a service is protected by default, cannot be killed, or continues after another node took over.</summary>
internal static class ProtectionSuites
{
    private static readonly ResourceSpec Web = new("web", "systemd", "{}") { StopTimeout = TimeSpan.FromSeconds(4) };

    private static readonly SimulatedClusterOptions Quorum = Majority with { Grace = TimeSpan.FromSeconds(2) };

    public static IEnumerable<ClusterSuite> All =>
    [
        new ServiceSetup(Quorum) { OtherResources = [Web] }.CreateSuite(
            "default-protection", "I51, I121: a service that becomes exclusive during a fault never runs twice afterwards", Protect),
        new ServiceSetup(Quorum) { HasFenceDevices = false }.CreateSuite(
            "restored-guest", "I122: a copy is killed when its node learns that another has taken it over", RestoreGuest),
        new ServiceSetup(Quorum) { HasFenceDevices = false, OtherResources = [Web] }.CreateSuite(
            "external-workload", "I123: a workload that cannot be killed starts elsewhere only after its stop limit", IsolateWorkload),
    ];

    private static void Protect(ServiceScenario scenario)
    {
        var run = scenario.Run;
        scenario.Boot();
        scenario.PowersOnByHand = true;
        var protectedWeb = Web with { Exclusive = true, IsProtectedByDefault = true };
        ResourceSpec[] file = [.. run.Hosts[0].ResourceFile.Select(each => each == Web ? protectedWeb : each)];
        foreach (var host in run.Hosts) scenario.Interleave(host, () => host.ReloadResources(file));
        run.Explore(run.Choose(20));
        scenario.Lose(run.ChooseHost());
        run.AdvanceByChosenTime();
        scenario.Disturb();
        scenario.RepairAndAwaitRecovery();
        scenario.Expect(
            "I121: the service does not become exclusive",
            () => run.Hosts.All(static host => host.Node?.FindResource(Web.Name) is { Exclusive: true }));
    }

    private static void RestoreGuest(ServiceScenario scenario)
    {
        var (run, guest) = (scenario.Run, scenario.Boot());
        var other = scenario.ChooseOther(guest);
        run.AdvanceTime(Second);
        guest.SlowStopTime = 600 * Second;
        scenario.Interleave(guest, () => guest.SaveAsGuest(10 * Second));
        run.AdvanceTime(4 * Second);
        run.RunNow(() => other.SubmitOperatorCommand(new Operation.ConfirmDown(guest.Id)));
        scenario.Expect("I52: the service stays down", () => run.Hosts.Any(host => host != guest && host.ServesResource(Database)));
        if (run.Choose()) scenario.Interleave(other, () => other.SubmitOperatorCommand(new Operation.Standby(other.Id, IsOn: true)));
        scenario.Expect("I122: the superseded copy is not killed", () => !guest.RunsService(Database));
        guest.SlowStopTime = null;
    }

    private static void IsolateWorkload(ServiceScenario scenario)
    {
        var run = scenario.Run;
        run.World.ExternalWorkloads.Add(Web.Name);
        scenario.Boot();
        var owner = run.Hosts.Single(static host => host.RunsService(Web.Name));
        var other = scenario.ChooseOther(owner);
        run.AdvanceTime(Second);
        scenario.Interleave(owner, run.Choose() ? () => run.Isolate(owner) : owner.Crash);
        run.AdvanceTime(run.Choose(4) * Second);
        if (run.Choose()) scenario.Lose(other);
        if (run.Choose()) scenario.Interleave(other, () => other.Start(hasDisk: true));
        run.AdvanceTime(run.Choose(8) * Second);
    }
}
