using Grpc.Core;
using Membership.Failover;
using Membership.Grpc.Errors;
using Membership.Links;
using Membership.Quorum;

namespace Membership.Requests;

/// <summary>Refuses the operator's commands that the stop rule would not carry out, and says why.</summary>
public static class StopCommandChecks
{
    /// <exception cref="RpcException">A resource on hold depends on one of these.</exception>
    public static void RequireUnpinned(IEnumerable<ResourceStatus> resources)
    {
        if (resources.FirstOrDefault(static each => each.PinnedBy is not null) is { PinnedBy: { } held } pinned)
            throw Refuse("RESOURCE_HELD", held, $"{DescribePin(pinned)}. Run `mbr resource release {held}` first.");
    }

    /// <exception cref="RpcException">A resource on hold keeps another one on the node, or on any node for null.</exception>
    public static void RequireNoPins(FailoverState state, NodeId? node)
    {
        if (state.IsPrimary
            && state.Resources.FirstOrDefault(each => (node is null || each.Owner == node) && each.PinnedBy is not null) is { } pinned)
            throw RichError.Of(
                StatusCode.FailedPrecondition,
                "STOP_REFUSED",
                $"the daemon was not stopped: {DescribePin(pinned)}. Run `mbr resource release {pinned.PinnedBy}` first, "
                + $"or leave both running with: mbr {(node is null ? "cluster" : "node")} stop --force").ToException();
    }

    /// <summary>Returns the instance whose stop on the node an operator may confirm.</summary>
    /// <param name="named">One resource, or the copies of a clone, which follow its primary role if it has one.</param>
    /// <param name="node">The node.</param>
    /// <param name="quorum">The current quorum state.</param>
    /// <param name="nodeName">The node's name.</param>
    /// <exception cref="RpcException">There is none.</exception>
    public static ResourceStatus FindUnconfirmed(IReadOnlyList<ResourceStatus> named, NodeId node, QuorumState? quorum, string nodeName)
    {
        var name = named[0].Spec.ConfiguredName;
        if (quorum is null || !quorum.Members.Any(member => member.Node == node && member.IsPresent))
            throw Refuse(
                "NODE_ABSENT", name, $"{nodeName} is not a member. If its host is powered off, run `mbr node confirm-down {nodeName}`.");
        return named.FirstOrDefault(each => IsInDoubt(each, node)) ?? throw Refuse(
            "NOTHING_TO_CONFIRM", name, $"{name} has not failed to stop on {nodeName}, and its state there is known. See `mbr why {name}`.");
    }

    private static bool IsInDoubt(ResourceStatus resource, NodeId node) => resource.Owner == node && resource.Code != ReasonCodes.Unmanaged
        ? resource.Code == ReasonCodes.StopFailed
        : resource.Owner == node || resource.AwaitedProbes.Contains(node) || resource.UnmanagedOn.Contains(node);

    private static string DescribePin(ResourceStatus pinned) =>
        $"{pinned.Spec.Name} cannot stop, because {pinned.PinnedBy} is on hold and depends on it";

    private static RpcException Refuse(string code, string resource, string message) =>
        RichError.Of(StatusCode.FailedPrecondition, code, message, ("resource", resource)).ToException();
}
