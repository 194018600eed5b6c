using Membership.Failover.Activity;

namespace Membership.ActivitySearch;

/// <summary>What an operator does to the instance: hold, release, start and stop by hand, and change the configuration.</summary>
internal static class OperatorSteps
{
    public static void AddEnabled(World world, int node, List<Step> steps)
    {
        var host = world.Hosts[node];

        // The service is the one that the instance stands for in the end.
        var service = world.GetDefinition(isReloaded: true)?.Service ?? 0;
        if (host.Copies[service] == Copy.None && world.Scenario.CanProbe) steps.Add(new Step(StepKind.StartByHand, node, service));
        for (service = 0; service < 2; service++)
        {
            if (host.Copies[service] > Copy.Managed) steps.Add(new Step(StepKind.StopByHand, node, service));
        }

        if (host.View == 0 || NodeSets.Enumerate(host.View)[0] != node) return;
        if (world.Scenario.Change != ConfigurationChange.None && !host.TableVersion.IsReloaded) steps.Add(new Step(StepKind.Reload, node));
        if (world.GetDefinition(host.TableVersion.IsReloaded) is not { } definition) return;
        if (host.TableVersion.Find(definition.Instance) is not { IsHeld: true }) steps.Add(new Step(StepKind.Hold, node));
        else if (NodeSets.Enumerate(host.View).All(member => world.Hosts[member].Outbox.Length == 0))
            steps.Add(new Step(StepKind.Release, node));
    }

    public static void StartByHand(World world, int node, int service)
    {
        var host = world.Hosts[node];
        var onlyVotes = Array.Exists(world.Hosts, other => other.TableVersion.Table.Nodes.RunsNoResources(NodeSets.Id(node)));
        var isCovered = world.IsHoldInForce && host.WriteOff == WriteOff.None && !onlyVotes;
        host.Copies[service] = isCovered ? world.GetCoverage(node) : Copy.Unnoticed;
    }

    public static void SetHeld(World world, int node, bool isHeld)
    {
        world.IsHoldInForce = isHeld && world.IsSound(node);
        world.Order(node, table =>
        {
            foreach (var instance in table.Instances) ProbeEvidence.SetHeld(table, instance, isHeld);
        });
    }

    public static void Reload(World world, int node)
    {
        world.IsReloaded = true;
        world.Order(node, table => Configure(world, table, node), isReload: true);
    }

    /// <summary>Applies the configuration files to the table of a node's view.</summary>
    public static void Configure(World world, ActivityTable table, int node)
    {
        if (world.Configured is not { } definition) return;
        world.IsHoldInForce &= world.Scenario.Change != ConfigurationChange.Rename;
        table.Define(definition.Name, definition.Traits, world.IsReloaded && world.Scenario.Change == ConfigurationChange.Redefine);
        foreach (var instance in table.Instances.Where(instance => instance.Name != definition.Name)) table.MarkRemoved(instance);
        for (var other = 0; other < world.Hosts.Length && world.IsSound(node); other++)
        {
            var isProbedAlready = world.Scenario.Change == ConfigurationChange.AllowAllNodes && other == 0;
            if (world.Hosts[other].WriteOff != WriteOff.ConfirmedDown && !isProbedAlready) world.Cover(other);
        }
    }
}
