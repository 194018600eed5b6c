using Membership.Failover.Activity;
using Membership.Links;
using Membership.Quorum;

namespace Membership.Failover.Lifecycle;

/// <summary>Records the node of each instance on hold, which outlasts its grant. What the instance depends on stays there.</summary>
internal static class HoldNodes
{
    public static void Update(InstanceCatalog catalog)
    {
        if (catalog.Activity.ProtocolVersion < ProtocolFeatures.HoldsKeepNode) return;
        foreach (var entry in catalog.Entries)
        {
            entry.Record.HeldOn = entry.Activity is { IsHeld: true, IsRemoved: false } && FindNode(entry) is { } node
                && catalog.Activity.Nodes.AllNodes.Contains(node)
                    ? node
                    : null;
        }
    }

    /// <summary>A copy that a probe finds does not take the hold from another node, because it may have started at boot.</summary>
    private static NodeId? FindNode(InstanceEntry entry) =>
        entry.Activity.ActiveGrant is { IsStopping: false } grant
            ? grant.Node
            : entry.Record.HeldOn ?? FindOnlyNode(entry, DoubtCause.LostGrant) ?? FindOnlyNode(entry, DoubtCause.Unmanaged);

    private static NodeId? FindOnlyNode(InstanceEntry entry, DoubtCause cause) =>
        entry.Activity.GetNodesInDoubt(cause) is [var only] ? only : null;
}
