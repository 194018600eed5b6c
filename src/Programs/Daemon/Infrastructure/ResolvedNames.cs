using System.Net;
using Membership.Configuration;
using Membership.Settings;

namespace Membership.Daemon.Infrastructure;

/// <summary>This node's knowledge of the host names in links. Never replicated, and not part of any digest.</summary>
/// <param name="Addresses">The address at which each peer last authenticated itself, and the addresses that this node binds.</param>
/// <param name="Faults">The names whose latest lookup failed or gave a wrong answer.</param>
internal sealed record ResolvedNames(IReadOnlyDictionary<LinkAddress, IPAddress> Addresses, IReadOnlyList<HostNameFault> Faults)
{
    /// <summary>The value for a cluster without host names.</summary>
    public static ResolvedNames None { get; } = new(new Dictionary<LinkAddress, IPAddress>(), []);

    /// <summary>Returns the IP address of a link, or null if it is not known.</summary>
    public IPAddress? FindAddress(LinkAddress? link) => link is null ? null : link.Address ?? Addresses.GetValueOrDefault(link);

    /// <summary>Returns the known IP addresses of a node, in link order.</summary>
    public IEnumerable<IPAddress> GetAddresses(NodeConfiguration node) => node.Links.Select(FindAddress).OfType<IPAddress>();
}

/// <summary>A host name that does not lead to its node.</summary>
/// <param name="Host">The host name.</param>
/// <param name="IsMismatch">True if the name resolves, but the link works at another address.</param>
/// <param name="Text">The cause and its effect, as a sentence without the final period.</param>
internal sealed record HostNameFault(string Host, bool IsMismatch, string Text);
