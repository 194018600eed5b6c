using System.Net;

namespace Membership.Keeper.Addresses;

/// <summary>Names a keeper's nftables tables, and identifies stale tables left by other keepers.</summary>
/// <param name="keeperId">An ID that distinguishes this keeper from others on the same host.</param>
internal sealed class GuardTableNames(string keeperId)
{
    /// <summary>The prefix of all guard tables. A leftover table for a single address has that address in hex after it.</summary>
    private const string CommonPrefix = "membership_";
    private const string Prefix = "membership_keeper_";

    private readonly string _ownPrefix = $"{Prefix}{keeperId}_";

    /// <summary>Returns the table name for the guard that belongs to the given lease expiry count.</summary>
    public string GetName(long leaseExpiryCount) => $"{_ownPrefix}{leaseExpiryCount}";

    /// <summary>
    /// Returns transactions that remove stale guards, left by a previous keeper or restored from a saved rule set. Their lease has expired,
    /// so they would block addresses that are held now.
    /// </summary>
    public IEnumerable<byte[][]> BuildCleanupTransactions(IReadOnlyList<ListedTable> all, IReadOnlyList<AddressGuard> held)
    {
        var others = all
            .Where(found => found.Name.StartsWith(CommonPrefix, StringComparison.Ordinal) && !held.Any(guard => guard.UsesTable(found)))
            .ToList();
        if (others.Count == 0) yield break;
        var addresses = held.SelectMany(static guard => guard.Addresses).Distinct().ToList();
        var perAddress = addresses.Select(static address => $"{CommonPrefix}{Convert.ToHexStringLower(address.GetAddressBytes())}")
            .ToHashSet();
        var macs = held.SelectMany(static guard => guard.Macs).ToList();
        var stale = others.Where(found => perAddress.Contains(found.Name) || found.Name.StartsWith(_ownPrefix, StringComparison.Ordinal)
                || macs.Exists(mac => found.Name.EndsWith(mac.TableSuffix, StringComparison.Ordinal)))
            .ToList();
        if (stale.Count > 0)
            yield return GuardTable.BuildTransaction(
                stale.Select(GuardTable.FromListed).OfType<GuardTable>().SelectMany(static table => table.BuildDelete()));

        // These nftables tables belong to another running keeper, or to one whose directory is gone. Remove only our own addresses from
        // them, which that keeper cannot be using.
        foreach (var table in others.Except(stale)
            .Where(static found => found.Name.StartsWith(Prefix, StringComparison.Ordinal))
            .Select(GuardTable.FromListed)
            .OfType<GuardTable>())
        {
            List<IPAddress> ownAddresses = [.. addresses.Where(table.HandlesFamilyOf)];
            if (ownAddresses.Count > 0)
                yield return GuardTable.BuildTransaction([table.BuildAddAddresses(ownAddresses), table.BuildRemoveAddresses(ownAddresses)]);
        }
    }
}
