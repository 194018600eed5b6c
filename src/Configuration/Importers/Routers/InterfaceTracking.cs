using System.Net;
using Membership.Settings;

namespace Membership.Import.Routers;

/// <summary>Keeps, or names, what a virtual router did when one of its own interfaces failed.</summary>
internal static class InterfaceTracking
{
    private const string AllCarriersScript = "for file; do read -r up <$file && [ $up = 1 ] || exit 1; done";

    /// <summary>Gives a group a required probe of each interface's carrier, where the address's own check of it is not enough.</summary>
    /// <remarks>
    /// A node that is alone keeps an address without a carrier for a while, and its other addresses for good. That would split a group
    /// across two networks, and would let a node that must not preempt take the addresses back when its cable returns. A hook's
    /// <c>faulted</c> command needs the probes too.
    /// </remarks>
    /// <param name="group">The routers that share a node. The first has the probes of all.</param>
    public static IReadOnlyList<VirtualRouter> AddCarrierProbes(
        IReadOnlyList<VirtualRouter> group, bool preemptsAtOnce, List<ImportNote> notes)
    {
        var addresses = ListFirstOfEachInterface(group);
        var notifiesFaults = group.Any(static router => router.Hooks.Any(static hook => hook.Faulted is not null));
        if (addresses.Count == 0 || (preemptsAtOnce && addresses.Count < 2 && !notifiesFaults)
            || group.Any(static router => router.Advertisement is not null))
            return group;
        addresses.RemoveAll(address => group[0].Probes.Any(probe =>
            probe is { Weight: 0, RunOn: null, Command: [_, "-q", "1", var file] } && file == GetCarrierFile(address)));
        if (addresses.Count == 0) return group;
        var room = ConfigurationLimits.HealthCommandsMax - group[0].Probes.Count;
        if (room <= 0)
        {
            notes.Add(ImportNote.At(
                group[0].Origin, ImportNoteSeverity.Decision,
                $"{group[0].Name}: the carrier of its interfaces is not probed, because a resource has at most "
                + $"{ConfigurationLimits.HealthCommandsMax} probes; combine some of its scripts, and import again"));
            return group;
        }

        var files = addresses.ConvertAll(GetCarrierFile);
        IEnumerable<ImportedProbe> probes = files.Count <= room
            ? addresses.Zip(files, static (address, file) => new ImportedProbe(address.Origin, ["/bin/grep", "-q", "1", file], Weight: 0))
            : [new ImportedProbe(addresses[0].Origin, ["/bin/sh", "-c", AllCarriersScript, "sh", .. files], Weight: 0)];
        return [group[0] with { Probes = [.. group[0].Probes, .. probes] }, .. group.Skip(1)];
    }

    /// <summary>Returns a note for each interface on which the routers advertised, and which may carry no link of the cluster.</summary>
    public static IEnumerable<ImportNote> DescribeUnwatched(IReadOnlyList<VirtualRouter> routers, IReadOnlyList<ImportedNode> nodes)
    {
        var advertising = routers.Where(static router => router is { Advertisement: null, Addresses: [{ Interface: not null }, ..] })
            .GroupBy(static router => router.Addresses[0].Interface).ToList();
        var links = nodes.SelectMany(static node => node.Links).Select(static link => link.Address).ToList();
        return
            from each in advertising
            let subnets = each.SelectMany(static router => router.Addresses).Select(FindSubnet).OfType<IPNetwork>().ToList()
            where !subnets.Exists(subnet => links.Exists(subnet.Contains)) && (advertising.Count > 1 || subnets.Count > 0)
            select ImportNote.At(
                each.First().Origin, ImportNoteSeverity.Difference,
                $"{each.Key}: unless the cluster's only link uses this interface, a path that fails without a loss of carrier no longer "
                + "moves its addresses; to detect that, add a probe that pings a host on that network");
    }

    private static string GetCarrierFile(ImportedVirtualIp address) => $"/sys/class/net/{address.Interface}/carrier";

    private static List<ImportedVirtualIp> ListFirstOfEachInterface(IEnumerable<VirtualRouter> routers) =>
    [
        .. routers.SelectMany(static router => router.Addresses).Where(static address => address.Interface is not null)
            .DistinctBy(static address => address.Interface),
    ];

    /// <summary>Returns null for a host address, which does not show the network of its interface.</summary>
    private static IPNetwork? FindSubnet(ImportedVirtualIp address) =>
        IPNetwork.TryParse(address.Text, out var subnet) && subnet.PrefixLength < (address.IsIpv6 ? 128 : 32) && !address.IsLinkLocal
            ? subnet
            : null;
}
