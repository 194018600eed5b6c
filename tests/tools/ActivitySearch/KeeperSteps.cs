using Membership.Failover;
using Membership.Failover.Activity;

namespace Membership.ActivitySearch;

/// <summary>Stands in for a keeper and for its daemon's reports about it.</summary>
internal static class KeeperSteps
{
    public static void AddEnabled(World world, int node, List<Step> steps)
    {
        var host = world.Hosts[node];
        if (host.View != 0 && host.Outbox.Length > 0) steps.Add(new Step(StepKind.Deliver, node));
        if (!host.IsLagging) steps.Add(new Step(StepKind.Lag, node));
        steps.Add(new Step(host.IsFrozen ? StepKind.Thaw : StepKind.Freeze, node));
        if (host.Holdings[0].Exists || host.Holdings[1].Exists) steps.Add(new Step(StepKind.LoseRecords, node));
        for (var instance = 0; instance < 2; instance++)
        {
            if (host.Holdings[instance] is not { Exists: true } holding) continue;
            if (!holding.HasLeaseEnded && (!host.IsActive || host.IsFrozen || host.HasDeparted))
                steps.Add(new Step(StepKind.ExpireLease, node));
            if (host.IsFrozen) continue;

            // A process may fail at any time, and a stop may take for ever, even after the end of the lease.
            steps.Add(new Step(StepKind.Stop, node, instance));
            if (host.IsActive && host.TableVersion.Find(instance) is { } activity && activity.Traits.IsExclusive != holding.IsExclusive)
                steps.Add(new Step(StepKind.ConfirmExclusivity, node, instance));
        }
    }

    public static List<HeldResource> List(int node, Pair<Holding> holdings)
    {
        List<HeldResource> held = [];
        for (var instance = 0; instance < 2; instance++)
        {
            if (holdings[instance] is not { Exists: true } holding) continue;
            var resource = new HeldResource(NodeSets.Id(node), Definition.Names[instance], holding.Number, Runs: !holding.HasLeaseEnded);
            held.Add(resource with { IsExclusive = holding.IsExclusive });
        }

        return held;
    }

    public static void Submit(Host host, ReportKind kind, int instance, Holding holding)
    {
        Pair<Holding> holdings = default;
        holdings[instance] = holding;
        host.Outbox = [.. host.Outbox, new Report(kind, holdings)];
    }

    public static void Connect(World world, int node)
    {
        var host = world.Hosts[node];
        (host.IsFrozen, host.Probe) = (false, null);
        host.Outbox = [.. host.Outbox, new Report(ReportKind.Inventory, host.Holdings, ++host.Session)];
        world.Relabel(node, Copy.Unnoticed, Copy.Due);
    }

    /// <summary>The table has learned of the node's current daemon run and keeper connection.</summary>
    public static void OnStartKnown(World world, int node)
    {
        var host = world.Hosts[node];
        if (host.Session > 0 && !host.IsFrozen && !host.HasDeparted) host.ExtendedBy = 0;
        host.Renews |= host.Session > 0;
        if (world.IsSound(node) && host.WriteOff == WriteOff.None && !host.IsFrozen) world.Relabel(node, Copy.Due, world.GetCoverage(node));
    }

    public static void Freeze(Host host)
    {
        (host.IsFrozen, host.Probe) = (true, null);
        host.Outbox = [.. host.Outbox, new Report(ReportKind.KeeperMissing, default)];
    }

    /// <summary>A new keeper starts without records. What can be probed outlives the old keeper; everything else ends with it.</summary>
    public static void LoseRecords(World world, int node)
    {
        var host = world.Hosts[node];
        var (lost, wasKnown) = (host.Holdings, host.Session > 0);
        host.Holdings = default;

        // The new keeper feeds the watchdog, so where that counts as proof, the orphan is covered only once the inventory has arrived.
        var isCovered = (lost[0].IsExclusive || lost[1].IsExclusive) && !world.Scenario.HasWatchdog;
        world.Relabel(node, Copy.Managed, !world.Scenario.CanProbe ? Copy.None : isCovered ? Copy.Covered : Copy.Unnoticed);
        Connect(world, node);
        for (var instance = 0; instance < 2; instance++)
        {
            if (wasKnown && lost[instance].Exists) Submit(host, ReportKind.Ended, instance, lost[instance] with { HasLeaseEnded = true });
        }
    }

    public static void EndLease(Host host)
    {
        host.ExtendedBy = 0;
        foreach (ref var holding in host.Holdings) holding = holding with { HasLeaseEnded = holding.Exists };
    }

    public static void Stop(Host host, int instance)
    {
        Submit(host, ReportKind.Ended, instance, host.Holdings[instance]);
        host.Copies[host.Holdings[instance].Service] = Copy.None;
        host.Holdings[instance] = default;
    }

    public static void ConfirmExclusivity(Host host, int instance)
    {
        host.Holdings[instance] = host.Holdings[instance] with { IsExclusive = !host.Holdings[instance].IsExclusive };
        Submit(host, ReportKind.Exclusivity, instance, host.Holdings[instance]);
    }

    public static void Deliver(World world, int node)
    {
        var host = world.Hosts[node];
        var report = host.Outbox[0];
        host.Outbox = host.Outbox[1..];
        world.Order(node, table => Apply(table, node, report));
        if (report.Kind == ReportKind.Inventory && report.Session == host.Session) OnStartKnown(world, node);
    }

    private static void Apply(ActivityTable table, int node, Report report)
    {
        var id = NodeSets.Id(node);
        if (report.Kind == ReportKind.Inventory) KeeperEvidence.OnInventory(table, id, report.Session, List(node, report.Holdings));
        if (report.Kind == ReportKind.KeeperMissing) KeeperEvidence.OnKeeperMissing(table, id);
        for (var index = 0; index < 2; index++)
        {
            if (report.Holdings[index] is not { Exists: true } holding || table.Find(Definition.Names[index]) is not { } instance) continue;
            if (report.Kind == ReportKind.Running) KeeperEvidence.OnRunning(instance, id, holding.Number);
            if (report.Kind == ReportKind.Ended) KeeperEvidence.OnEnded(table, instance, id, holding.Number, holding.HasLeaseEnded);
            if (report.Kind == ReportKind.Exclusivity)
                KeeperEvidence.OnExclusivityConfirmed(instance, id, holding.Number, holding.IsExclusive);
        }
    }
}
