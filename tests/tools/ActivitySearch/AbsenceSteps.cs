using Membership.Failover.Activity;

namespace Membership.ActivitySearch;

/// <summary>Truthful evidence about other nodes: fencing, confirm-down, --without, the watchdog and the end of a restart lease.</summary>
internal static class AbsenceSteps
{
    public static void AddEnabled(World world, int node, List<Step> steps)
    {
        var host = world.Hosts[node];
        if (!host.IsActive) return;
        if (host.Evidence is { AbsenceId: > 0 }) steps.Add(new Step(StepKind.RepeatEvidence, node));
        if (NodeSets.Enumerate(host.View)[0] != node) return;
        var nodes = host.TableVersion.Table.Nodes;
        for (var other = 0; other < world.Hosts.Length; other++)
        {
            var id = NodeSets.Id(other);
            var hasReturned = host.View.Has(other) && world.Hosts[other] is { Renews: true, ExtendedBy: 0, HasAnnouncedRestart: false };
            if (nodes.IsRestarting(id) || (hasReturned && nodes.RestartLeases.ContainsKey(id)))
                steps.Add(new Step(StepKind.EndRestartLease, node, other));
            if (world.Budget.Allows(Cost.Confirmation) && CanSkipProbe(world, node, other))
                steps.Add(new Step(StepKind.SkipProbe, node, other));
            if (host.View.Has(other)) continue;
            steps.Add(new Step(StepKind.ConfirmDown, node, other));
            if (world.Scenario.HasWatchdog && nodes.IsClear && !Quorums.GetQuorateAlone(world).Has(other) && !host.SuspectsOther)
                steps.Add(new Step(StepKind.ExpireWatchdog, node, other));
        }
    }

    /// <summary>The other host is switched off, if it is still on, and that is confirmed. It may return at any time afterwards.</summary>
    public static void ConfirmDown(World world, int node, int other)
    {
        var host = world.Hosts[node];
        DaemonSteps.PowerOff(world, other);
        (world.Hosts[other].WriteOff, host.SuspectsOther) = (WriteOff.ConfirmedDown, host.SuspectsOther && !world.IsSound(node));
        var evidence = new RememberedEvidence(WriteOff.ConfirmedDown, other, host.TableVersion.Table.Nodes.Absences.Of(NodeSets.Id(other)));
        if (world.Scenario.RepeatsEvidence) host.Evidence = evidence;
        Submit(world, node, evidence);
    }

    public static void Submit(World world, int node, RememberedEvidence evidence) => world.Order(node, table =>
    {
        var id = NodeSets.Id(evidence.Node);
        if (evidence.Kind == WriteOff.Departed) AbsenceEvidence.OnDepartureRecalled(table, id, evidence.AbsenceId);
        else AbsenceEvidence.OnConfirmedDown(table, id, evidence.AbsenceId, isPermanent: false);
    });

    public static void SkipProbe(World world, int node, int other) => world.Order(node, table =>
    {
        foreach (var instance in table.Instances) ProbeEvidence.SkipProbe(instance, NodeSets.Id(other));
    });

    /// <summary>The host is reset only if its keeper runs something that it treats as exclusive, and has no restart lease.</summary>
    public static void ExpireWatchdog(World world, int node, int other)
    {
        var (target, id) = (world.Hosts[other], NodeSets.Id(other));
        if (world.Scenario.IsRunByKeeper && target.ExtendedBy == 0 && (target.Holdings[0].IsExclusive || target.Holdings[1].IsExclusive))
            DaemonSteps.PowerOff(world, other);
        world.Order(node, table => AbsenceEvidence.OnWatchdogExpired(table, id, table.Nodes.Absences.Of(id)));
    }

    /// <summary>The announced time has passed, so the daemon can no longer extend the lease, and an extended lease has ended.</summary>
    public static void EndRestartLease(World world, int node, int other)
    {
        var (target, id) = (world.Hosts[other], NodeSets.Id(other));
        var incarnation = world.Hosts[node].TableVersion.Table.Nodes.RestartLeases[id].Incarnation;
        if (target.ExtendedBy != 0 && target.ExtendedBy <= incarnation) KeeperSteps.EndLease(target);
        if (target.Incarnation == incarnation) target.HasAnnouncedRestart = false;
        world.Order(node, table => AbsenceEvidence.OnRestartLeaseEnded(table, id, incarnation));
    }

    private static bool CanSkipProbe(World world, int node, int other) =>
        world.Configured is { } definition && !world.IsHoldInForce && world.Hosts[other].Copies[definition.Service] == Copy.None
        && !(world.Hosts[node].View.Has(other) && !world.Hosts[other].IsFrozen)
        && world.Hosts[node].TableVersion.Find(definition.Instance)?.HasDoubt(NodeSets.Id(other), DoubtCause.NotProbed) == true;
}
