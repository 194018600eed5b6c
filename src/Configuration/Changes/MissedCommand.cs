using Membership.Text;
using Membership.V1;

namespace Membership.Changes;

/// <summary>The absent nodes that may still do what a command has ended everywhere else. The daemon judges which those are.</summary>
/// <param name="Nodes">The names of the nodes. Not empty.</param>
/// <param name="Activity">What they may still do, such as "run web".</param>
public sealed record MissedCommand(IReadOnlyList<string> Nodes, string Activity)
{
    /// <summary>Returns null if there are no such nodes.</summary>
    public static MissedCommand? By(IEnumerable<string> nodes, string activity) =>
        nodes.ToList() is [_, ..] names ? new MissedCommand(names, activity) : null;

    /// <summary>Returns the nodes that a command on these resources has not reached, or null.</summary>
    public static MissedCommand? Find(ResourceTable table, IEnumerable<ResourceStatus> resources)
    {
        var missed = resources.Where(static each => each.UnreachedOn.Count > 0).ToList();
        return By(
            missed.SelectMany(static each => each.UnreachedOn).Distinct().Select(id => GetName(table, id)), DescribeRunning(missed));
    }

    /// <summary>Returns the node if it is absent and may still run a resource, or null.</summary>
    public static MissedCommand? Find(ResourceTable table, uint node) =>
        table.Resources.Where(each => each.LostOn.Contains(node) || each.UnreachedOn.Contains(node)).ToList() is [_, ..] missed
            ? new MissedCommand([GetName(table, node)], DescribeRunning(missed))
            : null;

    public override string ToString() => $"the command has not reached {NameListFormatter.Join(Nodes)}, which may still {Activity}";

    private static string GetName(ResourceTable table, uint id) => table.Nodes.FirstOrDefault(node => node.Node == id)?.Name ?? $"{id}";

    private static string DescribeRunning(List<ResourceStatus> resources) =>
        $"run {string.Join(", ", resources.Select(static each => each.Name))} as before";
}
