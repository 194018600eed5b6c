using Membership.Failover.Activity;

namespace Membership.ActivitySearch;

/// <summary>The progress check: once all nodes are back, all keepers answer and nothing runs, no doubt may be left in the way.</summary>
internal static class Recovery
{
    public static string? Check(World start)
    {
        var world = start.Clone();
        var nodes = NodeSets.Enumerate(world.Scenario.AllNodes);
        foreach (var node in nodes)
        {
            var host = world.Hosts[node];
            if (host.HasDeparted || host.HasAnnouncedRestart) DaemonSteps.Crash(world, node);
            if (host.IsFrozen) KeeperSteps.Connect(world, node);
            host.IsLagging = false;
        }

        world.Budget = default;
        world = Model.Apply(world, new Step(StepKind.FormView, 0, world.Scenario.AllNodes));
        if (world.Configured is not { } definition) return null;

        // Each of these steps removes its own cause, so the bound is reached only if the table ignores one.
        for (var left = 30; left > 0 && FindRepair(world, definition) is { } repair; left--) world = Model.Apply(world, repair);
        var version = world.Hosts[0].TableVersion;
        if (version.Find(definition.Instance) is not { } instance) return "the table has lost the instance";
        foreach (var id in NodeSets.Ids(world.Scenario.AllNodes))
        {
            if (SafetyRule.Check(version.Table, instance, id) is { } refusal)
                return $"after every repair, a grant to node {id} is refused: {refusal.Kind}, node {refusal.Node}, {refusal.Cause}";
        }

        world = Model.Apply(world, new Step(StepKind.Grant, 0, definition.Instance));
        return Model.GetEnabledSteps(world).Contains(new Step(StepKind.Start, 0, definition.Instance))
            ? null
            : "after every repair, a grant cannot be started";
    }

    private static Step? FindRepair(World world, Definition definition)
    {
        var steps = Model.GetEnabledSteps(world);
        var index = steps.FindIndex(
            static step => step.Kind
                is StepKind.Stop or StepKind.StopByHand or StepKind.Release or StepKind.Clear or StepKind.EndRestartLease);
        if (index < 0)
        {
            index = steps.FindIndex(
                step => step.Kind == StepKind.BeginProbe
                    && ProbeSteps.IsWanted(world.Hosts[0].TableVersion, step.Node, definition.Instance));
        }

        return index < 0 ? null : steps[index];
    }
}
