namespace Membership.KeeperContract;

/// <summary>One configured node in <see cref="KeeperCommand.SetClusterState"/>.</summary>
/// <param name="IsMember">Whether the node is in the current view.</param>
/// <param name="Transient">The node's transient attributes, by name. Empty for a node that is not a member.</param>
/// <param name="Configured">The attributes from the node's <c>has</c> key, by name.</param>
/// <param name="Addresses">The IP addresses of the node's links, over which copies replicate.</param>
public sealed record ClusterNodeState(
    uint Id,
    string Name,
    bool IsMember,
    IReadOnlyDictionary<string, string> Transient,
    IReadOnlyDictionary<string, string> Configured,
    IReadOnlyList<string>? Addresses = null);

/// <summary>One resource, or one copy of a clone, in <see cref="KeeperCommand.SetClusterState"/>.</summary>
/// <param name="Name">The name as in <see cref="KeeperCommand.Start"/>: <c>NAME@NODE</c> for a copy.</param>
/// <param name="Type">The resource type, such as <c>ocf</c>.</param>
/// <param name="Agent">The <c>agent</c> of an <c>ocf</c> resource, such as <c>heartbeat:nginx</c>. Null for other types.</param>
/// <param name="Node">The name of the node that owns the resource, or null if none does.</param>
/// <param name="IsPrimaryRole">The entry stands for the primary role of the copies <c>NAME@NODE</c>.</param>
public sealed record ClusterResourceState(
    string Name,
    string Type,
    string? Agent = null,
    string? Node = null,
    bool IsRunning = false,
    bool IsFailed = false,
    bool IsPrimaryRole = false);
