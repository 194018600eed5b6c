namespace Membership.Keeper.Addresses;

/// <summary>Decides whether the lease of one guard can be renewed without a transaction, and does so.</summary>
/// <remarks>Every transaction restarts the listings of other programs, so that <c>nft</c> would never finish on a large rule set.</remarks>
/// <param name="say">Takes a sentence for the operator.</param>
internal sealed class GuardRenewals(AddressGuard guard, Action<string> say) : IDisposable
{
    /// <summary>A single failure is normal on a busy host, and so are a few at the end of a lease.</summary>
    private const int FailuresUntilLogged = 20;

    private readonly Dictionary<GuardTable, PacketRenewal?> _tables = [];   // null: the kernel has refused the rules
    private int _failures;

    /// <summary>False if the guard needs a transaction.</summary>
    public bool TryRenew(PacketFilter filter)
    {
        if (!guard.IsSettled) return false;
        // No step is long enough for an unlimited lease, and its timeout does not need renewing.
        if (guard.HasUnlimitedLease) return guard.Tables.All(table => filter.Remaining(table.LeaseQuestion()) is not null);
        if (guard.HasOutgrownTimeout) return false;

        foreach (var table in _tables.Keys.Except(guard.Tables).ToList()) Remove(table);
        var renewals = guard.Tables.Select(table => For(filter, table)).ToList();
        if (renewals.Contains(null)) return false;
        var isRenewed = renewals.OfType<PacketRenewal>()
            .All(each => each.TryRenew(() => guard.RestMilliseconds, guard.CommittedMilliseconds));
        _failures = isRenewed ? 0 : _failures + 1;
        if (_failures == FailuresUntilLogged) SayFallback("frames on the interface lo do not renew it; check that lo is up");
        return isRenewed;
    }

    public void Dispose()
    {
        foreach (var table in _tables.Keys.ToList()) Remove(table);
    }

    private PacketRenewal? For(PacketFilter filter, GuardTable table)
    {
        if (_tables.TryGetValue(table, out var known)) return known;
        try
        {
            return _tables[table] = PacketRenewal.Install(filter, table);
        }
        catch (ResourceException e)
        {
            SayFallback($"the kernel refuses to renew it by packets: {e.Message}");
            return _tables[table] = null;
        }
    }

    private void Remove(GuardTable table)
    {
        _tables.Remove(table, out var renewal);
        renewal?.Dispose();
    }

    private void SayFallback(string reason) =>
        say($"the guard of {guard.Names} is renewed by nftables transactions, which can stall nft on a large rule set: {reason}");
}
