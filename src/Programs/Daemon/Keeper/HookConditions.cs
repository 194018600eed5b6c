using Membership.Failover;
using Membership.KeeperContract;
using Membership.Links;
using Membership.ResourceTypes;

namespace Membership.Daemon.Keeper;

/// <summary>Decides whether this node is a standby or faulted, for each hook that has a command for that.</summary>
internal static class HookConditions
{
    /// <param name="probes">This node's <see cref="ProbeFailureTracker.ConfirmedProbes"/>, which it also has without a quorum.</param>
    public static IEnumerable<KeeperCommand.SetHookCondition> List(FailoverState state, NodeId self, IReadOnlyList<string> probes)
    {
        var hooks = state.Resources
            .Where(each => each.Spec.FindSettings<HookSettings>()?.NotifiesStandby() == true && each.Spec.MayRunOn(self)).ToList();
        if (hooks.Count == 0) return [];
        var byName = state.Resources.Select(static each => each.Spec).DistinctBy(static spec => spec.Name)
            .ToDictionary(static spec => spec.Name);
        var required = byName.Values.SelectMany(spec => spec.RequiredProbes.Select(probe => (Leader: FindLeader(spec), Probe: probe)))
            .ToLookup(static each => each.Leader, static each => each.Probe);
        return hooks.Select(hook =>
            new KeeperCommand.SetHookCondition(hook.Spec.Name, hook.Spec.Settings, Judge(hook, required[FindLeader(hook.Spec)])));

        // The count ends a cycle, which the remains of an earlier configuration could close.
        string FindLeader(ResourceSpec spec)
        {
            for (var steps = 0; steps < byName.Count && byName.TryGetValue(spec.With ?? "", out var next); steps++) spec = next;
            return spec.Name;
        }

        HookCondition Judge(ResourceStatus hook, IEnumerable<string> groupProbes) =>
            hook.IsHeld || hook.IsRemoved ? HookCondition.None
            : groupProbes.Any(probes.Contains) ? HookCondition.Faulted
            : state.IsPrimary && IsElsewhere(hook, self) && groupProbes.Select(ResourceProbe.FormatPass).All(probes.Contains)
                ? HookCondition.Standby
            : HookCondition.None;
    }

    /// <summary>While a hook merely waits for its first placement, this node may still be the one that gets it.</summary>
    private static bool IsElsewhere(ResourceStatus hook, NodeId self) =>
        hook.Owner != self && hook.Wanted != self
        && (hook.Owner is not null || hook.State is ResourceState.Stopped or ResourceState.Backup);
}
