using Membership.Failover;
using Membership.Failover.Activity;

namespace Membership.ActivitySearch;

/// <summary>An adversarial placement, which makes every grant that the safety rule allows, and the starts that follow.</summary>
internal static class PlacementSteps
{
    public static void AddEnabled(World world, int node, List<Step> steps)
    {
        var (host, id) = (world.Hosts[node], NodeSets.Id(node));
        for (var index = 0; index < 2 && host.View != 0; index++)
        {
            if (host.TableVersion.Find(index) is not { } instance) continue;
            if (!instance.IsRemoved && instance.Traits.MayRunOn(id) && SafetyRule.Check(host.TableVersion.Table, instance, id) is null)
            {
                steps.Add(new Step(StepKind.Grant, node, index));
                if (world.Scenario.HasReservations && instance.Grants.Count == 0) steps.Add(new Step(StepKind.Reserve, node, index));
            }

            if (instance.FindGrant(id) is not { } grant) continue;
            if (world.Scenario.HasReservations && !grant.IsStopping) steps.Add(new Step(StepKind.Revoke, node, index));
            if (!grant.IsSuperseded && instance.Grants.Count > 1) steps.Add(new Step(StepKind.Prevail, node, index));
            if (grant.Phase == GrantPhase.Reserved || grant.GrantedAt is null || grant.Number == host.LastOrdered) continue;
            if (!host.IsActive || host.IsFrozen || host.HasDeparted || host.Holdings[index].Exists) continue;
            steps.Add(new Step(StepKind.Decline, node, index));
            if (grant.Phase == GrantPhase.Starting && !instance.IsRemoved && !instance.IsOutdated(grant)
                && !Quorums.AwaitsDisks(world, node, instance, grant))
                steps.Add(new Step(StepKind.Start, node, index));
        }
    }

    public static void Grant(World world, int node, int index, GrantPhase phase)
    {
        if (phase == GrantPhase.Starting) world.Violation = Invariants.CheckGrant(world, node);
        Change(world, node, index, (table, instance) => table.TryGrant(instance, NodeSets.Id(node), phase));
    }

    /// <summary>Orders an operation on an instance that the table is known to have.</summary>
    public static void Change(World world, int node, int index, Action<ActivityTable, InstanceActivity> operation) =>
        world.Order(node, table => operation(table, table.Find(Definition.Names[index])!));

    /// <summary>The keeper starts the service or adopts it. If it declines instead, the grant ends and any copy is left alone.</summary>
    public static void CarryOut(World world, int node, int index, bool isDeclined)
    {
        var host = world.Hosts[node];

        // The step is enabled only if the table has a definition, the instance and the grant.
        var (definition, instance) = (world.GetDefinition(host.TableVersion.IsReloaded)!, host.TableVersion.Find(index)!);
        var grant = instance.FindGrant(NodeSets.Id(node))!.Value;
        var holding = new Holding(grant.Number, definition.Service, instance.Traits.IsExclusive, HasLeaseEnded: false);
        host.LastOrdered = grant.Number;
        KeeperSteps.Submit(host, isDeclined ? ReportKind.Ended : ReportKind.Running, index, holding);
        if (isDeclined) return;
        if (holding.IsExclusive != grant.IsExclusiveInKeeper) KeeperSteps.Submit(host, ReportKind.Exclusivity, index, holding);
        world.Violation = Invariants.CheckStart(world, node, definition, grant);
        (host.Holdings[index], host.Copies[definition.Service], host.Probe) = (holding, Copy.Managed, null);
    }
}
