using Grpc.Core;
using Membership.Failover;
using Membership.Grpc.Errors;
using Membership.Links;
using Membership.Quorum;

namespace Membership.Requests;

/// <summary>Turns a request about a resource into commands for the resource table, or refuses it with the reason.</summary>
/// <param name="resources">The current state of all resources.</param>
/// <param name="format">Formats a sentence with node names.</param>
public sealed class ResourceCommandPlanner(IReadOnlyList<ResourceStatus> resources, Func<NodeText, string> format)
{
    private readonly ColocationGroups _groups = new(resources);

    /// <summary>Plans the move of a resource's whole group. Only the head of a group is placed, so the command names the head.</summary>
    /// <param name="resource">Any member of the group.</param>
    /// <param name="target">The node, or the default value to discard earlier moves.</param>
    /// <exception cref="RpcException">The rest of the group would move without the resource.</exception>
    public ResourceCommandPlan PlanMove(ResourceStatus resource, NodeId target)
    {
        RequireMovable(resource);
        var (name, head) = (resource.Spec.Name, _groups.FindHead(resource));
        CopyCommandChecks.CheckMove(head, target, format);
        if (_groups.ListPathToHead(resource).SkipLast(1).FirstOrDefault(static member => member.IsHeld)?.Spec.Name is { } held)
            throw Refuse(
                "RESOURCE_HELD", held,
                $"{name} cannot move while {(held == name ? "it" : held)} is on hold. Run `mbr resource release {held}` first.");
        if (target != head.Owner && resources.FirstOrDefault(
            each => each.IsHeld && each.Spec.CopyOf == head.Spec.Name && each.Spec.MayRunOn(target))?.Spec.Name is { } copy)
            throw Refuse(
                "RESOURCE_HELD", copy,
                $"{name} cannot move, because that would promote {copy}, which is on hold. Run `mbr resource release {copy}` first.");
        if (target != default && target != head.Owner) StopCommandChecks.RequireUnpinned(_groups.ListFollowers(head).Prepend(head));

        List<Operation.ResourceCommand> commands = [];
        foreach (var follower in _groups.ListFollowers(head))
        {
            // A stored table may have a move on a follower, where it has no effect but is still displayed.
            if (follower.MovedTo is not null) commands.Add(new(follower.Spec.Name, ResourceAction.Move, default));
        }

        commands.Add(new(head.Spec.Name, ResourceAction.Move, target));
        IEnumerable<ResourceStatus> running = head.State is ResourceState.Running ? _groups.ListRunningFollowers(head).Prepend(head) : [];
        return new ResourceCommandPlan(commands) { Companions = [.. running.Where(member => member.Spec.Name != name)] };
    }

    /// <exception cref="RpcException">The resource is a copy.</exception>
    public static void RequireMovable(ResourceStatus resource)
    {
        if (resource.Spec.CopyOf is { } clone)
            throw Refuse(
                "RESOURCE_HAS_COPIES", clone,
                $"{clone} cannot move, because each of its copies belongs to one node. Change its copies: in the configuration, "
                + $"or stop one copy, as in `mbr resource stop {resource.Spec.Name}`.");
    }

    /// <summary>Plans the restart of a running resource, or of the running copies of a clone, and of all that run with them.</summary>
    /// <param name="named">One resource, or all copies of a clone.</param>
    /// <exception cref="RpcException">The resource table would ignore the command.</exception>
    public ResourceCommandPlan PlanRestart(params IReadOnlyList<ResourceStatus> named)
    {
        var name = named.Count > 1 ? named[0].Spec.ConfiguredName : named[0].Spec.Name;
        var running = named.Where(static each => each is { State: ResourceState.Running, IsHeld: false, IsStopped: false }).ToList();
        RequireRestartable(running.FirstOrDefault() ?? named[0]);
        List<ResourceStatus> followers = [.. running.SelectMany(_groups.ListRestartingFollowers).Except(running)];
        return new ResourceCommandPlan([new(name, ResourceAction.Restart, default)])
        {
            Companions = followers,
            Restarted = [.. running, .. followers],
        };
    }

    /// <summary>Plans the stop of a copy that the cluster did not start.</summary>
    /// <exception cref="RpcException">There is none on the node, or it cannot be stopped alone.</exception>
    public ResourceCommandPlan PlanUnmanagedStop(IReadOnlyList<ResourceStatus> named, NodeId node)
    {
        var name = named[0].Spec.ConfiguredName;
        if (named.FirstOrDefault(IsUnmanaged) is not { } resource)
            throw Refuse("NO_UNMANAGED_COPY", name, format($"no unmanaged copy of {name} is known on node {node}. See `mbr why {name}`."));
        if (resource.Spec.Replication is not null)
            throw Refuse(
                "STOP_BY_HAND", name, format($"{name} has to be stopped by hand on node {node}, because it may be acting as a primary."));
        if (resources.FirstOrDefault(each => each.Owner == node && each != resource
            && (each.IsRemoved || each.Claims.Intersect(resource.Claims).Any())) is { Spec.Name: var same })
            throw Refuse("RESOURCE_IN_USE", name, format($"what the probe finds on node {node} may be {same}. See `mbr why {same}`."));

        var users = _groups.ListFollowers(resource)
            .Concat(resources.Where(each => each.Spec.After.Contains(name) || each.Spec.WithCopy.Contains(name)));
        return users.LastOrDefault(each => each.Owner == node || IsUnmanaged(each)) is { Spec.Name: var user }
            ? throw Refuse(
                "RESOURCE_IN_USE", name, format($"{user} depends on {name}, and is running on node {node}. Stop it there first."))
            : new ResourceCommandPlan([new(resource.Spec.Name, ResourceAction.StopUnmanaged, node)]);

        bool IsUnmanaged(ResourceStatus each) => UnmanagedCopies.FindNodes(each).Contains(node);
    }

    private void RequireRestartable(ResourceStatus resource)
    {
        var name = resource.Spec.Name;
        if (resource.IsHeld)
            throw Refuse(
                "RESOURCE_HELD", name,
                $"{name} is on hold, so the cluster does not restart it. Restart it by hand, or run `mbr resource release {name}` first.");
        if (resource.IsStopped)
            throw Refuse("RESOURCE_STOPPED", name, $"{name} was stopped by an operator. Start it with `mbr resource start {name}`.");
        if (resource.State is not ResourceState.Running)
        {
            var advice = resource.State is ResourceState.Failed
                ? $"Run `mbr resource clear {name}` to retry it now"
                : $"See `mbr why {name}`";
            throw Refuse(
                "RESOURCE_NOT_RUNNING", name,
                $"{name} cannot be restarted, because its state is {resource.State.ToString().ToLowerInvariant()}: "
                + $"{format(resource.Reason)}. {advice}.");
        }

        if (resource.Code == ReasonCodes.DaemonRestarting)
            throw Refuse(
                "RESOURCE_NOT_RUNNING", name,
                format($"{name} cannot be restarted while the daemon of node {resource.Owner} restarts. Retry when it is back."));
    }

    private static RpcException Refuse(string errorCode, string resource, string message) =>
        RichError.Of(StatusCode.FailedPrecondition, errorCode, message, ("resource", resource)).ToException();
}
