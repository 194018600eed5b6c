using System.Diagnostics;
using Membership.Links;

namespace Membership.Failover.Local;

/// <summary>Turns an order for a local copy into the keeper's command.</summary>
internal static class CopyOrderCommands
{
    /// <param name="name">The name of the resource, without the node.</param>
    /// <param name="start">The start number of the copy.</param>
    /// <param name="number">The number of the order, which increases within one start.</param>
    public static KeeperCommand.OrderCopy Create(string name, ulong start, ulong number, CopyOrder order) => order switch
    {
        CopyOrder.Claim claim => new(name, start, number, CopyAction.Claim, Branch: claim.Branch) { IsContinuation = claim.IsContinuation },
        CopyOrder.Promote promote => new(name, start, number, CopyAction.Promote, promote.RoleStart, new(0, promote.Identity)),
        CopyOrder.WaitFor wait => new(
            name, start, number, CopyAction.WaitFor, wait.RoleStart,
            WaitSet: new([.. wait.Copies.Select(ToReference)], wait.MayAcknowledgeAlone)),
        CopyOrder.Verify verify => new(name, start, number, CopyAction.Verify, verify.RoleStart, ToReference(verify.Copy)),
        CopyOrder.Prepare prepare => new(name, start, number, CopyAction.Prepare, prepare.RoleStart),
        CopyOrder.Follow follow => new(
            name, start, number, ToAction(follow.Permission), follow.RoleStart, new(follow.Primary.Value, 0), follow.Branch)
        {
            IsAsync = follow.IsAsync,
        },
        CopyOrder.DiscardReplacedData => new(name, start, number, CopyAction.DiscardReplaced),
        CopyOrder.Notify { Transition: var transition } => new(name, start, number, CopyAction.Notify)
        {
            Notification = new Dictionary<string, string>
            {
                ["type"] = transition.Phase == TransitionPhase.Before ? "pre" : "post",
                ["operation"] = GetName(transition.Step.Action),
            },
            NotifiedNodes = [.. ListNodes(transition)],
        },
        _ => throw new UnreachableException($"order {order}"),
    };

    /// <summary>Returns the lists of nodes that Pacemaker passes to a <c>notify</c> action.</summary>
    private static IEnumerable<NotifiedNodeList> ListNodes(RoleTransition transition)
    {
        foreach (var action in Enum.GetValues<RoleAction>()) yield return CreateList(GetName(action), ListPlanned(action));
        yield return CreateList("active", transition.Active);
        yield return CreateList("inactive", ListPlanned(RoleAction.Start).Except(transition.Active));
        foreach (var name in (string[])["master", "promoted"])
            yield return CreateList(name, transition.Primary is { } primary ? [primary] : []);
        foreach (var name in (string[])["slave", "unpromoted"])
            yield return CreateList(name, transition.Active.Where(node => node != transition.Primary));

        IEnumerable<NodeId> ListPlanned(RoleAction action) =>
            transition.Plan.Where(step => step.Action == action).Select(static step => step.Node);

        static NotifiedNodeList CreateList(string name, IEnumerable<NodeId> nodes) => new(name, [.. nodes.Select(static id => id.Value)]);
    }

    private static string GetName(RoleAction action) => action.ToString().ToLowerInvariant();

    private static CopyReference ToReference(CopyId copy) => new(copy.Node.Value, copy.Identity);

    private static CopyAction ToAction(FollowPermission permission) => permission switch
    {
        FollowPermission.Resume => CopyAction.Resume,
        FollowPermission.Rewrite => CopyAction.Follow,
        FollowPermission.Rebuild => CopyAction.Rebuild,
        _ => throw new UnreachableException($"permission {permission}"),
    };
}
