using System.Globalization;
using System.Net;
using Membership.Import.Balancers;

namespace Membership.Import.Routers;

/// <summary>A VRRP (keepalived) or CARP (ucarp) virtual router, as defined in one node's configuration.</summary>
/// <param name="Name">The name from which the generated resource names are derived.</param>
/// <param name="Id">The virtual router id (VRID or vhid), which is the same on all nodes.</param>
/// <param name="Origin">The first source line of the router's definition.</param>
internal sealed record VirtualRouter(string Name, string Id, ImportSourceLine Origin)
{
    /// <summary>The priority of VRRP's address owner, which no weight changes.</summary>
    public const int OwnerPriority = 255;

    /// <summary>The router's virtual IPs, each with its interface.</summary>
    public IReadOnlyList<ImportedVirtualIp> Addresses { get; init; } = [];

    /// <summary>The node's priority for this router, or null if unspecified. The node with the highest priority becomes master.</summary>
    public int? Priority { get; init; }

    /// <summary>The priority while all probes pass. Positive weights add to it, and the nodes' files may differ in those.</summary>
    public int HealthyPriority => Priority == OwnerPriority ? short.MaxValue
        : (Priority ?? 0) + Probes.Sum(static probe => Math.Max(probe.Weight, 0));

    /// <summary>
    /// The priority as text for notes, if the protocol always elects the node with the higher priority. Null if the priority is less
    /// decisive.
    /// </summary>
    public string? PriorityText { get; init; }

    /// <summary>Whether the node is configured to start as master, or null if unspecified.</summary>
    public bool? StartsAsMaster { get; init; }

    /// <summary>Whether the node takes the virtual IPs back from a node with a lower priority.</summary>
    public bool Preempts { get; init; }

    /// <summary>How long the node must be up before it preempts a node with a lower priority.</summary>
    public TimeSpan PreemptDelay { get; init; }

    /// <summary>How long a backup node waits without advertisements before it takes over.</summary>
    public TimeSpan FailoverTimeout { get; init; }

    /// <summary>The time between the master's advertisements.</summary>
    public TimeSpan AdvertisementInterval { get; init; }

    /// <summary>The node's own source address, or null if unspecified.</summary>
    public IPAddress? SourceAddress { get; init; }

    /// <summary>The addresses of the other nodes, if the configuration lists them.</summary>
    public IReadOnlyList<IPAddress> PeerAddresses { get; init; } = [];

    /// <summary>The commands that rank or exclude nodes.</summary>
    public IReadOnlyList<ImportedProbe> Probes { get; init; } = [];

    /// <summary>The commands that run when the node acquires or releases the virtual IPs.</summary>
    public IReadOnlyList<VirtualIpHook> Hooks { get; init; } = [];

    /// <summary>The name of the first router of this one's group, or null if it is the first.</summary>
    public string? ColocatedWith { get; init; }

    /// <summary>The routes that move with the virtual IPs.</summary>
    public IReadOnlyList<ImportedRoute> Routes { get; init; } = [];

    /// <summary>The advertisement that the cluster sends with <c>--coexist</c>, or null.</summary>
    public ImportedAdvertisement? Advertisement { get; init; }

    /// <summary>The settings of the <c>vrrp</c> or <c>carp</c> key, once they have been derived from the files of all nodes.</summary>
    public IReadOnlyList<(string Key, string Value)> Election { get; init; } = [];

    /// <summary>The id as a number, or null if it is not one from 1 to 255.</summary>
    public byte? WireId => byte.TryParse(Id, NumberStyles.None, CultureInfo.InvariantCulture, out var id) && id > 0 ? id : null;

    /// <summary>The number of resources that the router becomes.</summary>
    public int ResourceCount => Addresses.Count + Routes.Count + Hooks.Count;
}

/// <summary>The keys and YAML values of a resource of <c>type: route</c>.</summary>
internal sealed record ImportedRoute(ImportSourceLine Origin, IReadOnlyList<(string Key, string Value)> Settings);

/// <summary>A virtual IP address that fails over between nodes.</summary>
/// <param name="Text">The address, with an optional prefix length.</param>
/// <param name="Interface">The network interface, or null to select it from the routing table.</param>
internal sealed record ImportedVirtualIp(string Text, string? Interface, ImportSourceLine Origin)
{
    /// <summary>The address without its prefix length.</summary>
    public string WithoutPrefixLength => Text.Split('/')[0];

    /// <summary>Whether this is an IPv6 address.</summary>
    public bool IsIpv6 => Text.Contains(':', StringComparison.Ordinal);

    /// <summary>Whether this is an IPv6 link-local address.</summary>
    public bool IsLinkLocal => ImportedAddressParser.Parse(WithoutPrefixLength) is { IsIPv6LinkLocal: true };

    /// <summary>The key that must be unique in the cluster. A link-local address may repeat on another interface.</summary>
    public string Identity => IsLinkLocal ? $"{WithoutPrefixLength}%{Interface}" : WithoutPrefixLength;

    /// <summary>Whether VRRP advertisements list the address.</summary>
    public bool IsAdvertised { get; init; }

    /// <summary>The value of <c>label</c>, or null.</summary>
    public string? Label { get; init; }

    /// <summary>The virtual MAC address, or null to use the interface's own.</summary>
    public string? Mac { get; init; }
}

/// <summary>The commands to run when a node acquires (started) or releases (stopped) a virtual IP. Either may be null.</summary>
internal sealed record VirtualIpHook(ImportSourceLine Origin, IReadOnlyList<string>? Started, IReadOnlyList<string>? Stopped)
{
    /// <summary>The commands add and delete a routing rule. The cluster waits for them, unlike for a notify script.</summary>
    public bool IsRule { get; init; }

    /// <summary>The commands are one generic script, whose last argument is the node's priority.</summary>
    public bool IsGeneric { get; init; }

    /// <summary>The command for keepalived's FAULT state, or null.</summary>
    public IReadOnlyList<string>? Faulted { get; init; }

    /// <summary><see cref="Stopped"/> also runs when a node starts as the standby.</summary>
    public bool OnStandby { get; init; }

    /// <summary>The nodes whose files have the hook, or null for all.</summary>
    public IReadOnlyList<string>? RunOn { get; init; }

    public ImportedAccount Account { get; init; } = ImportedAccount.Root;

    /// <summary>The same for hooks that nodes can share. The priority is left out, or no generic script would ever be shared.</summary>
    public string Identity => $"{IsRule} {OnStandby} {Account} " + string.Join(
        ' ',
        new[] { Started, Stopped, Faulted }.Select(words => ImportedConfiguration.FormatList(words?.SkipLast(IsGeneric ? 1 : 0) ?? [])));
}

/// <summary>The virtual routers defined in one node's files.</summary>
/// <param name="File">The file name, used in messages.</param>
internal sealed record NodeVirtualRouters(string File, IReadOnlyList<VirtualRouter> Routers)
{
    /// <summary>Possible names of the host, most reliable first. Often none of them matches a node name.</summary>
    public IReadOnlyList<string> CandidateNames { get; init; } = [];

    /// <summary>How long the routers wait at the start, for a switch port that does not forward yet.</summary>
    public TimeSpan StartupDelay { get; init; }

    /// <summary>Why the file may have no router although it tries to define one, as a clause that follows "because".</summary>
    public string? WhyNoRouters { get; init; }

    /// <summary>The load-balanced services.</summary>
    public IReadOnlyList<VirtualService> Services { get; init; } = [];

    /// <summary>
    /// Finds this host's definition of another host's router. The ids must match and, because an id is unique only per interface and
    /// protocol, so must the name or an address.
    /// </summary>
    public VirtualRouter? FindMatchingRouter(VirtualRouter router) =>
        Routers.FirstOrDefault(each =>
            each.Id == router.Id
            && (each.Name == router.Name
                || each.Addresses.Any(address => router.Addresses.Any(other => other.WithoutPrefixLength == address.WithoutPrefixLength))));
}
