using Membership.Failover.Copies;
using Membership.Links;

namespace Membership.Failover.Lifecycle;

/// <summary>
/// Lets the copies of an OCF agent with roles take one action at a time, each between two notifications of all running copies.
/// </summary>
internal static class RoleTransitions
{
    public static void OnNotified(CopyTable table, NodeId sender, Operation.Notified notified)
    {
        if (table.Transitions.GetValueOrDefault(notified.Name) is { } transition
            && (transition.Number, transition.Phase) == (notified.Transition, notified.Phase))
            table.Transitions[notified.Name] = transition with { Awaited = [.. transition.Awaited.Where(node => node != sender)] };
    }

    /// <summary>Takes the next step of one resource that is possible now.</summary>
    /// <param name="plan">The actions that are due, whether or not they are possible yet.</param>
    /// <param name="isPossible">Whether an action of the plan could be taken now.</param>
    /// <param name="act">Takes an action.</param>
    public static void Advance(
        InstanceCatalog catalog, InstanceEntry role, List<RoleStep> plan, Predicate<RoleStep> isPossible, Action<RoleStep> act)
    {
        var table = catalog.CopyTable;
        List<InstanceEntry> copies = [.. role.Instance.RequiredClones.Where(clone => clone.Name == role.Name)
            .SelectMany(static clone => clone.Copies)
            .Select(copy => catalog[copy])];
        List<NodeId> running = [.. copies.Where(copy => CanBeNotified(catalog, copy)).Select(static copy => copy.Spec.Only[0])];
        var transition = table.Transitions.GetValueOrDefault(role.Name);
        if (transition is { Phase: TransitionPhase.Acting } && HasEnded(transition.Step, role, copies))
            transition = transition with { Phase = TransitionPhase.After, Awaited = running };
        if (transition is not null) transition = transition with { Awaited = [.. transition.Awaited.Where(running.Contains)] };

        // An action that is no longer due after its notification gives way to the next one.
        if (transition is { Phase: not TransitionPhase.Acting, Awaited: [] }
            && (transition.Phase == TransitionPhase.After || !plan.Contains(transition.Step) || !isPossible(transition.Step)))
            transition = null;
        if (transition is null && plan.FindIndex(isPossible) is >= 0 and var next)
        {
            // Each view starts above the numbers that a restart of all nodes has forgotten.
            table.LastTransition = Math.Max(table.LastTransition, catalog.Activity.Position.Era << 32) + 1;
            transition = new RoleTransition(table.LastTransition, plan[next], plan, running, role.Holder) { Awaited = running };
        }

        if (transition is { Phase: TransitionPhase.Before, Awaited: [] })
        {
            act(transition.Step);
            transition = transition with { Phase = TransitionPhase.Acting };
        }

        if (transition is null) table.Transitions.Remove(role.Name);
        else table.Transitions[role.Name] = transition;
    }

    private static bool CanBeNotified(InstanceCatalog catalog, InstanceEntry copy) =>
        copy is { IsRunning: true, Holder: { } node, AwaitsStopAfterFailure: false } && catalog.Activity.Nodes.IsAnswering(node);

    /// <summary>A stop that fails must not keep the other copies from acting. Grants and fencing keep the role exclusive.</summary>
    private static bool HasEnded(RoleStep step, InstanceEntry role, List<InstanceEntry> copies) =>
        (step.Action is RoleAction.Promote or RoleAction.Demote ? [role] : copies).TrueForAll(entry =>
            entry.Activity.FindGrant(step.Node)?.Phase
            != (step.Action is RoleAction.Start or RoleAction.Promote ? GrantPhase.Starting : GrantPhase.Stopping));
}
