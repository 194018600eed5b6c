using System.Diagnostics;
using Grpc.Core;
using Membership.Failover;
using Membership.Grpc.Errors;
using Membership.Links;
using Membership.Quorum;

namespace Membership.Requests;

/// <summary>Refuses the operator commands that would lose writes of a resource with roles, or leave it without a primary.</summary>
/// <param name="getNodeName">Returns the name of a node.</param>
public sealed class CopyCommandChecks(Func<NodeId, string> getNodeName)
{
    /// <exception cref="RpcException">The resource has no roles.</exception>
    public static CopySet RequireRoles(ResourceStatus resource) =>
        resource is { Spec.IsPrimaryRole: true, CopySet: { } set }
            ? set
            : throw Refuse(
                "RESOURCE_HAS_NO_ROLES", resource.Spec.Name,
                resource.CopySet is { } other
                    ? $"{resource.Spec.Name} is one copy. Name the resource and the node, as in `{other.Spec.Name} NODE`."
                    : $"{resource.Spec.Name} has no replicated data. Use `mbr resource move` to choose its node.");

    /// <exception cref="RpcException">The promotion is not allowed.</exception>
    public void CheckPromotion(ResourceStatus role, NodeId node, bool mayLoseWrites)
    {
        var (set, name) = (RequireManaged(role), role.Spec.Name);
        if (set.Replication.Async.Contains(node) && !mayLoseWrites)
            throw Refuse("PROMOTION_REFUSED", name, $"the copy on {getNodeName(node)} is listed under async. Promote another copy.");
        if (BranchRule.CheckPromotion(set, node, mayLoseWrites) is { } refusal)
            throw Refuse("PROMOTION_REFUSED", name, $"{name} cannot be promoted on {getNodeName(node)}: {Describe(set, node, refusal)}.");
    }

    /// <exception cref="RpcException">The statement that these nodes have stayed down does not allow the promotion.</exception>
    public void CheckStatement(ResourceStatus role, NodeId node, IReadOnlyList<NodeId> stayedDown)
    {
        var (set, name) = (RequireManaged(role), role.Spec.Name);
        if (BranchRule.CheckStatement(set, node, stayedDown) is { } refusal)
            throw Refuse("PROMOTION_REFUSED", name, $"{name} cannot be promoted on {getNodeName(node)}: {Describe(set, node, refusal)}.");
    }

    /// <exception cref="RpcException">The copy must not be overwritten now.</exception>
    public void CheckRebuild(CopySet set, NodeId node)
    {
        if (BranchRule.CheckRebuild(set, node) is { } refusal)
            throw Refuse(
                "REBUILD_REFUSED", set.Spec.Name,
                $"{set.Spec.Name} cannot be rebuilt on {getNodeName(node)}: {Describe(set, node, refusal)}.");
    }

    /// <exception cref="RpcException">The copy on the target cannot be promoted now.</exception>
    public static void CheckMove(ResourceStatus head, NodeId target, Func<NodeText, string> format)
    {
        if (head is not { Spec.IsPrimaryRole: true, CopySet: { } set } || set.FindCopy(target) is null
            || (set.OpenPrimary is null ? set.FindObstacle(target) : set.FindSwitchoverObstacle(target)) is null)
            return;
        var reason = head.Obstacles.Where(each => each.Node == target).Select(static each => each.Reason).FirstOrDefault();
        throw Refuse(
            "COPY_NOT_IN_SYNC", head.Spec.Name,
            format(
                $"{head.Spec.Name} cannot move: {reason ?? $"node {target} is absent"}. See `mbr resource show {head.Spec.Name}`."));
    }

    /// <exception cref="RpcException">The node has a primary, and no other copy could take over.</exception>
    public void CheckStandby(FailoverState state, NodeId node)
    {
        foreach (var resource in state.IsPrimary ? state.Resources : [])
        {
            if (resource is not { Spec: { IsPrimaryRole: true, Capabilities.KeepsInSyncSet: true }, CopySet: { } set }
                || resource.IsHeld || resource.IsStopped || resource.Owner != node
                || set.Copies.Any(copy =>
                    copy.Node != node && !state.Standby.Contains(copy.Node) && set.FindSwitchoverObstacle(copy.Node) is null))
                continue;
            var name = resource.Spec.Name;
            throw Refuse(
                "COPY_NOT_IN_SYNC", name,
                $"{getNodeName(node)} has the primary of {name}, and no other copy is in sync and ready; see `mbr why {name}`. "
                + $"Wait until one is, or run `mbr resource stop {name}` first.");
        }
    }

    private static CopySet RequireManaged(ResourceStatus role)
    {
        var (set, name) = (RequireRoles(role), role.Spec.Name);
        if (role.IsHeld || role.IsStopped)
            throw Refuse(
                role.IsHeld ? "RESOURCE_HELD" : "RESOURCE_STOPPED", name,
                $"{name} is {(role.IsHeld ? "on hold" : "stopped")}. "
                + $"Run `mbr resource {(role.IsHeld ? "release" : "start")} {name}` first.");
        return set;
    }

    private string Describe(CopySet set, NodeId chosen, BranchRefusal refusal)
    {
        var (name, node) = (set.Spec.Name, getNodeName(refusal.Node));
        var force = $"To use the data on {getNodeName(chosen)} all the same, and to give up what only other copies have, add --lose-writes";
        return refusal.Kind switch
        {
            BranchRefusalKind.NoCopy => $"{node} is not listed under its copies",
            BranchRefusalKind.NotReported => $"the copy on {node} is not running. See `mbr why {name}@{node}`",
            BranchRefusalKind.InProgress => $"a promotion on {node} is in progress",
            BranchRefusalKind.IsPrimary when refusal.Node == chosen => $"{node} is the primary",
            BranchRefusalKind.IsPrimary => $"{node} is the primary. Use `mbr resource move {name} {getNodeName(chosen)}`",
            BranchRefusalKind.HasHistory when set.Primary is not null => "it is the primary already",
            BranchRefusalKind.HasHistory when BranchRule.CheckStatement(set, chosen, set.Unheard) is null =>
                $"an absent node may have acknowledged writes alone. If none has run {name} since it was last with {getNodeName(chosen)}, "
                + $"add {string.Join(' ', set.Unheard.Select(each => $"--stayed-down {getNodeName(each)}"))}. {force}",
            BranchRefusalKind.HasHistory =>
                $"it has been promoted before, so another copy may have acknowledged writes that this one lacks ({ListPositions(set)}). {force}",
            BranchRefusalKind.MayBeAhead =>
                $"{node} has data that is not provably behind ({ListPositions(set)}). If that data is not needed, remove it. {force}",
            BranchRefusalKind.NotUsable => $"its data is not usable: {set.FindCopy(refusal.Node)?.Report?.Detail}",
            BranchRefusalKind.NoPrimary => $"there is no primary to copy from. See `mbr why {name}`",
            BranchRefusalKind.IsInSync => "the copy is in sync",
            BranchRefusalKind.IsNeeded =>
                $"min_in_sync is {set.Replication.MinInSync}, so writes would wait until the copy is complete. Lower min_in_sync first",
            BranchRefusalKind.AgentDecides => "its OCF agent chooses the primary and copies the data. Use `mbr resource move`",
            BranchRefusalKind.NothingToState => $"it waits for no absent node's record, so omit --stayed-down. See `mbr why {name}`",
            BranchRefusalKind.NotStated => $"{node} may have run it too. If it has not, add --stayed-down {node}",
            BranchRefusalKind.IsForgetful => $"{node} has lost its state directory, so it cannot confirm the statement. {force}",
            BranchRefusalKind.NotInSync => $"the copy was not in sync, or is behind the recorded position. {force}",
            _ => throw new UnreachableException($"refusal {refusal.Kind}"),
        };
    }

    private string ListPositions(CopySet set) => string.Join(
        "; ",
        set.Copies.Select(copy =>
            $"{getNodeName(copy.Node)}: "
            + (copy.Report is not { } report ? "not running"
                : CopyStatusMapper.FormatPosition(report) is { Length: > 0 } position ? position
                : report.Detail is { Length: > 0 } detail ? detail
                : "has data")));

    private static RpcException Refuse(string errorCode, string resource, string message) =>
        RichError.Of(StatusCode.FailedPrecondition, errorCode, message, ("resource", resource)).ToException();
}
