using Membership.Failover;
using Membership.Failover.Activity;

namespace Membership.ActivitySearch;

/// <summary>The ways in which a daemon ends: crash, power loss, announced restart and clean departure.</summary>
internal static class DaemonSteps
{
    public static void AddEnabled(World world, int node, List<Step> steps)
    {
        var host = world.Hosts[node];

        // The end of a daemon can do harm only in a later view.
        if (!world.Budget.Allows(Cost.View)) return;
        steps.Add(new Step(StepKind.Crash, node));
        steps.Add(new Step(StepKind.PowerOff, node));
        if (host.View != 0 && host.StalledDisk is null && world.Budget.CanReadDisk) steps.Add(new Step(StepKind.StallDisk, node));
        var isLeaseStored = host.HasAnnouncedRestart && host.IsActive && Quorums.IsRestartLeaseStored(world, node);
        if (host.HasDeparted || isLeaseStored) steps.Add(new Step(StepKind.Exit, node));
        if (!host.IsActive || host.HasDeparted || host.Outbox.Length > 0) return;
        if (!host.IsFrozen && !host.HasAnnouncedRestart) steps.Add(new Step(StepKind.AnnounceRestart, node));
        if (!world.Budget.Allows(Cost.Departure)) return;
        if (!host.IsFrozen && !host.HasAnnouncedRestart) steps.Add(new Step(StepKind.AnnounceRestart, node, 1));
        if (host.HasAnnouncedRestart && (!isLeaseStored || host.TableVersion.Table.Nodes.IsRestarting(NodeSets.Id(node)))) return;
        steps.Add(new Step(StepKind.Depart, node, 0));
        if (ProbeSteps.Observe(world, node) is not null) steps.Add(new Step(StepKind.Depart, node, 1));
    }

    public static void AnnounceRestart(World world, int node, bool isIndefinite)
    {
        world.Hosts[node].HasAnnouncedRestart = true;
        world.Order(node, table => AbsenceEvidence.OnRestartAnnounced(table, NodeSets.Id(node), isIndefinite ? 0U : 1));
    }

    /// <summary>What remains is either kept under an indefinite restart lease, or has been told to stop and is slow to.</summary>
    public static void Depart(World world, int node, bool isProbed)
    {
        var host = world.Hosts[node];
        var probe = ProbeSteps.ToReport(isProbed ? ProbeSteps.Observe(world, node) : null);
        var held = host.Session > 0 ? KeeperSteps.List(node, host.Holdings) : [];
        var departure = new Operation.Departure([.. held.Select(static resource => resource.Name)], probe);
        if (host.HasAnnouncedRestart && !host.IsFrozen) host.ExtendedBy = host.Incarnation;
        else KeeperSteps.EndLease(host);
        (host.HasDeparted, host.HasAnnouncedRestart, host.Probe) = (true, false, null);
        if (host.WriteOff == WriteOff.None) host.WriteOff = WriteOff.Departed;
        world.Order(node, table => AbsenceEvidence.OnDeparture(table, NodeSets.Id(node), departure));
        foreach (var member in NodeSets.Enumerate(world.Scenario.RepeatsEvidence ? host.View & ~(1 << node) : 0))
            world.Hosts[member].Evidence = new RememberedEvidence(WriteOff.Departed, node, AbsenceId: 0);
    }

    public static void Exit(World world, int node)
    {
        var host = world.Hosts[node];
        if (host.HasAnnouncedRestart && !host.IsFrozen) host.ExtendedBy = host.Incarnation;
        Crash(world, node);
    }

    public static void Crash(World world, int node)
    {
        var host = world.Hosts[node];
        ViewSteps.Break(world, node);
        host.TableVersion = (host.Disk ?? new DiskImage(host.TableVersion.Table, host.TableVersion.IsReloaded, isDurable: true)).Restored;
        host.Incarnation++;
        (host.StalledDisk, host.Outbox, host.Probe, host.Session, host.LastOrdered) = (null, [], null, 0, 0);
        (host.HasDeparted, host.HasAnnouncedRestart, host.Renews) = (false, false, false);
        if (host.Evidence is { AbsenceId: 0 }) host.Evidence = null;
        if (!host.IsFrozen) KeeperSteps.Connect(world, node);
    }

    /// <summary>The host stays off until it joins a view.</summary>
    public static void PowerOff(World world, int node)
    {
        var host = world.Hosts[node];
        if (host.IsOff) return;
        Crash(world, node);
        (host.IsOff, host.IsFrozen, host.Holdings, host.Copies) = (true, false, default, default);
        (host.Outbox, host.Session, host.ExtendedBy, host.Evidence) = ([], 0, 0, null);
    }
}
