using Grpc.Core;
using Membership.Failover;
using Membership.Links;
using Membership.Requests;

namespace Membership.Daemon.Resources;

/// <summary>Finds the commands that would change a resource now, and that pass the same checks as a real request.</summary>
/// <param name="named">One resource, or all copies of a clone.</param>
/// <param name="plan">Plans a command, and throws <see cref="RpcException"/> if a request would be refused.</param>
internal sealed class PossibleCommands(
    FailoverState state, IReadOnlyList<ResourceStatus> named, CopyCommandChecks copyChecks, Action<ResourceAction, NodeId> plan)
{
    /// <param name="eligible">The nodes on which the head of the resource's group could run.</param>
    public IEnumerable<(ResourceAction Action, NodeId Node)> ListActions(IEnumerable<NodeId> eligible)
    {
        if (!state.IsPrimary) return [];
        var resource = named[0];
        var head = new ColocationGroups(state.Resources).FindHead(resource);
        (bool HasEffect, ResourceAction Action, NodeId Node)[] candidates =
        [
            (named.Any(static each => each.Failures.Count > 0), ResourceAction.Clear, default),
            (resource is { IsStopped: true, IsHeld: false }, ResourceAction.Start, default),
            (true, ResourceAction.Restart, default),
            .. eligible.Where(node => head.Owner != node && !HasHeldCopy(head, node))
                .Select(node => (head is { IsHeld: false, Owner: not null }, ResourceAction.Move, node)),
            (head is { IsHeld: false, MovedTo: not null }, ResourceAction.Move, default),
            (resource is { IsStopped: false, IsHeld: false }, ResourceAction.Stop, default),
            (true, resource.IsHeld ? ResourceAction.Release : ResourceAction.Hold, default),
        ];
        return candidates.Where(each => each.HasEffect && IsAccepted(() => plan(each.Action, each.Node)))
            .Select(static each => (each.Action, each.Node));
    }

    public IEnumerable<NodeId> ListPromotable() => state.IsPrimary && named[0] is { Spec.IsPrimaryRole: true, CopySet: { } set } role
        ? set.Copies.Select(static copy => copy.Node)
            .Where(node => !HasHeldCopy(role, node) && IsAccepted(() => copyChecks.CheckPromotion(role, node, false)))
        : [];

    /// <summary>A promotion would change a copy that an operator has asked the cluster to leave alone.</summary>
    private bool HasHeldCopy(ResourceStatus role, NodeId node) =>
        state.Resources.Any(each => each.Spec.CopyOf == role.Spec.Name && each.Spec.MayRunOn(node) && each.IsHeld);

    private static bool IsAccepted(Action check)
    {
        try
        {
            check();
            return true;
        }
        catch (RpcException refused) when (refused.StatusCode == StatusCode.FailedPrecondition)
        {
            return false;
        }
    }
}
