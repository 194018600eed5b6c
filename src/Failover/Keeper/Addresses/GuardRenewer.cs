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

    /// <summary>Each table's renewal rules take a transaction. Hundreds of them in one round would let the guard time out.</summary>
    private const int InstallationsPerRound = 16;

    // A null value means that the kernel rejected the renewal rules.
    private readonly Dictionary<GuardTable, LoopbackGuardRenewal?> _renewalsByTable = [];
    private Task _closing = Task.CompletedTask;
    private int _consecutiveFailures;

    /// <summary>Tries to renew the guard without a transaction. Returns false if a transaction is needed.</summary>
    public bool TryRenew(NftablesConnection filter)
    {
        if (!guard.IsInSync) return false;
        // An unlimited lease needs no renewal, and no packet could select a long enough timeout. Only check that the element still exists.
        if (guard.HasUnlimitedLease) return guard.Tables.All(table => filter.QueryElementRemainingMs(table.BuildLeaseQuery()) is not null);
        if (guard.IsCommittedTimeoutOutdated) return false;

        foreach (var table in _renewalsByTable.Keys.Except(guard.Tables).ToList()) Remove(table);
        foreach (var table in guard.Tables.Except(_renewalsByTable.Keys).Take(InstallationsPerRound).ToList()) Install(filter, table);
        var renewals = guard.Tables.Select(_renewalsByTable.GetValueOrDefault).ToList();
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

    private void Install(NftablesConnection filter, GuardTable table)
    {
        try
        {
            _renewalsByTable[table] = LoopbackGuardRenewal.Install(filter, table);
        }
        catch (ResourceException e)
        {
            LogFallback($"the kernel rejected the rules for packet-based renewal: {e.Message}");
            _renewalsByTable[table] = null;
        }
    }

    private void Remove(GuardTable table)
    {
        _renewalsByTable.Remove(table, out var renewal);
        if (renewal is not null) _closing = CloseAsync(_closing, renewal);
    }

    /// <summary>Closing a packet socket waits for all CPUs. That must neither delay the next renewal nor occupy many threads.</summary>
    private static async Task CloseAsync(Task previous, LoopbackGuardRenewal renewal)
    {
        await previous.ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
        renewal.Dispose();
    }

    private void LogFallback(string reason) =>
        log($"the lease guard for {guard.AddressSummary} now uses nftables transactions for renewal, which can stall nft on a large rule "
            + $"set: {reason}");
}
