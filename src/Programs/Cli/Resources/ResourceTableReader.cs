using System.Globalization;
using Membership.Client;
using Membership.V1;

namespace Membership.Cli.Resources;

/// <summary>Reads the resource table from a daemon and looks up resources and nodes named on the command line.</summary>
internal static class ResourceTableReader
{
    /// <summary>Reads the resource table within the command's timeout.</summary>
    public static Task<ResourceTable> ReadAsync(CommandContext context, MembershipClient daemon, CancellationToken cancellationToken) =>
        context.WithinTimeoutAsync("reading the resources", daemon.Resources.ListAsync, cancellationToken);

    /// <summary>Reads a resource's keys and recent output, without passwords. Empty if the caller may not read them.</summary>
    public static async Task<GetResourceDetailsResponse> ReadDetailsAsync(
        MembershipClient daemon, string name, CancellationToken cancellationToken)
    {
        try
        {
            return await daemon.CallAsync(
                "Reading the resource",
                call => daemon.RawResourceService.GetResourceDetailsAsync(new() { Name = name, WithOutput = true }, call),
                cancellationToken);
        }
        catch (MembershipException refused) when (refused.Reason is MembershipReason.Denied)
        {
            return new GetResourceDetailsResponse();
        }
    }

    /// <summary>Finds a resource by name, or the first copy of a clone. Throws MB1016 if there is no such resource.</summary>
    public static ResourceStatus FindResource(ResourceTable table, string name) => FindResources(table, name)[0];

    /// <summary>Finds a resource by name, or all copies of a clone. Throws MB1016 if there is no such resource.</summary>
    public static List<ResourceStatus> FindResources(ResourceTable table, string name) =>
        table.Resources.Where(resource => resource.Name == name || (name.Length > 0 && resource.CopyOf == name)).ToList() is [_, ..] found
            ? found
            : throw new CliException(
                ErrorCatalogue.NoSuchResource, ("resource", name),
                ("names", FormatNames(table.Resources.Select(static each => each.CopyOf.Length > 0 ? each.CopyOf : each.Name).Distinct())));

    /// <summary>Returns the name if it is that of a resource, a clone or a copy. Throws MB1016 otherwise.</summary>
    public static string RequireResource(ResourceTable table, string name)
    {
        _ = FindResources(table, name);
        return name;
    }

    /// <summary>Follows <c>with</c> from a resource to the head of its group, whose node all members share.</summary>
    public static ResourceStatus FindGroupHead(ResourceTable table, ResourceStatus resource)
    {
        while (table.Resources.FirstOrDefault(leader => leader.Name == resource.With) is { } leader)
            resource = leader;
        return resource;
    }

    /// <summary>Finds a node by name or ID. Throws MB1013 if there is no such node.</summary>
    public static ResourceNode FindNode(ResourceTable table, string nameOrId) =>
        table.Nodes.FirstOrDefault(node => node.Name == nameOrId)
        ?? table.Nodes.FirstOrDefault(node => node.Node.ToString(CultureInfo.InvariantCulture) == nameOrId)
        ?? throw new CliException(
            ErrorCatalogue.NoSuchNode, ("node", nameOrId), ("names", FormatNames(table.Nodes.Select(static node => node.Name))));

    private static string FormatNames(IEnumerable<string> names) => string.Join(", ", names) is { Length: > 0 } all ? all : "none";
}
