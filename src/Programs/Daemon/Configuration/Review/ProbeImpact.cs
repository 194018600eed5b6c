using Membership.Configuration;
using Membership.Failover;
using Membership.Links;
using Membership.ResourceTypes;

namespace Membership.Daemon.Configuration.Review;

/// <summary>Predicts which exclusive resources of a new configuration file would wait for the probe of an absent node.</summary>
internal static class ProbeImpact
{
    /// <summary>
    /// Returns a warning if the file adds an exclusive resource, redefines one or makes one exclusive while a node that may run it is
    /// absent and not confirmed down; otherwise an empty string.
    /// </summary>
    /// <param name="file">The new configuration.</param>
    /// <param name="state">The current resource state.</param>
    /// <param name="running">The nodes that are running.</param>
    public static string WarnOfAbsentNodes(ClusterConfiguration file, FailoverState state, IReadOnlyCollection<NodeId> running)
    {
        if (!state.IsPrimary) return "";
        var absent = file.Nodes.Where(node => !running.Contains(node.Id) && !state.ConfirmedDown.Contains(node.Id)).ToList();
        var waiting = file.GetResourcesFor(state)
            .Where(spec => NeedsNewProbe(spec, state) && absent.Exists(node => spec.MayRunOn(node.Id))).ToList();
        if (waiting.Count == 0) return "";
        var awaited = absent.Where(node => waiting.Exists(spec => spec.MayRunOn(node.Id))).Select(static node => node.Name).ToList();
        var nodes = NameListFormatter.Join(awaited);
        var resource = waiting is [var onlyResource] ? onlyResource.Name : "RESOURCE";
        var (node, be) = awaited is [var onlyNode] ? (onlyNode, "is") : ("NODE", "are");
        return $"{NameListFormatter.Join([.. waiting.Select(static spec => spec.Name)])} will wait for {nodes}, which {be} absent. "
            + "A new or changed exclusive resource does not start, restart or move until every node that may run it has been probed "
            + $"for a running copy. Bring {nodes} back, or run `mbr node confirm-down {node}` if the host is powered off, "
            + $"or run `mbr resource start {resource} --without {node}` if you are certain that it is not running there, "
            + "or restrict the resource to other nodes with `only:`.";
    }

    private static bool NeedsNewProbe(ResourceSpec spec, FailoverState state) =>
        spec is { Exclusive: true, CanProbe: true }
        && !(spec.IsProtectedByDefault && state.Resources.Any(active => !active.Spec.Exclusive && active.Spec.Name == spec.Name))
        && !state.Resources.Any(active =>
            active is { IsRemoved: false, Spec.Exclusive: true }
            && ((active.Spec.Type, active.Spec.Settings) == (spec.Type, spec.Settings)
                || (active.Owner is not null && active.Spec.Name == spec.Name && active.Spec.GetServiceKey() == spec.GetServiceKey()))
            && (active.Spec.Name == spec.Name || !spec.ListClaims().Any(static claim => claim.Kind == ClaimKind.InstanceName)));
}
