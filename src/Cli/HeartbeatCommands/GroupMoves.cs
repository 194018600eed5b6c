using Membership.Cli.Resources;
using Membership.Client;
using Membership.V1;

namespace Membership.Cli.HeartbeatCommands;

/// <summary>Moves resource groups to or from the connected daemon's node, and records the groups that could not be moved.</summary>
internal sealed class GroupMoves
{
    private readonly CommandContext _context;
    private readonly MembershipClient _daemon;
    private readonly IReadOnlyList<ResourceGroup> _groups;
    private readonly List<(string Name, string Why)> _staying = [];

    private GroupMoves(CommandContext context, MembershipClient daemon, uint self, IReadOnlyList<ResourceGroup> groups) =>
        (_context, _daemon, Self, _groups) = (context, daemon, self, groups);

    /// <summary>The id of the connected daemon's node.</summary>
    public uint Self { get; }

    /// <summary>Reads the current resource placement and creates a mover. Throws without quorum, because resources cannot be moved then.</summary>
    public static async Task<GroupMoves> BeginAsync(CommandContext context, MembershipClient daemon, CancellationToken cancellationToken)
    {
        var status = await context.ReadStatusAsync(daemon, cancellationToken);
        var table = await ResourceReader.ReadAsync(context, daemon, cancellationToken);
        return table.Quorate
            ? new GroupMoves(context, daemon, status.Node, ResourceGroup.Of(table))
            : throw new CliException(ErrorCatalogue.WrongState, ("detail", "this partition has no quorum, so resources cannot be moved"));
    }

    /// <summary>Returns the groups in a heartbeat category: all, local (this node is the first preference) or foreign (all others).</summary>
    public IEnumerable<ResourceGroup> GroupsOf(string kind) => _groups.Where(group => kind == "all" || group.IsAtHomeOn(Self) == (kind == "local"));

    /// <summary>Moves a group to its most preferred other node. Ties go to the node with the fewest groups.</summary>
    public async Task GiveAwayAsync(ResourceGroup group, CancellationToken cancellationToken)
    {
        var others = (await NodesForAsync(group, cancellationToken)).Where(node => node.Node != Self)
            .OrderBy(node => group.First.Prefer.TakeWhile(preferred => preferred != node.Node).Count())
            .ThenBy(node => _groups.Count(other => other.First.Wanted == node.Node));
        await MoveToFirstAsync(group, [.. others], cancellationToken);
    }

    /// <summary>Moves a group to this node.</summary>
    public async Task FetchAsync(ResourceGroup group, CancellationToken cancellationToken) =>
        await MoveToFirstAsync(group, [.. (await NodesForAsync(group, cancellationToken)).Where(node => node.Node == Self)], cancellationToken);

    /// <summary>Clears an operator's manual move of a group, so that only the configuration determines its placement.</summary>
    public Task<ResourceStatus> ForgetMoveAsync(ResourceGroup group, CancellationToken cancellationToken) => MoveAsync(group, 0, cancellationToken);

    /// <summary>Throws an error that lists the groups that could not be moved, if there are any.</summary>
    public void ThrowIfAnyStays()
    {
        if (_staying.Count > 0)
            throw new CliException(ErrorCatalogue.GroupsStay, ("detail", string.Join("; ", _staying.Select(static group => $"{group.Name} ({group.Why})"))), ("resource", _staying[0].Name));
    }

    private async Task<IEnumerable<NodeChoice>> NodesForAsync(ResourceGroup group, CancellationToken cancellationToken) =>
        (await _context.WithinTimeoutAsync("querying the nodes that can run a resource", token => _daemon.Resources.ExplainAsync(group.First.Name, token), cancellationToken)).Nodes;

    private async Task MoveToFirstAsync(ResourceGroup group, IReadOnlyList<NodeChoice> nodes, CancellationToken cancellationToken)
    {
        var name = group.First.Name;
        if (group.First.Held)
            _staying.Add((name, $"an operator put it on hold; undo that with mbr resource release {name}"));
        else if (nodes.FirstOrDefault(static node => node.Possible) is { } target)
            await MoveToAsync(group, target.Node, cancellationToken);
        else
            _staying.Add((name, nodes.Count == 0 ? "there is no other node" : string.Join(", ", nodes.Select(static node => node.Reason.TrimEnd('.')))));
    }

    // If clearing earlier moves already returns the group to its preferred node, do not record a new move, which would pin the group there.
    private async Task MoveToAsync(ResourceGroup group, uint node, CancellationToken cancellationToken)
    {
        if (group.IsAtHomeOn(node) && (await ForgetMoveAsync(group, cancellationToken)).Wanted == node)
            return;
        var moved = await MoveAsync(group, node, cancellationToken);
        if (moved.Wanted != node)
            _staying.Add((group.First.Name, moved.Reason.TrimEnd('.')));
    }

    private async Task<ResourceStatus> MoveAsync(ResourceGroup group, uint node, CancellationToken cancellationToken)
    {
        var change = await _context.WithinTimeoutAsync("moving a resource", token => _daemon.Resources.MoveAsync(group.First.Name, node, token), cancellationToken);
        group.First.Wanted = change.Resource.Wanted;   // Include this move in the per-node group counts used for the next group.
        return change.Resource;
    }
}
