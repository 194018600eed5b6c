using Membership.Configuration;
using Membership.Failover;
using Membership.Links;
using Membership.Quorum;
using Membership.Requests;

namespace Membership.Daemon.WhatIf;

/// <summary>Predicts the worst case of a pause: the loss of the node, except for what the grace protects.</summary>
/// <param name="Scenario">The scenario, in which the nodes whose pause causes a failover are lost.</param>
/// <param name="Paused">Those nodes.</param>
/// <param name="Returning">Those of them that return within the grace.</param>
internal sealed record PauseForecast(WhatIfScenario Scenario, IReadOnlySet<NodeId> Paused, IReadOnlySet<NodeId> Returning)
{
    /// <inheritdoc cref="ResourceGraces.ListProtected"/>
    public Dictionary<string, (TimeSpan Grace, TimeSpan Delay)> OwnGraces { get; private init; } = [];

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
                notes.Add($"The pause outlasts the grace, so {name} is treated as failed. What cannot fail over waits for it.");
            }
            else if (!QuorumRule.IsQuorate(quorum.WithoutMembers(new SortedSet<NodeId>(lost) { node })))
                notes.Add($"No node has quorum while {name} is paused. Resources are suspended, and resume when it continues.");
            else if (configuration.MayFenceForLocks)
            {
                lost.Add(node);
                notes.Add($"A lock manager may have {name} fenced at once, without the grace, so {name} is treated as failed.");
            }
            else
            {
                lost.Add(node);
                returning.Add(node);
                notes.Add($"{name} returns within the grace ({Units.Format(grace)}). It is not fenced, and keeps its exclusive resources, "
                    + "primaries and copies. What cannot fail over continues when it does.");
            }
        }

        return new PauseForecast(scenario with { Lost = lost, Notes = notes }, lost.Except(scenario.Lost).ToHashSet(), returning)
        {
            OwnGraces = grace > TimeSpan.Zero ? new ResourceGraces(configuration.Resources).ListProtected() : [],
        };
    }

    /// <summary>Returns the names of the resources whose failover waits for the grace.</summary>
    public static HashSet<string> FindAwaitingGrace(FailoverState state)
    {
        var groups = new ColocationGroups(state.Resources);
        HashSet<string> heads =
            [.. from each in state.Resources where each.Spec.FailsOverAfterGrace select groups.FindHead(each).Spec.Name];
        return [.. from each in state.Resources where heads.Contains(groups.FindHead(each).Spec.Name) select each.Spec.Name];
    }

    /// <summary>Names the resources that a pause within the grace would kill, or returns null.</summary>
    public string? DescribeKills(FailoverState state, ClusterConfiguration configuration)
    {
        var timing = configuration.Timing;
        var nodes = Scenario.Pauses.Where(pause => pause.Duration >= timing.LinkDownTimeout && pause.Duration < timing.Grace)
            .Select(static pause => pause.Node).ToList();
        var suspendsAll = nodes.Exists(node => !Scenario.Lost.Contains(node));   // no node has quorum meanwhile
        return ShortOutageNote.Create(configuration, name => state.Resources.Any(each =>
            each is { Owner: { } owner, IsHeld: false, PinnedBy: null } && each.Spec.Name == name
            && (suspendsAll || nodes.Contains(owner))));
    }

    /// <summary>Returns the predicted state, in which the paused nodes still have what waits for them.</summary>
    public FailoverState RestoreKeptResources(FailoverState before, FailoverState after)
    {
        var awaitingGrace = FindAwaitingGrace(before);
        var kept = before.Resources
            .Where(each => each.Owner is { } owner && Paused.Contains(owner)
                && (after.Resources.Any(then => then.Spec.Name == each.Spec.Name && then is { Owner: null, IsStopped: false })
                    || (OwnGraces.TryGetValue(each.Spec.Name, out var own)
                        && Scenario.Pauses.All(pause => pause.Node != owner || pause.Duration < own.Grace))
                    || (Returning.Contains(owner) && awaitingGrace.Contains(each.Spec.Name))))
            .ToDictionary(static each => each.Spec.Name);
        return after with { Resources = [.. after.Resources.Select(each => kept.GetValueOrDefault(each.Spec.Name, each))] };
    }
}
