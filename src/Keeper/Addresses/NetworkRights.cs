using System.Globalization;

namespace Membership.Keeper.Addresses;

/// <summary>Checks the Linux capabilities that the keeper needs to manage a virtual IP.</summary>
internal static class NetworkRights
{
    private const string EffectiveRights = "CapEff:";

    private static readonly (int Bit, string Name)[] Needed = [(12, "CAP_NET_ADMIN"), (13, "CAP_NET_RAW")];

    /// <exception cref="ResourceException">A required capability is missing. The message names it.</exception>
    public static void Expect()
    {
        var line = File.ReadLines("/proc/self/status").First(line => line.StartsWith(EffectiveRights, StringComparison.Ordinal));
        var rights = ulong.Parse(line.AsSpan(EffectiveRights.Length).Trim(), NumberStyles.HexNumber, CultureInfo.InvariantCulture);
        var missing = Needed.Where(right => (rights >> right.Bit & 1) == 0).Select(right => right.Name).ToList();
        if (missing.Count > 0) throw new ResourceException($"permission denied: membership-keeper cannot configure the network without {string.Join(" and ", missing)}; run it as root");
    }
}
