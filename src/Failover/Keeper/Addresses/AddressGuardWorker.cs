using Membership.KeeperContract;
using Membership.Linux;

namespace Membership.Keeper.Addresses;

/// <summary>
/// Creates, renews and removes the keeper's nftables address guards on a dedicated thread. Changes that arrive during a transaction are
/// batched into the next one, so hundreds of addresses cost little more than one.
/// </summary>
/// <param name="keeperId">An ID that distinguishes this keeper's tables from those of other keepers on the same host.</param>
/// <param name="log">Writes a message to the keeper's log.</param>
internal sealed class AddressGuardWorker(string keeperId, LeasePage lease, Action<string> log)
{
    /// <summary>
    /// A transaction slower than this is repeated immediately. The kernel starts the timeout when the call ends, so a slow call would
    /// outlast the lease.
    /// </summary>
    private static readonly TimeSpan TransactionDelayMax = TimeSpan.FromMilliseconds(10);
    private const int RenewalIntervalMinMs = 10;
    private const int RenewalIntervalMaxMs = 250;

    private readonly GuardTableNames _names = new(keeperId);
    private readonly Lock _gate = new();
    private readonly WakeSignal _wake = new();
    private readonly List<AddressGuard> _activeGuards = [];   // Guards that have addresses. Used only on the worker thread.
    private readonly Dictionary<AddressGuard, GuardRenewer> _renewers = [];   // One entry for each guard in _held.
    private List<AddressChange> _pendingChanges = [];
    private (long LeaseExpiryCount, AddressGuard Guard)? _latestGuard;
    private bool _isRunning;
    private int _postponementCount;

    private sealed record AddressChange(
        AddressGuard Guard, IReadOnlyList<GuardedAddress> Addresses, bool IsWanted, TaskCompletionSource Done);

    /// <summary>Returns the guard for addresses that are started at the given lease expiry count, creating it if necessary.</summary>
    public AddressGuard GetGuard(long leaseExpiryCount)
    {
        lock (_gate)
        {
            if (_latestGuard is not { } latest || latest.LeaseExpiryCount != leaseExpiryCount)
                _latestGuard = latest = (leaseExpiryCount, new AddressGuard(_names.GetName(leaseExpiryCount), lease, leaseExpiryCount));
            return latest.Guard;
        }
    }

    /// <summary>Adds addresses to a guard or removes them. Completes when the kernel has applied the change.</summary>
    /// <exception cref="ResourceException">The kernel rejected the change.</exception>
    public Task ChangeAddressesAsync(AddressGuard guard, IReadOnlyList<GuardedAddress> addresses, bool isWanted)
    {
        var change =
            new AddressChange(guard, addresses, isWanted, new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously));
        lock (_gate)
        {
            _pendingChanges.Add(change);
            if (!_isRunning) new Thread(Run) { IsBackground = true, Name = "guards" }.Start();
            _isRunning = true;
            if (_postponementCount == 0) _wake.Set();
        }

        return change.Done.Task;
    }

    /// <summary>Collects the changes for one transaction until the result is disposed. Renewals continue meanwhile.</summary>
    public IDisposable PostponeChanges()
    {
        lock (_gate) _postponementCount++;
        return new Postponement(this);
    }

    private sealed class Postponement(AddressGuardWorker worker) : IDisposable
    {
        public void Dispose()
        {
            lock (worker._gate) worker._postponementCount--;
            worker._wake.Set();
        }
    }

    private void Run()
    {
        NftablesConnection? filter = null;
        while (true)
        {
            List<AddressChange> changes = [];
            lock (_gate)
            {
                if (_postponementCount == 0) (changes, _pendingChanges) = (_pendingChanges, changes);
            }

            var mustRepeat = false;
            try
            {
                mustRepeat = ApplyChangesAndRenewAll(filter ??= new NftablesConnection(), changes);
            }
            catch (ResourceException e)
            {
                RejectChanges(changes, e.Message);
            }

            if (!mustRepeat)
                _wake.Wait(_activeGuards.Count == 0
                    ? Timeout.Infinite
                    : GetRenewalInterval(_activeGuards.Max(static guard => guard.RemainingLeaseMs)));
        }
    }

    private static int GetRenewalInterval(long remainingMs) =>
        remainingMs == 0 ? RenewalIntervalMaxMs : (int)Math.Clamp(remainingMs / 4, RenewalIntervalMinMs, RenewalIntervalMaxMs);

    /// <summary>
    /// Applies pending changes and renews all guards. Returns true if the round must be repeated immediately, for example after a slow
    /// transaction.
    /// </summary>
    private bool ApplyChangesAndRenewAll(NftablesConnection filter, List<AddressChange> changes)
    {
        foreach (var change in changes)
        {
            foreach (var address in change.Addresses) change.Guard.ChangeReferenceCount(address, change.IsWanted);
            if (_activeGuards.Contains(change.Guard)) continue;
            _activeGuards.Add(change.Guard);
            _renewers.Add(change.Guard, new GuardRenewer(change.Guard, log));
        }

        // Reloading a saved rule set can restore stale tables and delete the current ones.
        var all = filter.WasRuleSetChangedExternally() || changes.Count > 0 ? filter.ListTables() : null;
        var mustRepeat = changes.Count > 0 && all is null;   // The listing failed, so repeat the round to find stale tables.
        foreach (var guard in _activeGuards)
        {
            if ((all is null || guard.AreTablesIntact(all)) && guard.RemainingLeaseMs > 0 && _renewers[guard].TryRenew(filter)) continue;
            var began = LeasePage.MonotonicNowNs;
            var errno = RenewByTransaction(filter, guard, all);
            mustRepeat |= errno == 0 && guard.RemainingLeaseMs > 0
                && LeasePage.MonotonicNowNs - began > TransactionDelayMax.TotalNanoseconds;
            if (errno != 0) MarkGuardFailed(guard, changes, $"nftables rejected the lease guard for the address: {Libc.Describe(errno)}");
        }

        foreach (var leftover in all is null ? [] : _names.BuildCleanupTransactions(all, _activeGuards))
        {
            if (filter.Commit(leftover) is not 0 and var errno)
                RejectChanges(
                    changes.Where(static change => !change.IsWanted),
                    $"cannot remove the address's nftables guard: {Libc.Describe(errno)}");
        }

        foreach (var change in changes) change.Done.TrySetResult();
        foreach (var guard in _activeGuards.FindAll(static guard => guard.Addresses.Count == 0))
        {
            _activeGuards.Remove(guard);
            if (_renewers.Remove(guard, out var renewals)) renewals.Dispose();
        }

        return mustRepeat;
    }

    /// <summary>Updates one guard by transaction, recreating its tables if necessary. Returns 0 or an errno.</summary>
    private int RenewByTransaction(NftablesConnection filter, AddressGuard guard, IReadOnlyList<ListedTable>? all)
    {
        var wasOpen = guard.IsPassingTraffic;
        if (all is null || guard.AreTablesIntact(all))
        {
            foreach (var transaction in guard.BuildCloseTransactions()) _ = filter.Commit(transaction);
            if (CommitGuardUpdate(filter, guard) == 0) return 0;
            all = filter.ListTables();
        }

        // Recreating the guard is safe: it opens only if the lease never expired, and then no other node can own the addresses.
        var isIntact = all is null || guard.AreTablesIntact(all);
        guard.ResetTables();
        if (CommitGuardUpdate(filter, guard) is not 0 and var recreateErrno) return recreateErrno;
        if (!wasOpen) return 0;
        if (!isIntact)
            log($"restored the nftables guard for {guard.AddressSummary}, which had been removed (for example by nft flush ruleset)");
        // The kernel rounds timeouts, so a guard may close slightly before the lease expires. That case is not logged.
        else if (guard.RemainingLeaseMs > TransactionDelayMax.TotalMilliseconds)
            log($"traffic for {guard.AddressSummary} was blocked briefly: the keeper was starved of CPU or restarted, "
                + $"and did not renew the nftables guard in time");
        return 0;
    }

    private static int CommitGuardUpdate(NftablesConnection filter, AddressGuard guard)
    {
        var transaction = guard.BuildUpdate(out var onCommitted);
        if (transaction.Length > 0 && filter.Commit(transaction) is not 0 and var errno) return errno;
        onCommitted();
        if (guard.HasUnlistedTables && filter.ListTables() is { } all) _ = guard.AreTablesIntact(all);
        return 0;
    }

    private static void MarkGuardFailed(AddressGuard guard, List<AddressChange> changes, string reason)
    {
        var refused = changes.Where(change => change.Guard == guard).ToList();
        // A rejected caller never removes its addresses, so release its references here.
        foreach (var address in refused.Where(static change => change.IsWanted).SelectMany(static change => change.Addresses))
            guard.ChangeReferenceCount(address, isWanted: false);
        RejectChanges(refused, reason);
        guard.ResetTables();
        if (guard.Addresses.Count > 0) guard.MarkFailed(reason);
    }

    private static void RejectChanges(IEnumerable<AddressChange> changes, string reason)
    {
        foreach (var change in changes) change.Done.TrySetException(new ResourceException(reason));
    }
}
