using Membership.Failover;
using Membership.Failover.Activity;
using Membership.Replication;

namespace Membership.ActivitySearch;

/// <summary>Stands in for the ring and for replication: views, the state exchange, and the expiry of earlier leases.</summary>
internal static class ViewSteps
{
    public static void AddEnabled(World world, List<Step> steps)
    {
        for (var members = 1; members <= world.Scenario.AllNodes && world.Budget.Allows(Cost.View); members++)
        {
            if (!Quorums.IsQuorate(world, members)) continue;
            steps.Add(new Step(StepKind.FormView, NodeSets.Enumerate(members)[0], members));
            if (HaveDiverged(world, members)) steps.Add(new Step(StepKind.FormView, 1, members));
        }

        for (var node = 0; node < world.Hosts.Length; node++)
        {
            var host = world.Hosts[node];
            if (!host.IsActive) continue;
            if (host.View != 1 << node && world.Budget.Allows(Cost.View)) steps.Add(new Step(StepKind.Cut, node));
            var nodes = host.TableVersion.Table.Nodes;
            if (NodeSets.Enumerate(host.View)[0] != node || nodes.IsClear) continue;
            var absent = NodeSets.Ids(Quorums.GetQuorateAlone(world) & ~host.View);
            if (absent.All(nodes.IsAccountedFor)) steps.Add(new Step(StepKind.Clear, node));
            else if (!nodes.IsParted) steps.Add(new Step(StepKind.Part, node));
        }
    }

    public static void Form(World world, int members, int preferred)
    {
        var nodes = NodeSets.Enumerate(members);
        var newest = world.Hosts[preferred];
        foreach (var node in HaveDiverged(world, members) ? [] : nodes)
        {
            if (world.Hosts[node].TableVersion.IsNewerThan(newest.TableVersion)) newest = world.Hosts[node];
        }

        var (adopted, alone) = (newest.TableVersion, Quorums.GetQuorateAlone(world));
        var continues = newest.IsActive && (newest.View & ~members) == 0 && (members & ~newest.View & alone) == 0;
        for (var node = 0; node < world.Hosts.Length; node++)
        {
            if (members.Has(node) || world.Scenario.Mode != QuorumMode.TwoNode) Break(world, node);
        }

        foreach (var node in nodes) Join(world, node, members);
        var reports = Array.ConvertAll(nodes, node => CreateReport(world, node));
        Quorums.OnViewFormed(world, members);
        var view = new ViewStart(new LogPosition(++world.LastEra, 0), reports, continues && adopted.Table.Nodes.IsClear)
        {
            ConfiguredNodes = NodeSets.Ids(world.Scenario.AllNodes),
            NodesQuorateAlone = NodeSets.Ids(alone),
            PossiblyActiveAbsentNodes = NodeSets.Ids(newest.SuspectsOther ? world.Scenario.AllNodes & ~members : 0),
        };
        var table = new DiskImage(adopted.Table, adopted.IsReloaded, isDurable: false).Read();
        var reconciliation = ViewReconciliation.Install(table, view);
        if (world.LastEra == 1 || adopted.IsReloaded != world.IsReloaded) OperatorSteps.Configure(world, table, preferred);
        reconciliation.ApplyReports();
        foreach (var node in nodes) AfterJoin(world, node, table);
        world.IsHoldInForce &= table.Instances.Any(static instance => instance.IsHeld);
        world.Publish(members, table, world.IsReloaded, earlier: null);
    }

    /// <summary>Ends the view of a node, for all its members.</summary>
    public static void Break(World world, int node)
    {
        foreach (var member in NodeSets.Enumerate(world.Hosts[node].View))
            (world.Hosts[member].View, world.Hosts[member].IsTransitional) = (0, false);
    }

    /// <summary>One member drops out. The others may apply further operations, which it never sees.</summary>
    public static void Cut(World world, int node)
    {
        var rest = world.Hosts[node].View & ~(1 << node);
        world.Hosts[node].View = 0;
        foreach (var member in NodeSets.Enumerate(rest)) (world.Hosts[member].View, world.Hosts[member].IsTransitional) = (rest, true);
    }

    /// <summary>Lets so much time pass that every ordinary lease that no daemon renews has ended, and tells the table.</summary>
    public static void AwaitLeases(World world, int node, Action<ActivityTable> operation)
    {
        foreach (var host in world.Hosts)
        {
            if (host.ExtendedBy == 0 && (!host.IsActive || !host.Renews || host.HasDeparted)) KeeperSteps.EndLease(host);
        }

        world.Order(node, operation);
    }

    /// <summary>Both nodes have been primary alone. Their eras are then unrelated, so either table may be the newer one.</summary>
    private static bool HaveDiverged(World world, int members) =>
        world.Scenario.Mode == QuorumMode.TwoNode && members == 0b11 && world.Hosts[0].HasMissedView && world.Hosts[1].HasMissedView;

    private static void Join(World world, int node, int members)
    {
        var host = world.Hosts[node];
        host.View = members;
        if (!host.IsOff) return;
        host.IsOff = false;
        if (world.Scenario.StartsAtBoot) host.Copies[world.Configured?.Service ?? 0] = Copy.Unnoticed;
        KeeperSteps.Connect(world, node);
    }

    private static void AfterJoin(World world, int node, ActivityTable table)
    {
        var host = world.Hosts[node];
        if (host.View != 1 << node && !host.HasDeparted) host.WriteOff = WriteOff.None;
        KeeperSteps.OnStartKnown(world, node);
        if (host.Evidence is not { AbsenceId: 0 } departure) return;
        var absenceId = table.Nodes.Absences.Of(NodeSets.Id(departure.Node));
        host.Evidence = host.View.Has(departure.Node) ? null : departure with { AbsenceId = absenceId };
    }

    private static ReportingMember CreateReport(World world, int node)
    {
        var (host, id) = (world.Hosts[node], NodeSets.Id(node));
        var table = host.TableVersion.Table;
        var held = host.Session > 0 ? KeeperSteps.List(node, host.Holdings) : [];
        var report = new MemberReport(host.IsFrozen ? KeeperState.None : KeeperState.Answering, IsLeaving: false, Digest: 0, held)
        {
            KeeperSession = host.Session,
            MayHave = host.IsFrozen ? TableMemories.GetGrantedTo(table, id) : [],
            Unmanaged = [.. from instance in table.Instances where instance.HasDoubt(id, DoubtCause.Unmanaged) select instance.Name],
            Memory = TableMemories.Collect(table),
            Extensions = LeaseExtensions.Collect(table, id),
        };
        return new ReportingMember(id, host.Incarnation, report);
    }
}
