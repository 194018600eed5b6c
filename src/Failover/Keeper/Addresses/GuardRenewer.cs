namespace Membership.Keeper.Addresses;

/// <summary>
/// Renews an address guard's timeout with loopback packets instead of an nftables transaction, whenever that is possible.
/// </summary>
/// <remarks>
/// Every transaction makes other programs restart their rule listing, so <c>nft</c> would never finish listing a large rule set.
/// </remarks>
/// <param name="log">Writes a message to the keeper's log.</param>
internal sealed class GuardRenewer(AddressGuard guard, Action<string> log) : IDisposable
{
    /// <summary>
    /// The number of consecutive failures before a warning is logged. One failure is normal on a busy host, as are a few just before the
    /// lease expires.
    /// </summary>
    private const int FailuresUntilLogged = 20;

    // A null value means that the kernel rejected the renewal rules.
    private readonly Dictionary<GuardTable, LoopbackGuardRenewal?> _renewalsByTable = [];
    private int _consecutiveFailures;

    /// <summary>Tries to renew the guard without a transaction. Returns false if a transaction is needed.</summary>
    public bool TryRenew(NftablesConnection filter)
    {
        if (!guard.IsInSync) return false;
        // An unlimited lease needs no renewal, and no packet could select a long enough timeout. Only check that the element still exists.
        if (guard.HasUnlimitedLease) return guard.Tables.All(table => filter.QueryElementRemainingMs(table.BuildLeaseQuery()) is not null);
        if (guard.IsCommittedTimeoutOutdated) return false;

        foreach (var table in _renewalsByTable.Keys.Except(guard.Tables).ToList()) Remove(table);
        var renewals = guard.Tables.Select(table => GetOrInstallRenewal(filter, table)).ToList();
        if (renewals.Contains(null)) return false;
        var isRenewed = renewals.OfType<LoopbackGuardRenewal>()
            .All(each => each.TryRenew(() => guard.RemainingLeaseMs, guard.CommittedTimeoutMs));
        _consecutiveFailures = isRenewed ? 0 : _consecutiveFailures + 1;
        if (_consecutiveFailures == FailuresUntilLogged)
            LogFallback("renewal packets on the loopback interface have no effect; check that lo is up");
        return isRenewed;
    }

    public void Dispose()
    {
        foreach (var table in _renewalsByTable.Keys.ToList()) Remove(table);
    }

    private LoopbackGuardRenewal? GetOrInstallRenewal(NftablesConnection filter, GuardTable table)
    {
        if (_renewalsByTable.TryGetValue(table, out var known)) return known;
        try
        {
            return _renewalsByTable[table] = LoopbackGuardRenewal.Install(filter, table);
        }
        catch (ResourceException e)
        {
            LogFallback($"the kernel rejected the rules for packet-based renewal: {e.Message}");
            return _renewalsByTable[table] = null;
        }
    }

    private void Remove(GuardTable table)
    {
        _renewalsByTable.Remove(table, out var renewal);
        renewal?.Dispose();
    }

    private void LogFallback(string reason) =>
        log($"the lease guard for {guard.AddressSummary} now uses nftables transactions for renewal, which can stall nft on a large rule "
            + $"set: {reason}");
}
