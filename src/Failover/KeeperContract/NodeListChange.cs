namespace Membership.KeeperContract;

/// <summary>The kind of change to a node in corosync.conf. The names are part of <see cref="BridgeTieProtocol"/>.</summary>
public enum NodeListChangeKind { Added, Removed, Name, Links, Votes }

/// <summary>A change to the node list of corosync.conf that the cluster's configuration lacks.</summary>
/// <param name="Node">The node's name, without white space.</param>
public sealed record NodeListChange(NodeListChangeKind Kind, string Node)
{
    /// <summary>Returns a phrase that continues "corosync.conf".</summary>
    public string Describe() => Kind switch
    {
        NodeListChangeKind.Added => $"adds the node {Node}",
        NodeListChangeKind.Removed => $"removes the node {Node}",
        NodeListChangeKind.Name => $"renames a node to {Node}",
        NodeListChangeKind.Links => $"changes the links of {Node}",
        _ => $"changes the votes of {Node}",
    };
}
