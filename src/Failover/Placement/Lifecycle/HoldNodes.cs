using Membership.Failover.Activity;
using Membership.Links;

namespace Membership.Failover.Lifecycle;

/// <summary>Records the node of each instance on hold, which outlasts its grant. What the instance depends on stays there.</summary>
internal static class HoldNodes
{
    public static void Update(InstanceCatalog catalog)
    {
        foreach (var entry in catalog.Entries)
        {
            entry.Record.HeldOn = entry.Activity is { IsHeld: true, IsRemoved: false } && FindNode(catalog, entry) is { } node
                && catalog.Activity.Nodes.AllNodes.Contains(node)
                    ? node
                    : null;
        }
    }

    /// <summary>A copy that a probe finds does not take the hold from another node, because it may have started at boot.</summary>
    private static NodeId? FindNode(InstanceCatalog catalog, InstanceEntry entry) =>
        entry.Activity.ActiveGrant is { IsStopping: false } grant
            ? grant.Node
            : entry.Record.HeldOn ?? FindOnlyNode(entry, DoubtCause.LostGrant) ?? FindCopyBesideLeader(catalog, entry);

    /// <summary>A copy that an operator tries on another node must not draw its group to that node.</summary>
    private static NodeId? FindCopyBesideLeader(InstanceCatalog catalog, InstanceEntry entry) =>
        FindOnlyNode(entry, DoubtCause.Unmanaged) is { } node && (entry.Instance.Leader is not { } leader || catalog[leader].Holder == node)
            ? node
            : null;

    private static NodeId? FindOnlyNode(InstanceEntry entry, DoubtCause cause) =>
        entry.Activity.GetNodesInDoubt(cause) is [var only] ? only : null;
}
