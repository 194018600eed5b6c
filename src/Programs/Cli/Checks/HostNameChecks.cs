using System.Net;
using Membership.Linux;
using Membership.Settings;

namespace Membership.Cli.Checks;

/// <summary>The check of <c>mbr doctor</c> that the host names in links resolve on this host.</summary>
internal static class HostNameChecks
{
    /// <summary>Resolves all host names in the links at the same time.</summary>
    public static async Task<Dictionary<string, HostLookup>> ResolveAsync(
        IEnumerable<LinkAddress> links, CancellationToken cancellationToken)
    {
        var names = links.Where(static link => link.Address is null).Select(static link => link.Host).Distinct().ToList();
        return names.Zip(await Task.WhenAll(names.Select(HostLookup.ResolveAsync)).WaitAsync(cancellationToken)).ToDictionary();
    }

    /// <summary>Describes the result of one lookup.</summary>
    public static DoctorFinding Evaluate(string name, HostLookup lookup) => lookup.Error is { } error
        ? DoctorFinding.Warning("name", $"{name} does not resolve: {error}", $"check DNS and /etc/hosts: getent ahosts {name}")
        : DoctorFinding.Ok("name", $"{name} resolves to {string.Join(", ", lookup.Addresses)}");

    /// <summary>Returns the address of this host in an answer, or null if there is none or the daemon has a choice.</summary>
    public static IPAddress? FindLocalAddress(HostLookup lookup) =>
        lookup.Addresses.Intersect(LinkSubnetChecker.GetLocalAddresses().Select(static each => each.Address)).ToList() is [var only]
            ? only
            : null;
}
