using Membership.Daemon.Configuration;
using Membership.Failover;
using Membership.Links;
using Membership.Quorum;
using Membership.Requests;

namespace Membership.Daemon.WhatIf;

/// <summary>Predicts the worst case of a pause: the loss of the node, except for what the grace protects.</summary>
/// <param name="Scenario">The scenario, in which the nodes whose pause causes a failover are lost.</param>
/// <param name="Returning">Those of the lost nodes that return within the grace.</param>
internal sealed record PauseForecast(WhatIfScenario Scenario, IReadOnlySet<NodeId> Returning)
{
    public static PauseForecast Create(WhatIfScenario scenario, ClusterConfiguration configuration, QuorumInput quorum)
    {
        var grace = configuration.Timing.Grace;
        SortedSet<NodeId> lost = [.. scenario.Lost], returning = [];
        List<string> notes = [.. scenario.Notes];
        foreach (var (node, duration) in scenario.Pauses.OrderByDescending(static pause => pause.Duration))
        {
            if (lost.Contains(node)) continue;
            var name = configuration.NameOf(node);
            if (duration < configuration.Timing.LinkDownTimeout)
                notes.Add($"{name} stays a member: the pause is shorter than link_down ({Units.Format(configuration.Timing.LinkDownTimeout)}).");
            else if (duration >= grace)
            {
                lost.Add(node);
                notes.Add($"The pause outlasts the grace ({Units.Format(grace)}), so {name} is treated as failed.");
            }
            else if (!QuorumRule.Decide(quorum.WithoutMembers(new SortedSet<NodeId>(lost) { node })).IsQuorate)
                notes.Add($"No node has quorum while {name} is paused. Resources are suspended, and resume when it continues.");
            else
            {
                lost.Add(node);
                returning.Add(node);
                notes.Add($"{name} returns within the grace ({Units.Format(grace)}). It is not fenced, and keeps its exclusive resources, "
                    + "primaries and copies.");
            }
        }

        return new PauseForecast(scenario with { Lost = lost, Notes = notes }, returning);
    }

    /// <summary>Returns true if the failover of a resource waits for the grace.</summary>
    public static bool AwaitsGrace(FailoverState state, ResourceStatus resource)
    {
        var groups = new ColocationGroups(state.Resources);
        var head = groups.FindHead(resource).Spec.Name;
        return state.Resources.Any(other =>
            other.Spec is { Exclusive: true } or { IsPrimaryRole: true, Capabilities.KeepsInSyncSet: true }
            && groups.FindHead(other).Spec.Name == head);
    }

    /// <summary>Returns the predicted state, in which the returning nodes still have what they keep during the grace.</summary>
    public FailoverState RestoreKeptResources(FailoverState before, FailoverState after)
    {
        var kept = before.Resources
            .Where(each => each.Owner is { } owner && Returning.Contains(owner))
            .Where(each => each.IsHeld || each.Spec.CopyOf is not null || AwaitsGrace(before, each))
            .ToDictionary(static each => each.Spec.Name);
        return after with { Resources = [.. after.Resources.Select(each => kept.GetValueOrDefault(each.Spec.Name, each))] };
    }
}
