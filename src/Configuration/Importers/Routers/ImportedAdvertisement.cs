using System.Net;
using System.Net.Sockets;
using Membership.Settings;

namespace Membership.Import.Routers;

/// <summary>How a virtual router advertises itself. With <c>--coexist</c>, the cluster joins it and wins the election.</summary>
/// <param name="Interval">The time between advertisements. For CARP it includes the skew, and is at most ucarp's default of 1 s.</param>
/// <param name="Settings">The keys and YAML values on which all routers must agree.</param>
internal sealed record ImportedAdvertisement(
    bool IsCarp, TimeSpan Interval, IReadOnlyList<(string Key, string Value)> Settings, string? Password)
{
    /// <summary>The highest priority below the address owner's. It also beats the nodes whose files were not imported.</summary>
    private const int VrrpPriority = 254;

    private const int CarpSkewPerSecond = 256;
    private const int CarpSkewLead = 3;

    /// <summary>The key of the setting in a resource of <c>type: ip</c>.</summary>
    public string Key => IsCarp ? "carp" : "vrrp";

    /// <summary>Lists the settings with which the cluster outranks each node's definition of the router.</summary>
    public List<(string Key, string Value)> Outrank(IReadOnlyList<VirtualRouter> definitions, List<ImportNote> notes)
    {
        List<(string Key, string Value)> settings = [("id", $"{definitions[0].WireId}"), .. Settings];
        if (IsCarp)
        {
            // The shortest interval wins.
            var seconds = definitions.Min(router => (router.Advertisement ?? this).Interval.TotalSeconds);
            return [.. settings, ("base", "0"), ("skew", $"{(int)(seconds * CarpSkewPerSecond) - CarpSkewLead}")];
        }
        settings.Add(("priority", $"{VrrpPriority}"));
        foreach (var router in definitions.Where(static router => router.Priority >= VrrpPriority))
            notes.Add(ImportNote.At(
                router.Origin, ImportNoteSeverity.Decision,
                $"{router.Name} ({router.PriorityText}): the cluster cannot preempt this router; "
                + $"lower its priority below {VrrpPriority} first"));
        if (definitions.Any(static router => router.PeerAddresses.Count > 0)) settings.Add(("peers", FormatPeers(definitions, notes)));
        return settings;
    }

    private static string FormatPeers(IReadOnlyList<VirtualRouter> definitions, List<ImportNote> notes)
    {
        var router = definitions[0];
        var family = router.Addresses[0].IsIpv6 ? AddressFamily.InterNetworkV6 : AddressFamily.InterNetwork;
        var peers = definitions.SelectMany(static each => each.PeerAddresses)
            .Union(definitions.Select(static each => each.SourceAddress).OfType<IPAddress>()).ToList();
        if (definitions is [{ SourceAddress: null }])
            notes.Add(ImportNote.At(
                router.Origin, ImportNoteSeverity.Mistake,
                $"{router.Name}: --coexist needs the addresses of all unicast routers; specify the other node's file too"));
        if (peers.Exists(peer => peer.AddressFamily != family || !(peer.IsIPv6LinkLocal || NodeAddress.CheckNodeAddress(peer) is null)))
            notes.Add(ImportNote.At(
                router.Origin, ImportNoteSeverity.Mistake,
                $"{router.Name}: --coexist needs peers with unicast addresses of the virtual IP's version"));
        return ImportedConfiguration.FormatList(peers.Select(static peer => peer.ToString().Split('%')[0]));
    }
}
