using Membership.Exploration.Cluster.Suites;
using Membership.Failover;
using Membership.KeeperContract;
using Membership.Virtual;
using static Membership.Exploration.Cluster.Services.QuorumSetups;
using static Membership.Exploration.Cluster.Services.ServiceScenario;

namespace Membership.Exploration.Cluster.Services;

/// <summary>Suites in which a keeper's readiness changes, or an operator restarts the service, while the view changes.</summary>
internal static class ReadinessSuites
{
    public static IEnumerable<ClusterSuite> All =>
    [
        new ServiceSetup(Majority).CreateSuite(
            "readiness-and-views", "I62: all tables end with the keeper's latest readiness, and no report keeps the service down (I52)",
            FlapAcrossViews),
    ];

    private static void FlapAcrossViews(ServiceScenario scenario)
    {
        var (run, owner) = (scenario.Run, scenario.Boot());
        scenario.ForbidSecondCopy();
        var (standby, isReady) = (scenario.ChooseOther(owner), true);
        void Flap()
        {
            isReady = !isReady;
            standby.ReportNotReady(isReady ? [] : [new NotReadyResource(Database, NotReadyCause.UnitMissing)]);
        }

        scenario.Interleave(standby, Flap);
        if (run.Choose()) scenario.Command(ResourceAction.Restart);
        var isolated = run.Choose() ? standby : run.Hosts.First(host => host != standby && host != owner);
        scenario.Interleave(isolated, () => run.Isolate(isolated));
        for (var left = run.Choose(3); left > 0; left--)
        {
            scenario.Interleave(standby, Flap);
            run.AdvanceByChosenTime();
        }

        scenario.Interleave(isolated, run.Heal);
        if (run.Choose()) scenario.Interleave(standby, Flap);
        scenario.Expect(
            $"I62: node {standby.Id} is {(isReady ? "" : "not ")}ready, but a table says otherwise",
            () => scenario.IsSettled() && run.Hosts.All(host => Agrees(GetStatus(host), standby, isReady)));
    }

    private static bool Agrees(ResourceStatus? status, SimulatedHost standby, bool isReady) =>
        status is not null && (status.Owner == standby.Id || status.NotReady.Any(each => each.Node == standby.Id) != isReady);
}
