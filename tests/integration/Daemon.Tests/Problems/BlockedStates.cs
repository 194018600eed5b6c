using Membership.Failover;
using Membership.Failover.Tests;
using Membership.KeeperContract;
using Membership.ResourceTypes;

namespace Membership.Daemon.Tests.Problems;

/// <summary>A way to block the resource <c>db</c>.</summary>
/// <param name="Code">The reason code of the state.</param>
/// <param name="Advice">The code of the cluster's step, if it acts by itself, and the codes of the remedies.</param>
/// <param name="Resources">The configuration of three nodes.</param>
/// <param name="Enter">Leads from a healthy cluster into the state.</param>
internal sealed record BlockedState(string Code, string Advice, string Resources, Action<FailoverTestCluster> Enter)
{
    /// <summary>The number of nodes. Each of two is quorate alone.</summary>
    public int NodeCount { get; init; } = 3;

    /// <summary>Work outside the cluster, which the first remedy asks for.</summary>
    public Action<FailoverTestCluster>? Repair { get; init; }

    /// <summary>The operation in progress that ends the state, if the advice is to wait for one.</summary>
    public Action<FailoverTestCluster>? Finish { get; init; }
}

/// <summary>Every state in which a resource cannot start, stop or move.</summary>
internal static class BlockedStates
{
    private const string Db = "db exclusive unit=db prefer=1";
    private const string OnMount = "data exclusive device=/dev/a:/a prefer=1; db exclusive unit=db with=data";

    public static readonly Dictionary<string, BlockedState> All = new()
    {
        ["all nodes in standby"] =
            new(ReasonCodes.NoEligibleNode, "bring-online allow-another-node", "db only=1", static lab => lab.SetStandby(1)),
        ["failed everywhere"] =
            new(ReasonCodes.NoEligibleNode, "repair-resource", "db only=1 restarts=0", static lab => lab[1].FailResource("db"))
            {
                Repair = static lab => lab[1].FailingResources.Clear(),
            },
        ["no room"] = new(ReasonCodes.NoEligibleNode, "bring-back make-room", "db needs=4/4,2,2", static lab => Lose(lab, 1))
        {
            Repair = Heal,
        },
        ["its only node is absent"] =
            new(ReasonCodes.NoEligibleNode, "bring-back allow-another-node", "db only=1", static lab => Lose(lab, 1))
            {
                Repair = Heal,
            },
        ["apart"] = new(ReasonCodes.NoEligibleNode, "bring-online allow-another-node", "web only=1; db only=1,2 apart=web", static lab =>
            lab.SetStandby(2)),
        ["leader is stopped"] =
            new(ReasonCodes.LeaderNotPlaced, "start-resource", OnMount, static lab => lab.ActOnResource("data", ResourceAction.Stop)),
        ["follower failed"] =
            new(ReasonCodes.CannotFollow, "repair-resource", "ip; db with=ip alone restarts=0", static lab => lab[1].FailResource("db"))
            {
                Repair = static lab => lab[1].FailingResources.Clear(),
            },
        ["restore has finished"] = new(ReasonCodes.DiskInUse, "free-disk ignore-disk-users", OnMount, RestoreAfterFailures)
        {
            Repair = static lab => lab.Nodes.ForEach(static node => node.FreeMount("/a")),
        },
        ["shell on the disk"] = new(ReasonCodes.DiskInUse, "free-disk ignore-disk-users", OnMount, RestoreAfterFailures),
        ["leases"] = new(ReasonCodes.LeasesNotExpired, "leases", "db prefer=1", static lab => lab.FormViews([2, 3], [1])),
        ["owner is lost"] = new(ReasonCodes.LostGrant, "bring-back confirm-down", Db, static lab => Lose(lab, 1)),
        ["peer may have acted"] =
            new(ReasonCodes.MayHaveActed, "bring-back confirm-down", "db prefer=1", static lab => Lose(lab, 1)) { NodeCount = 2 },
        ["copy started by hand"] = new(ReasonCodes.Unmanaged, "stop-unmanaged stop-unmanaged", Db, StartTwoCopiesByHand)
        {
            Repair = static lab => lab[3].StopByHand("db"),
        },
        ["probe hangs"] =
            new(ReasonCodes.NotProbed, "repair-status-query skip-probe", "", static lab => AddWithHangingProbe(lab, Db)),
        ["absent node is not probed"] =
            new(ReasonCodes.NotProbed, "bring-back skip-probe confirm-down", "", static lab => Then(() => Lose(lab, 3), lab, Db)),
        ["predecessor does not stop"] = new(
            ReasonCodes.PredecessorActive, "repair-stop confirm-stopped", "old exclusive prefer=1", static lab =>
                FailStop(lab, "old", () => lab.ReloadResources(Db))),
        ["predecessor is pinned"] =
            new(ReasonCodes.PredecessorActive, "release", "old exclusive device=/dev/a:/a; web with=old", ReplaceUnderHold),
        ["disk under two names"] = new(ReasonCodes.ClaimTaken, "resolve-conflict", "", MountOneDiskTwice)
        {
            Repair = static lab => lab.ReloadResources("db exclusive device=/dev/b:/b"),
        },
        ["keeper is starting"] = new(ReasonCodes.KeeperStarting, "keeper restart-keeper", "", RestartWithoutKeeper)
        {
            Finish = static lab => lab[1].SendKeeperReport(),
        },
        ["keeper is silent"] = new(ReasonCodes.KeeperSilent, "restart-keeper", Db, static lab => lab[1].TimeOutKeeper()),
        ["leader is starting"] =
            new(ReasonCodes.AwaitsLeader, "start", "", static lab => AddWithSlowStart(lab, "ip prefer=1; db with=ip", "ip"))
            {
                Finish = static lab => lab[1].ReportResourceRecovered("ip"),
            },
        ["dependency is stopped"] =
            new(ReasonCodes.AwaitsDependency, "start-resource", "dns", static lab => Stop(lab, "dns", "dns; db after=dns")),
        ["dependency is held"] = new(ReasonCodes.AwaitsDependency, "release", "dns only=1", HoldDependencyBeforeItStarts),
        ["copy is starting"] = new(
            ReasonCodes.AwaitsCopy, "start", "", static lab => AddWithSlowStart(lab, "share copies=1; db with_copy=share", "share@n1"))
        {
            Finish = static lab => lab[1].ReportResourceRecovered("share@n1"),
        },
        ["rival does not leave"] = new(
            ReasonCodes.AwaitsSeparation, "repair-stop confirm-stopped", "web prefer=1",
            static lab => FailStop(lab, "web", () => lab.ReloadResources("db only=1; web only=2 apart=db"))),
        ["room is not freed yet"] = new(
            ReasonCodes.AwaitsCapacity, "stop", "web needs=4/4,4,4 prefer=1",
            static lab => Then(() => lab[1].ResourcesThatIgnoreStop.Add("web"), lab, "web needs=4/4,4,4 only=2; db needs=4/4,4,4 only=1"))
        {
            Finish = static lab => lab[1].FailResource("web"),
        },
        ["stop fails"] =
            new(ReasonCodes.StopFailed, "repair-stop confirm-stopped", Db, static lab => FailStop(lab, "db", () => lab.SetStandby(1))),
        ["pinned by a hold"] = new(ReasonCodes.KeptForHold, "release", "db prefer=1; web with=db", StandbyUnderHold),
        ["node of a hold is lost"] = new(ReasonCodes.NoEligibleNode, "bring-back release", "db prefer=1; web with=db", LoseNodeOfHold),
        ["stopped during a hold"] = new(ReasonCodes.HeldNotRunning, "release", Db, static lab => DuringHold(lab, lab[1].StopByHand)),
        ["sick during a hold"] = new(ReasonCodes.HeldCheckFails, "release", Db, static lab => DuringHold(lab, lab[1].FailCheck)),
        ["new settings wait for a probe"] = new(
            ReasonCodes.ChangeDeferred, "repair-status-query skip-probe", Db, static lab =>
                AddWithHangingProbe(lab, "db exclusive unit=other prefer=1")),
    };

    private static void Lose(FailoverTestCluster lab, int node)
    {
        lab.FormViews([.. Enumerable.Range(1, lab.Nodes.Count).Where(id => id != node)]);
        lab.RunForSeconds(30);
    }

    private static void RestoreAfterFailures(FailoverTestCluster lab)
    {
        foreach (var node in lab.Nodes) node.FailingResources.Add("db");
        lab[1].FailResource("db");
        lab.Settle();
        foreach (var node in lab.Nodes)
        {
            node.UseMount("/a");
            node.FailingResources.Clear();
        }

        lab.RunForSeconds(5);
    }

    private static void LoseNodeOfHold(FailoverTestCluster lab)
    {
        lab.ActOnResource("web", ResourceAction.Hold);
        Lose(lab, 1);
        lab.ConfirmDown(1);
    }

    private static void Heal(FailoverTestCluster lab) => lab.FormViews([1, 2, 3]);

    private static void Then(Action first, FailoverTestCluster lab, string resources)
    {
        first();
        lab.ReloadResources(resources);
    }

    private static void Stop(FailoverTestCluster lab, string name, string resources) =>
        Then(() => lab.ActOnResource(name, ResourceAction.Stop), lab, resources);

    private static void AddWithSlowStart(FailoverTestCluster lab, string resources, string slow) =>
        Then(() => lab[1].ResourcesThatHangOnStart.Add(slow), lab, resources);

    private static void AddWithHangingProbe(FailoverTestCluster lab, string resources)
    {
        Then(() => lab[3].ResourcesWithHangingProbe.Add("db"), lab, resources);
        lab.RunForSeconds(3);
    }

    private static void FailStop(FailoverTestCluster lab, string name, Action demand)
    {
        lab[1].ResourcesThatIgnoreStop.Add(name);
        demand();
        lab.RunForSeconds(1);
        lab[1].ReportTrouble(name, Trouble.Stuck, "it is busy");
    }

    private static void DuringHold(FailoverTestCluster lab, Action<string> action)
    {
        lab.ActOnResource("db", ResourceAction.Hold);
        action("db");
    }

    private static void StartTwoCopiesByHand(FailoverTestCluster lab)
    {
        DuringHold(lab, lab[1].StopByHand);
        lab[2].StartByHand("db");
        lab[3].StartByHand("db");
        lab.ActOnResource("db", ResourceAction.Release);
        lab.RunForSeconds(12);
    }

    private static void ReplaceUnderHold(FailoverTestCluster lab) =>
        Then(() => lab.ActOnResource("web", ResourceAction.Hold), lab, "db exclusive device=/dev/a:/b; web with=db");

    private static void StandbyUnderHold(FailoverTestCluster lab)
    {
        lab.ActOnResource("web", ResourceAction.Hold);
        lab.SetStandby(1);
    }

    private static void HoldDependencyBeforeItStarts(FailoverTestCluster lab)
    {
        foreach (var action in new[] { ResourceAction.Stop, ResourceAction.Hold, ResourceAction.Start }) lab.ActOnResource("dns", action);
        lab.ReloadResources("dns only=1; db after=dns");
    }

    private static void RestartWithoutKeeper(FailoverTestCluster lab)
    {
        lab[1].Start(hasKeeper: false);
        Heal(lab);
        Then(() => lab.RunForSeconds(2), lab, "db");
    }

    private static void MountOneDiskTwice(FailoverTestCluster lab)
    {
        var disk = MountSettings.ClaimFileSystem("0f3a");
        foreach (var node in lab.Nodes) (node.ResolvedClaims["data"], node.ResolvedClaims["db"]) = (disk, disk);
        lab.ReloadResources("data exclusive device=/dev/a:/a");
        lab.RunForSeconds(1);
        lab.ReloadResources("data exclusive device=/dev/a:/a; db exclusive device=/dev/b:/b");
        lab.RunForSeconds(1);
    }
}
