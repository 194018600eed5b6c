using System.Net;
using Membership.KeeperContract;

namespace Membership.Keeper.Addresses;

/// <summary>
/// An nftables guard that lets virtual IPs pass traffic only while the lease is valid. One guard covers all addresses started during the
/// same uninterrupted lease. It closes permanently when that lease expires.
/// </summary>
/// <remarks>
/// Only the <see cref="AddressGuardWorker"/> thread modifies a guard. Any thread may read the remaining lease or signal its expiry.
/// </remarks>
/// <param name="name">The name of the guard's nftables tables.</param>
/// <param name="leaseExpiryCount">The lease expiry count that identifies the lease this guard belongs to.</param>
internal sealed class AddressGuard(string name, LeasePage lease, long leaseExpiryCount)
{
    private const long NanosecondsPerMillisecond = 1_000_000;
    private const int AddressesInSummaryMax = 3;

    /// <summary>
    /// The minimum timeout in milliseconds. Older kernels round less than one tick down to 0, which means "never expires".
    /// </summary>
    private const int TimeoutMinMs = 10;

    /// <summary>A remaining time above this many milliseconds can only come from <see cref="LeasePage.UnlimitedDeadline"/>.</summary>
    private const long LimitedLeaseMaxMs = LeasePage.UnlimitedDeadline / NanosecondsPerMillisecond / 2;

    /// <summary>
    /// The reference count of each address. If two resources request the same address, the rejected one must not remove the other's guard.
    /// </summary>
    private readonly Dictionary<IPAddress, int> _referenceCounts = [];
    private readonly List<GuardedMac> _macs = [];   // One entry for each address that has a virtual MAC address.
    private readonly TaskCompletionSource<string> _failed = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private IReadOnlyList<GuardTable> _tables = [];   // The tables installed in the kernel.
    private IReadOnlyList<ListedTable> _listedTables = [];     // The installed tables as the kernel lists them, with their handles.
    private HashSet<IPAddress> _installedAddresses = [];         // The addresses in the installed tables.
    private bool _hasAddressChanges;                          // The installed addresses may differ from the requested ones.
    private bool _isPassingTraffic;
    private volatile bool _isExpired;

    /// <summary>
    /// The milliseconds for which the guarded addresses may still pass traffic on this node, or 0 if the lease has expired.
    /// </summary>
    public long RemainingLeaseMs
    {
        get
        {
            // Read the deadline before the expiry count: the writer increments the count before it stores the new deadline.
            var remaining = (lease.ReadDeadline() - LeasePage.MonotonicNowNs) / NanosecondsPerMillisecond;
            return _isExpired || lease.ExpiryCount != leaseExpiryCount ? 0 : Math.Max(remaining, 0);
        }
    }

    /// <summary>Completes with a reason if the kernel rejects an update of this guard.</summary>
    public Task<string> Failed => _failed.Task;

    /// <summary>The addresses that this guard must cover.</summary>
    public IReadOnlyCollection<IPAddress> Addresses => _referenceCounts.Keys;

    public IReadOnlyList<GuardedMac> Macs => _macs;

    /// <summary>The guarded addresses as a short list for log messages.</summary>
    public string AddressSummary =>
        _referenceCounts.Count > AddressesInSummaryMax
            ? $"{string.Join(", ", _referenceCounts.Keys.Take(AddressesInSummaryMax))} and "
              + $"{_referenceCounts.Count - AddressesInSummaryMax} more"
            : string.Join(", ", _referenceCounts.Keys);

    /// <summary>Whether the kernel currently passes traffic for the addresses, as far as this process knows.</summary>
    public bool IsPassingTraffic => _isPassingTraffic;

    /// <summary>Whether the guard is open and the kernel has the requested addresses, so that only the timeout needs renewing.</summary>
    public bool IsInSync => _isPassingTraffic && !_hasAddressChanges;

    /// <summary>The guard's tables that are installed in the kernel.</summary>
    public IReadOnlyList<GuardTable> Tables => _tables;

    /// <summary>The lease timeout that the last nftables transaction set, in milliseconds.</summary>
    public long CommittedTimeoutMs { get; private set; }

    /// <summary>Whether the lease is unlimited now and was also unlimited at the last transaction.</summary>
    public bool HasUnlimitedLease => CommittedTimeoutMs > LimitedLeaseMaxMs && RemainingLeaseMs > LimitedLeaseMaxMs;

    /// <summary>Whether the lease has become limited since the last transaction, or has grown by more than 10%.</summary>
    /// <remarks>
    /// A packet-based renewal must not extend the set element beyond the timeout that its transaction set. Otherwise a saved rule set could
    /// not be reloaded.
    /// </remarks>
    public bool IsCommittedTimeoutOutdated => CommittedTimeoutMs > LimitedLeaseMaxMs || RemainingLeaseMs > CommittedTimeoutMs * 1.1;

    /// <summary>Marks the lease as expired. The kernel closes the guard at the same moment on its own, through the timeout.</summary>
    public void MarkExpired() => _isExpired = true;

    public void MarkFailed(string reason) => _failed.TrySetResult(reason);

    /// <summary>Increments or decrements the reference count of an address.</summary>
    public void ChangeReferenceCount(GuardedAddress guarded, bool isWanted)
    {
        var (address, mac) = guarded;
        if (mac is not null && isWanted) _macs.Add(mac);
        else if (mac is not null) _macs.Remove(mac);
        _hasAddressChanges = true;
        var count = _referenceCounts.GetValueOrDefault(address) + (isWanted ? 1 : -1);
        if (count > 0) _referenceCounts[address] = count;
        else _referenceCounts.Remove(address);
    }

    /// <summary>Returns whether this guard uses the given kernel table, or is about to.</summary>
    public bool UsesTable(ListedTable found) =>
        (found.Name == name && _referenceCounts.Count > 0) || _macs.Exists(mac => found.Name == name + mac.TableSuffix);

    /// <summary>Whether the guard's tables were created or reset since <see cref="AreTablesIntact"/> last recorded their handles.</summary>
    public bool HasUnlistedTables => _listedTables.Count != _tables.Count;

    /// <summary>
    /// Returns whether all of the guard's tables still have the handles first seen after their creation. A table restored from a saved rule
    /// set has the right name but may contain other addresses.
    /// </summary>
    public bool AreTablesIntact(IReadOnlyList<ListedTable> all)
    {
        if (HasUnlistedTables) _listedTables = [.. all.Where(found => _tables.Any(table => table.Matches(found)))];
        return !HasUnlistedTables && _listedTables.All(all.Contains);
    }

    /// <summary>
    /// Discards the record of the installed tables, so that the next update recreates them. Used when the kernel has lost them.
    /// </summary>
    public void ResetTables() =>
        (_tables, _listedTables, _installedAddresses, _hasAddressChanges, _isPassingTraffic) = ([], [], [], true, false);

    /// <summary>
    /// Returns the transactions that close the guard if the lease was ended early. Each table has its own transaction, because it fails if
    /// that table has already timed out.
    /// </summary>
    public IEnumerable<byte[][]> BuildCloseTransactions()
    {
        if (!_isPassingTraffic || RemainingLeaseMs > 0) return [];
        _isPassingTraffic = false;
        return _tables.Select(static table => GuardTable.BuildTransaction([table.BuildDeleteLease()]));
    }

    /// <summary>
    /// Builds the transaction that guards the requested addresses for the remaining lease. It is empty if there is nothing to do.
    /// </summary>
    /// <remarks>The whole transaction fails if the guard has timed out in the meantime, so a late renewal cannot reopen it.</remarks>
    /// <param name="onCommitted">The callback that the caller must invoke after the transaction succeeds.</param>
    public byte[][] BuildUpdate(out Action onCommitted)
    {
        List<byte[]> messages = [];
        var tables = _hasAddressChanges ? AppendAddressChanges(messages) : _tables;
        var guarded = _hasAddressChanges ? [.. _referenceCounts.Keys] : _installedAddresses;
        // Read the remaining lease last, because the kernel starts the timeout only when it processes the message.
        var remaining = RemainingLeaseMs is >= TimeoutMinMs and var enough ? enough : 0;
        foreach (var table in tables)
        {
            if (_isPassingTraffic && _tables.Contains(table)) messages.Add(table.BuildDeleteLease());
            if (remaining > 0) messages.Add(table.BuildAddLease(remaining));
        }

        onCommitted = () =>
        {
            if (!tables.SequenceEqual(_tables)) _listedTables = [];
            CommittedTimeoutMs = remaining;
            (_tables, _installedAddresses, _hasAddressChanges, _isPassingTraffic) =
                (tables, guarded, false, remaining > 0 && tables.Count > 0);
        };
        return messages.Count == 0 ? [] : GuardTable.BuildTransaction(messages);
    }

    /// <summary>
    /// Appends the messages that synchronize the tables with the requested addresses. Returns the tables that will then exist.
    /// </summary>
    private IReadOnlyList<GuardTable> AppendAddressChanges(List<byte[]> messages)
    {
        if (_referenceCounts.Count == 0) return [];   // AddressGuardWorker deletes the tables along with those left by previous keepers.
        var families = _referenceCounts.Keys.Where(address => !_tables.Any(table => table.HandlesFamilyOf(address)))
            .Select(static address => address.AddressFamily)
            .Distinct();
        List<GuardTable> created = [.. families.SelectMany(family => GuardTable.ForFamily(family, name))];
        created.AddRange(_macs.Distinct().Where(mac => _tables.All(table => table.Mac != mac)).Select(mac => GuardTable.ForMac(mac, name)));
        messages.AddRange(created.SelectMany(static table => table.BuildCreate()));
        foreach (var table in (IEnumerable<GuardTable>)[.. _tables, .. created])
        {
            var added = _referenceCounts.Keys.Where(address => table.HandlesFamilyOf(address) && !_installedAddresses.Contains(address))
                .ToList();
            var removed = _installedAddresses.Where(address => table.HandlesFamilyOf(address) && !_referenceCounts.ContainsKey(address))
                .ToList();
            if (added.Count > 0) messages.Add(table.BuildAddAddresses(added));
            if (removed.Count > 0) messages.Add(table.BuildRemoveAddresses(removed));
        }

        return [.. _tables.Where(table => table.Mac is null || _macs.Contains(table.Mac)), .. created];
    }
}
