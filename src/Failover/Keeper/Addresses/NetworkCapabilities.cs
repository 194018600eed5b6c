using System.Globalization;

namespace Membership.Keeper.Addresses;

/// <summary>Checks the Linux capabilities that the keeper needs to manage a virtual IP.</summary>
internal static class NetworkCapabilities
{
    private const string EffectiveCapabilitiesField = "CapEff:";

    private static readonly (int Bit, string Name)[] Required = [(12, "CAP_NET_ADMIN"), (13, "CAP_NET_RAW")];

    /// <summary>The keeper never changes its capabilities, so they are read once.</summary>
    private static readonly Lazy<List<string>> Missing = new(ListMissing, LazyThreadSafetyMode.PublicationOnly);

    /// <exception cref="ResourceException">A required capability is missing. The message names it.</exception>
    public static void Require()
    {
        if (Missing.Value is { Count: > 0 } missing)
            throw new ResourceException(
                $"permission denied: membership-keeper cannot configure the network without {string.Join(" and ", missing)}; "
                + $"run it as root");
    }

    private static List<string> ListMissing()
    {
        var line = File.ReadLines("/proc/self/status").First(line => line.StartsWith(EffectiveCapabilitiesField, StringComparison.Ordinal));
        var capabilities = ulong.Parse(
            line.AsSpan(EffectiveCapabilitiesField.Length).Trim(), NumberStyles.HexNumber, CultureInfo.InvariantCulture);
        return [.. Required.Where(capability => (capabilities >> capability.Bit & 1) == 0).Select(capability => capability.Name)];
    }
}
