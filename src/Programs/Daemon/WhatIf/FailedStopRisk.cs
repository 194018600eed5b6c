using Membership.Failover;
using Membership.Links;
using Membership.Quorum;

namespace Membership.Daemon.WhatIf;

/// <summary>A forecast assumes that every stop succeeds. This names the stops whose failure could get a node fenced.</summary>
internal static class FailedStopRisk
{
    public static IEnumerable<NodeText> Describe(FailoverState before, FailoverState after, IEnumerable<NodeId> members) =>
        from resource in before.Resources
        join later in after.Resources on resource.Spec.Name equals later.Spec.Name
        where resource is { Spec.FencesOnStopFailure: true, IsHeld: false } && later.Owner is not null && later.Owner != resource.Owner
        where before.Fencing.Any(each => each.Node == resource.Owner && each.Capabilities.Count > 0 && members.Contains(each.Node))
        group resource.Spec.Name by resource.Owner into stopping
        select (NodeText)$"If {NameListFormatter.Join([.. stopping], "or")} fails to stop, {stopping.Key} may be fenced.";
}
