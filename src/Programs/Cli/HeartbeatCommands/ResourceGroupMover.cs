using Membership.Cli.Resources;
using Membership.Client;
using Membership.V1;

namespace Membership.Cli.HeartbeatCommands;

/// <summary>Moves resource groups to or from the connected daemon's node, and records the groups that could not be moved.</summary>
internal sealed class ResourceGroupMover
{
    private readonly CommandContext _context;
    private readonly MembershipClient _daemon;
    private readonly IReadOnlyList<ResourceGroup> _groups;
    private readonly List<(string Name, string Why)> _unmoved = [];

    private ResourceGroupMover(CommandContext context, MembershipClient daemon, uint self, IReadOnlyList<ResourceGroup> groups) =>
        (_context, _daemon, LocalNodeId, _groups) = (context, daemon, self, groups);

    /// <summary>The id of the connected daemon's node.</summary>
    public uint LocalNodeId { get; }

    /// <summary>
    /// Reads the current resource placement and creates a mover. Throws without quorum, because resources cannot be moved then.
    /// </summary>
    public static async Task<ResourceGroupMover> CreateAsync(
        CommandContext context, MembershipClient daemon, CancellationToken cancellationToken)
    {
        var status = await context.ReadStatusAsync(daemon, cancellationToken);
        var table = await ResourceTableReader.ReadAsync(context, daemon, cancellationToken);
        return table.Quorate
            ? new ResourceGroupMover(context, daemon, status.Node, ResourceGroup.FromTable(table))
            : throw new CliException(
                ErrorCatalogue.InvalidDaemonState, ("detail", "this partition has no quorum, so resources cannot be moved"));
    }

    /// <summary>
    /// Returns the groups in a heartbeat category: all, local (this node is the first preference) or foreign (all others).
    /// </summary>
    public IEnumerable<ResourceGroup> GetGroups(string kind) =>
        _groups.Where(group => kind == "all" || group.IsFirstPreference(LocalNodeId) == (kind == "local"));

    /// <summary>Moves a group to its most preferred other node. Ties go to the node with the fewest groups.</summary>
    public async Task MoveToOtherNodeAsync(ResourceGroup group, CancellationToken cancellationToken)
    {
        var others = (await GetCandidateNodesAsync(group, cancellationToken)).Where(node => node.Node != LocalNodeId)
            .OrderBy(node => group.Root.Prefer.TakeWhile(preferred => preferred != node.Node).Count())
            .ThenBy(node => _groups.Count(other => other.Root.Wanted == node.Node));
        await MoveToFirstEligibleAsync(group, [.. others], cancellationToken);
    }

    /// <summary>Moves a group to this node.</summary>
    public async Task MoveToLocalNodeAsync(ResourceGroup group, CancellationToken cancellationToken) =>
        await MoveToFirstEligibleAsync(
            group, [.. (await GetCandidateNodesAsync(group, cancellationToken)).Where(node => node.Node == LocalNodeId)],
            cancellationToken);

    /// <summary>Clears an operator's manual move of a group, so that only the configuration determines its placement.</summary>
    public Task<ResourceStatus> ClearManualMoveAsync(ResourceGroup group, CancellationToken cancellationToken) =>
        MoveAsync(group, 0, cancellationToken);

    /// <summary>Throws an error that lists the groups that could not be moved, if there are any.</summary>
    public void ThrowIfAnyNotMoved()
    {
        if (_unmoved.Count > 0)
            throw new CliException(
                ErrorCatalogue.ResourceGroupsNotMoved,
                ("detail", string.Join("; ", _unmoved.Select(static group => $"{group.Name} ({group.Why})"))),
                ("resource", _unmoved[0].Name));
    }

    private async Task<IEnumerable<NodeChoice>> GetCandidateNodesAsync(ResourceGroup group, CancellationToken cancellationToken) =>
        (await _context.WithinTimeoutAsync(
            "querying the nodes that can run a resource", token => _daemon.Resources.ExplainAsync(group.Root.Name, token),
            cancellationToken)).Nodes;

    private async Task MoveToFirstEligibleAsync(ResourceGroup group, IReadOnlyList<NodeChoice> nodes, CancellationToken cancellationToken)
    {
        var name = group.Root.Name;
        if (group.Root.Held)
            _unmoved.Add((name, $"an operator put it on hold; undo that with mbr resource release {name}"));
        else if (nodes.FirstOrDefault(static node => node.Possible) is { } target)
            await MoveToAsync(group, target.Node, cancellationToken);
        else
            _unmoved.Add(
                (name,
                    nodes.Count == 0
                        ? "there is no other node"
                        : string.Join(", ", nodes.Select(static node => node.Reason.TrimEnd('.')))));
    }

    // If clearing earlier moves already returns the group to its preferred node, do not record a new move, which would pin the group there.
    private async Task MoveToAsync(ResourceGroup group, uint node, CancellationToken cancellationToken)
    {
        if (group.IsFirstPreference(node) && (await ClearManualMoveAsync(group, cancellationToken)).Wanted == node)
            return;
        var moved = await MoveAsync(group, node, cancellationToken);
        if (moved.Wanted != node)
            _unmoved.Add((group.Root.Name, moved.Reason.TrimEnd('.')));
    }

    private async Task<ResourceStatus> MoveAsync(ResourceGroup group, uint node, CancellationToken cancellationToken)
    {
        var change = await _context.WithinTimeoutAsync(
            "moving a resource", token => _daemon.Resources.MoveAsync(group.Root.Name, node, token), cancellationToken);
        group.Root.Wanted = change.Resource.Wanted;   // Include this move in the per-node group counts used for the next group.
        return change.Resource;
    }
}
