using Membership.Failover.Activity;
using Membership.Failover.Table;
using Membership.Links;
using Membership.Quorum;

namespace Membership.Failover;

/// <summary>Judges which nodes may still do what an operator's command ends. No decision of the cluster reads the result.</summary>
/// <remarks>A node that has left cleanly, was fenced or is confirmed down is in none of the lists.</remarks>
public static class AbsentNodes
{
    /// <summary>Returns the absent nodes whose daemons may be running.</summary>
    public static IEnumerable<NodeId> ListUnaccounted(QuorumState quorum, FailoverState state) =>
        quorum.Members.Where(static member => !member.IsPresent).Select(static member => member.Node)
            .Except(state.ConfirmedDown).Except(state.LeftCleanly).Except(quorum.NodesThatAnnouncedLeave);

    /// <summary>Adds <see cref="ResourceStatus.LostOn"/> and <see cref="ResourceStatus.UnreachedOn"/> to each resource.</summary>
    internal static FailoverState AddTo(FailoverState state, TableState table, QuorumState? quorum)
    {
        var nodes = table.Nodes;
        if (nodes.AllNodes.All(nodes.IsAnswering) && state.Awaited.Count == 0 && state.IsClear) return state;

        // A daemon that restarts gets the commands when it is back.
        var quorateAlone = quorum?.NodesQuorateAlone.Where(node => IsUnaccounted(node) && !nodes.IsRestarting(node)).ToList() ?? [];
        return state with { Resources = [.. state.Resources.Select(Add)] };

        bool IsUnaccounted(NodeId node) => !nodes.IsMember(node) && !nodes.IsAccountedFor(node) && !state.LeftCleanly.Contains(node);

        ResourceStatus Add(ResourceStatus resource)
        {
            if (table.Catalog.Find(resource.Spec.Name)?.Activity is not { } activity) return resource;
            var lost = activity.GetNodesInDoubt(DoubtCause.LostGrant).Where(node => nodes.IsMember(node) || IsUnaccounted(node)).ToList();
            var needsNoProof = resource.Spec is { ServesBothPartitions: true } or { CopyOf: not null };
            var unreached = quorateAlone.Where(node => lost.Contains(node) || (needsNoProof && activity.Traits.MayRunOn(node)))
                .Union(activity.GetNodesInDoubt(DoubtCause.MayHaveActed).Where(IsUnaccounted)).Order().ToList();
            if (unreached.Count > 0 && resource.IsStopped && HaveAllStoredStop(table, resource.Spec)) unreached.Clear();
            return lost.Count + unreached.Count == 0 ? resource : resource with { LostOn = lost, UnreachedOn = unreached };
        }
    }

    /// <summary>The table keeps a command until every node has it on its disk.</summary>
    private static bool HaveAllStoredStop(TableState table, ResourceSpec spec) => !table.History.Commands.Any(
        each => each.Command is Operation.ResourceCommand { Action: ResourceAction.Stop } stop
            && (stop.Name == spec.Name || stop.Name == spec.CopyOf));
}
