using System.Net;

namespace Membership.Keeper.Addresses;

/// <summary>Names a keeper's nftables tables, and identifies stale tables left by other keepers.</summary>
/// <param name="keeper">An ID that distinguishes this keeper from others on the same host.</param>
internal sealed class GuardNames(string keeper)
{
    /// <summary>The table name prefix of the first release, which had tables for each address and appended the address in hex.</summary>
    private const string Old = "membership_";
    private const string New = "membership_keeper_";

    private readonly string _own = $"{New}{keeper}_";

    /// <summary>Returns the table name for the guard that belongs to the given lease expiry count.</summary>
    public string Of(long breaks) => $"{_own}{breaks}";

    /// <summary>Returns transactions that remove stale guards, left by a previous keeper or restored from a saved rule set. Their lease has expired, so they would block addresses that are held now.</summary>
    public IEnumerable<byte[][]> Leftovers(IReadOnlyList<FoundTable> all, IReadOnlyList<AddressGuard> held)
    {
        var others = all.Where(found => found.Name.StartsWith(Old, StringComparison.Ordinal) && !held.Any(guard => guard.Needs(found))).ToList();
        if (others.Count == 0) yield break;
        var addresses = held.SelectMany(static guard => guard.Addresses).Distinct().ToList();
        var perAddress = addresses.Select(static address => $"{Old}{Convert.ToHexStringLower(address.GetAddressBytes())}").ToHashSet();
        var useless = others.Where(found => perAddress.Contains(found.Name) || found.Name.StartsWith(_own, StringComparison.Ordinal)).ToList();
        if (useless.Count > 0) yield return GuardTable.Transaction(useless.Select(GuardTable.Of).OfType<GuardTable>().SelectMany(static table => table.Deletion()));

        // These tables belong to another running keeper or to one whose directory is gone. Remove only our addresses, which it cannot hold.
        foreach (var table in others.Except(useless).Where(static found => found.Name.StartsWith(New, StringComparison.Ordinal)).Select(GuardTable.Of).OfType<GuardTable>())
        {
            List<IPAddress> here = [.. addresses.Where(table.Takes)];
            if (here.Count > 0) yield return GuardTable.Transaction([table.Add(here), table.Remove(here)]);
        }
    }
}
