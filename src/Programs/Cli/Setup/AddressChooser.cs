using System.Net;
using System.Net.Sockets;
using Membership.Settings;

namespace Membership.Cli.Setup;

/// <summary>Chooses the link addresses of a node for which the operator has given none.</summary>
internal static class AddressChooser
{
    /// <summary>Returns the host's only IPv4 address, or else its only IPv6 address.</summary>
    public static string ChooseForFirstNode(IReadOnlyList<LocalAddress> local)
    {
        var all = local.Select(static each => each.Address).Where(static each => NodeAddress.CheckNodeAddress(each) is null).ToList();
        var version4 = all.FindAll(static each => each.AddressFamily == AddressFamily.InterNetwork);
        return (version4.Count > 0 ? version4 : all) is [var only]
            ? only.ToString()
            : throw SetupReports.Fail(
                all.Count == 0 ? "this host has no usable address" : $"this host has several addresses: {string.Join(", ", all)}",
                "choose the address of each cluster link with --address");
    }

    /// <summary>Returns, for each link, the joining host's first address in the subnet that the inviting node has on that link.</summary>
    /// <param name="links">The links of the inviting node.</param>
    /// <param name="local">The addresses of the inviting host.</param>
    /// <param name="offered">The addresses of the joining host. The first one reached the invitation, so it suits a routed link A.</param>
    public static IReadOnlyList<string> ChooseForJoiningNode(
        IReadOnlyList<LinkAddress> links, IReadOnlyList<LocalAddress> local, IReadOnlyList<string> offered) =>
    [
        .. links.Select((link, index) =>
            offered.FirstOrDefault(text => IPAddress.TryParse(text, out var address)
                && local.Any(own => own.Address.Equals(link.Address) && own.IsInSameSubnet(address)))
            ?? (index == 0 && offered is [var source, ..] ? source : throw SetupReports.Fail(
                $"the joining host has no address in the network of link {(char)('A' + index)} ({link.Host})",
                "give mbr cluster join one --address for each link"))),
    ];
}
