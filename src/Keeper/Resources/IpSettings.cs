using System.Globalization;
using System.Net;
using System.Net.NetworkInformation;
using Membership.Keeper.Addresses;
using Membership.Keeper.HealthChecks;

namespace Membership.Keeper.Resources;

/// <summary>The settings of an <c>ip</c> resource (virtual IP).</summary>
/// <param name="Address">
/// The address with a prefix length, such as 10.0.0.100/24. Without one, the prefix length of the interface's subnet is used.
/// </param>
/// <param name="Interface">The interface name, or null for the interface through which this host routes to the address.</param>
/// <param name="Health">See <see cref="ResourceCommonSettings"/>, also for the start timeout.</param>
internal sealed record IpSettings(
    string Address, string? Interface = null, HealthSettings? Health = null, int? StartTimeoutMs = null, string? Mac = null,
    string MacDevice = "")
{
    /// <summary>Returns the virtual MAC address in the settings, or null if there is none.</summary>
    /// <exception cref="ResourceException">The settings are invalid.</exception>
    public static VirtualMac? ParseMac(string text)
    {
        var settings = new SettingsReader("address").Read(text, SettingsJsonContext.Default.IpSettings);
        if (settings.Mac is null) return null;
        return PhysicalAddress.TryParse(settings.Mac, out var mac) && VirtualMacDevices.IsDeviceName(settings.MacDevice)
            ? new VirtualMac(mac, settings.MacDevice)
            : throw new ResourceException($"{settings.Mac} on {settings.MacDevice} is not a valid virtual MAC address");
    }

    /// <summary>Parses and validates the settings from JSON. A prefix length of 0 in the result means that none was given.</summary>
    /// <exception cref="ResourceException">The settings are invalid. The message describes the error.</exception>
    public static (IPAddress Address, int PrefixLength, string? Interface) Parse(string text)
    {
        var settings = new SettingsReader("address").Read(text, SettingsJsonContext.Default.IpSettings);
        if (!settings.Address.Contains('/') && IPAddress.TryParse(settings.Address, out var withoutPrefix))
            return (withoutPrefix, 0, settings.Interface);
        if (settings.Address.Split('/') is [var addressText, var length] && IPAddress.TryParse(addressText, out var address)
            && int.TryParse(length, NumberStyles.None, CultureInfo.InvariantCulture, out var prefixLength) && prefixLength > 0
            && prefixLength <= 8 * address.GetAddressBytes().Length)
            return (address, prefixLength, settings.Interface);
        throw new ResourceException($"{settings.Address} is not a valid IP address; expected a value such as 10.0.0.100/24");
    }
}
