using Membership.Import.Balancers;

namespace Membership.Import.Routers;

/// <summary>
/// Compares a node's file with the first, which takes precedence, in both directions. <see cref="NodeCommandMerger"/> has the commands.
/// </summary>
internal static class FileDifferences
{
    public static IEnumerable<ImportNote> Describe(NodeVirtualRouters first, NodeVirtualRouters other)
    {
        var (ignored, everywhere) = ($"ignored, because {first.File} takes precedence", $"now applies to all nodes, although {other.File}");
        var omitted = ListMissingResources(first, other).ToHashSet();
        return
        [
            .. ListOwnServices(other, first).SelectMany(static service => service.Lines.Prepend(service.Origin)).Distinct()
                .Select(line => CreateNote(
                    line, $"{line.Text}: {ignored} and lacks the service or defines it differently", omitted.Contains(line))),
            .. ListOwnServices(first, other).Select(service =>
                CreateNote(service.Origin, $"{service.Origin.Text}: {everywhere} lacks the service or defines it differently")),
            .. DescribeRouters(other, first, $"{ignored} and", omitted),
            .. DescribeRouters(first, other, everywhere, []),
        ];
    }

    /// <summary>Returns the lines of the services, addresses, routes and routers with scripts that only the other file has.</summary>
    private static IEnumerable<ImportSourceLine> ListMissingResources(NodeVirtualRouters first, NodeVirtualRouters other)
    {
        static string Identify(VirtualService service) =>
            $"{service.Address} {string.Join(',', service.Ports)} {service.FirewallMark} {service.Protocol}";

        var addresses = first.Routers.SelectMany(static router => router.Addresses).Select(static each => each.WithoutPrefixLength);
        return
        [
            .. other.Services.ExceptBy(first.Services.Select(Identify), Identify).Select(static service => service.Origin),
            .. other.Routers.Where(router => first.FindMatchingRouter(router) is null
                    && (router.Addresses.Count == 0 || router.Addresses.Any(each => !addresses.Contains(each.WithoutPrefixLength))))
                .Select(static router => router.Origin),
            .. other.Routers.SelectMany(static router => router.Addresses).ExceptBy(addresses, static each => each.WithoutPrefixLength)
                .Select(static address => address.Origin),
            .. other.Routers.SelectMany(static router => router.Routes).Select(static route => route.Origin).ExceptBy(
                first.Routers.SelectMany(static router => router.Routes).Select(static route => route.Origin.Text),
                static line => line.Text),
        ];
    }

    private static IEnumerable<VirtualService> ListOwnServices(NodeVirtualRouters host, NodeVirtualRouters other) =>
        host.Services.ExceptBy(other.Services.Select(static service => service.Summarize()), static service => service.Summarize());

    private static IEnumerable<ImportNote> DescribeRouters(
        NodeVirtualRouters host, NodeVirtualRouters other, string consequence, HashSet<ImportSourceLine> omitted) =>
        host.Routers.SelectMany(router => other.FindMatchingRouter(router) is { } counterpart
            ? ListItems(router).ExceptBy(ListItems(counterpart).Select(static item => item.Text), static item => item.Text)
                .Select(item => CreateNote(item.Origin, $"{item.Text}: {consequence} does not contain it", omitted.Contains(item.Origin)))
            :
            [
                CreateNote(
                    router.Origin, $"{router.Origin.Text}: {consequence} has no virtual router with that id and address",
                    omitted.Contains(router.Origin)),
            ]);

    private static IEnumerable<(string Text, ImportSourceLine Origin)> ListItems(VirtualRouter router) =>
    [
        .. router.Addresses.Select(static address => (address.WithoutPrefixLength, address.Origin)),
        .. router.Routes.Select(static route => (route.Origin.Text, route.Origin)),
        .. router.Addresses.Where(static address => address.Mac is not null).Select(static each => ($"mac {each.Mac}", each.Origin)),
        .. new[] { router.ColocatedWith }.OfType<string>().Select(other => ($"the sync group with {other}", router.Origin)),
    ];

    private static ImportNote CreateNote(ImportSourceLine at, string text, bool isOmitted = false)
    {
        var note = ImportNote.At(at, ImportNoteSeverity.Decision, text);
        return isOmitted ? note.Omitting(at.Text, "the first file lacks it") : note;
    }
}
