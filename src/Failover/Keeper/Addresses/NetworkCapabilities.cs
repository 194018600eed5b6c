using Membership.Linux;

namespace Membership.Keeper.Addresses;

/// <summary>Checks the Linux capabilities that the keeper needs to manage a virtual IP.</summary>
internal static class NetworkCapabilities
{
    private static readonly (int Bit, string Name)[] Required = [(12, "CAP_NET_ADMIN"), (13, "CAP_NET_RAW")];

    /// <exception cref="ResourceException">A required capability is missing. The message names it.</exception>
    public static void Require()
    {
        if (Required.Where(static each => !OwnCapabilities.Has(each.Bit)).Select(static each => each.Name).ToList() is [_, ..] missing)
            throw new ResourceException(
                $"permission denied: membership-keeper cannot configure the network without {string.Join(" and ", missing)}; "
                + $"run it as root");
    }
}
