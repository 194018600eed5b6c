using Membership.Quorum;
using Membership.Virtual;
using static Membership.Exploration.Cluster.Services.ServiceScenario;

namespace Membership.Exploration.Cluster.Services;

/// <summary>
/// Suites in which a daemon does not run the protocol version of another. This release plays both, with its real resources and fencing:
/// the older one runs <see cref="ProtocolVersions.Oldest"/>, and the newer one only <see cref="ProtocolVersions.Newest"/>.
/// </summary>
internal static class OlderDaemonSuites
{
    private const long RestartLease = 6 * Second;

    /// <summary>Longer than the restart lease, the start wait and both turns of a pair's fencing together.</summary>
    private const long MixedPeriod = 30 * Second;

    public static IEnumerable<ClusterSuite> All =>
    [
        new ServiceSetup(QuorumSetups.All).CreateSuite(
            "older-daemon-refused", "I77: a node that skips a release gets no quorum, and nothing is fenced or started twice",
            static scenario => UpgradeOne(scenario, othersSupport: ProtocolVersions.Oldest)),
        new ServiceSetup(QuorumSetups.All).CreateSuite(
            "older-daemon-unswitched", "I77: a node upgraded before the version switch gets no quorum, and nothing is fenced",
            static scenario => UpgradeOne(scenario, othersSupport: ProtocolVersions.Newest)),
        new ServiceSetup(QuorumSetups.All).CreateSuite(
            "older-daemon-joins", "I77: an older daemon in a converted cluster gets no quorum, and is not fenced", ReinstallOne),
    ];

    private static void UpgradeOne(ServiceScenario scenario, uint othersSupport)
    {
        var (run, upgraded) = (scenario.Run, scenario.Run.ChooseHost());
        foreach (var host in run.Hosts) host.SupportedProtocolVersion = host == upgraded ? ProtocolVersions.Oldest : othersSupport;
        var owner = scenario.Boot();
        scenario.ForbidSecondCopy();
        Restart(scenario, upgraded, ProtocolVersions.Newest);

        scenario.Expect("I77: the older daemons are not refused", () => upgraded.Node?.Quorum.RefusedMembers.Count == run.Hosts.Count - 1);
        run.AdvanceTime(MixedPeriod);
        run.Assert(upgraded.Node is { Quorum.IsQuorate: false }, "I77: the upgraded node has quorum beside older daemons");
        run.Assert(run.Hosts.All(static host => host.Node is { Resources.IsPrimary: false }), "I77: a mixed view makes decisions");
        run.Assert(
            owner.Node is not { Quorum.IsQuorate: true } || owner.RunsService(Database),
            "I77: the refusal stopped the service on an older node that has quorum");
        foreach (var host in run.Hosts) scenario.AssertNeverFenced(host, "it only runs another release");

        if (run.Choose()) Restart(scenario, upgraded, ProtocolVersions.Oldest);
        else RestartAllWithNewerRelease(scenario);
    }

    private static void ReinstallOne(ServiceScenario scenario)
    {
        var run = scenario.Run;
        foreach (var host in run.Hosts) Install(host, ProtocolVersions.Newest);
        scenario.Boot();
        scenario.ForbidSecondCopy();
        var older = run.Hosts[^1];
        run.RunNow(() => older.LeaveForRestart(RestartLease));
        scenario.Expect("I60: the daemon does not leave", () => !older.IsRunning);
        Install(older, ProtocolVersions.Oldest);
        scenario.Interleave(older, () => older.Start(hasDisk: false));

        scenario.Expect("I77: the older daemon is not excluded", () => run.Hosts[0].Node?.Quorum.OutdatedMembers.Count == 1);
        run.AdvanceTime(MixedPeriod);
        scenario.AssertNeverFenced(older, "it is a member that only runs an older release");
        run.Assert(older.Node is { Quorum.IsQuorate: false }, "I77: the older daemon has quorum");

        Install(older, ProtocolVersions.Newest);
        run.RunNow(older.Crash);
    }

    private static void Restart(ServiceScenario scenario, SimulatedHost host, uint release)
    {
        scenario.Run.RunNow(() => host.LeaveForRestart(RestartLease));
        scenario.Expect("I60: the daemon does not leave", () => !host.IsRunning);
        Install(host, release);
        scenario.Interleave(host, () => host.Start(hasDisk: true));
    }

    /// <summary>Stops all daemons at once. The recovery at the end of the iteration starts them.</summary>
    private static void RestartAllWithNewerRelease(ServiceScenario scenario) => scenario.Run.RunNow(() =>
    {
        foreach (var host in scenario.Run.Hosts)
        {
            host.Crash();
            Install(host, ProtocolVersions.Newest);
        }
    });

    private static void Install(SimulatedHost host, uint release) => host.OldestProtocolVersion = host.SupportedProtocolVersion = release;
}
