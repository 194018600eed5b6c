using Membership.Links;

namespace Membership.Totem;

/// <summary>How much a node is preferred in a tie. Safety never depends on it, so it may be stale (invariant I92).</summary>
/// <remarks>The values are sent to other nodes and to the witness, so they are never renumbered.</remarks>
public enum NodeRank : byte
{
    /// <summary>The node states no rank. A tie that involves it is decided without ranks.</summary>
    None = 0,
    Unable = 1,
    Idle = 2,
    Owner = 3,
}

/// <summary>Compares sets of nodes by their ranks.</summary>
public static class NodeRankExtensions
{
    /// <summary>Returns the node's share in the weight of a set. One owner outweighs any number of idle nodes.</summary>
    public static int GetWeight(this NodeRank rank) => rank switch
    {
        NodeRank.Owner => NodeTable.NodesMax,
        NodeRank.Idle => 1,
        _ => 0,
    };
}
