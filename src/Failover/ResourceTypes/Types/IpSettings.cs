using System.Globalization;
using System.Net;

namespace Membership.ResourceTypes;

/// <summary>The settings of an <c>ip</c> resource (virtual IP).</summary>
/// <param name="Address">
/// The address with a prefix length, such as 10.0.0.100/24. Without one, the prefix length of the interface's subnet is used.
/// </param>
/// <param name="Interface">The interface name, or null for the interface through which this host routes to the address.</param>
/// <param name="Health">See <see cref="ResourceCommonSettings"/>, also for the start timeout.</param>
/// <param name="Mac">The virtual MAC address, or null for the interface's own.</param>
/// <param name="MacDevice">The name of the macvlan device that carries the virtual MAC address.</param>
/// <param name="SkipsConflictCheck"><c>conflict_check: false</c>. Answers of other hosts for the address are ignored.</param>
/// <param name="Label">The label of an IPv4 address, or only its part after the colon. Null for none.</param>
public sealed record IpSettings(
    string Address,
    string? Interface = null,
    int? StartTimeoutMs = null,
    HealthSettings? Health = null,
    string? Mac = null,
    string? MacDevice = null,
    bool SkipsConflictCheck = false,
    string? Label = null)
{
    private static readonly SettingsReader Reader = new("address");

    /// <summary>Parses and validates the settings from JSON.</summary>
    /// <exception cref="ResourceException">The settings are invalid. The message describes the error.</exception>
    public static IpSettings Parse(string text)
    {
        var settings = Reader.Read<IpSettings>(text);
        _ = settings.GetAddress();
        return settings;
    }

    /// <summary>Returns the address and its prefix length, which is 0 if none was given.</summary>
    /// <exception cref="ResourceException">The address is invalid.</exception>
    public (IPAddress Address, int PrefixLength) GetAddress()
    {
        if (!Address.Contains('/') && IPAddress.TryParse(Address, out var withoutPrefix)) return (withoutPrefix, 0);
        if (Address.Split('/') is [var addressText, var length] && IPAddress.TryParse(addressText, out var address)
            && int.TryParse(length, NumberStyles.None, CultureInfo.InvariantCulture, out var prefixLength) && prefixLength > 0
            && prefixLength <= 8 * address.GetAddressBytes().Length)
            return (address, prefixLength);
        throw new ResourceException($"{Address} is not a valid IP address; expected a value such as 10.0.0.100/24");
    }

    /// <summary>Returns the claim on the address. A link-local address belongs to one interface.</summary>
    internal ResourceClaim[] ListClaims() =>
        IPAddress.TryParse(Address.Split('/')[0], out var address)
            ? [ResourceClaim.Of(ClaimKind.Address, address.ToString(), address.IsIPv6LinkLocal ? Interface ?? "" : "")]
            : [];
}
