using System.Net;
using Membership.KeeperContract;

namespace Membership.Keeper.Addresses;

/// <summary>Creates, renews and removes the keeper's nftables address guards on a dedicated thread. Changes that arrive during a transaction are batched into the next one, so hundreds of addresses cost little more than one.</summary>
/// <param name="keeper">An ID that distinguishes this keeper's tables from those of other keepers on the same host.</param>
/// <param name="say">Writes a message to the keeper's log.</param>
internal sealed class AddressGuards(string keeper, LeasePage lease, Action<string> say)
{
    /// <summary>A transaction slower than this is repeated immediately. The kernel starts the timeout when the call ends, so a slow call would outlast the lease.</summary>
    private static readonly TimeSpan Slack = TimeSpan.FromMilliseconds(10);
    private const int ShortestPace = 10;
    private const int LongestPace = 250;

    private readonly GuardNames _names = new(keeper);
    private readonly Lock _gate = new();
    private readonly Bell _bell = new();
    private readonly List<AddressGuard> _held = [];   // Guards that have addresses. Used only on the worker thread.
    private readonly Dictionary<AddressGuard, GuardRenewals> _renewals = [];   // One entry for each guard in _held.
    private List<Change> _changes = [];
    private (long Breaks, AddressGuard Guard)? _latest;
    private bool _isRunning;

    private sealed record Change(AddressGuard Guard, IReadOnlyList<IPAddress> Addresses, bool IsWanted, TaskCompletionSource Done);

    /// <summary>Returns the guard for addresses that are started at the given lease expiry count, creating it if necessary.</summary>
    public AddressGuard After(long breaks)
    {
        lock (_gate)
        {
            if (_latest is not { } latest || latest.Breaks != breaks) _latest = latest = (breaks, new AddressGuard(_names.Of(breaks), lease, breaks));
            return latest.Guard;
        }
    }

    /// <summary>Adds addresses to a guard or removes them. Completes when the kernel has applied the change.</summary>
    /// <exception cref="ResourceException">The kernel rejected the change.</exception>
    public Task ChangeAsync(AddressGuard guard, IReadOnlyList<IPAddress> addresses, bool isWanted)
    {
        var change = new Change(guard, addresses, isWanted, new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously));
        lock (_gate)
        {
            _changes.Add(change);
            if (!_isRunning) new Thread(Run) { IsBackground = true, Name = "guards" }.Start();
            _isRunning = true;
        }

        _bell.Ring();
        return change.Done.Task;
    }

    private void Run()
    {
        PacketFilter? filter = null;
        while (true)
        {
            List<Change> changes;
            lock (_gate) (changes, _changes) = (_changes, []);
            var isLate = false;
            try
            {
                isLate = Renew(filter ??= new PacketFilter(), changes);
            }
            catch (ResourceException e)
            {
                Refuse(changes, e.Message);
            }

            if (!isLate) _bell.Wait(_held.Count == 0 ? Timeout.Infinite : Pace(_held.Max(static guard => guard.RestMilliseconds)));
        }
    }

    private static int Pace(long rest) => rest == 0 ? LongestPace : (int)Math.Clamp(rest / 4, ShortestPace, LongestPace);

    /// <summary>Applies pending changes and renews all guards. Returns true if the round must be repeated immediately, for example after a slow transaction.</summary>
    private bool Renew(PacketFilter filter, List<Change> changes)
    {
        foreach (var change in changes)
        {
            foreach (var address in change.Addresses) change.Guard.Change(address, change.IsWanted);
            if (_held.Contains(change.Guard)) continue;
            _held.Add(change.Guard);
            _renewals.Add(change.Guard, new GuardRenewals(change.Guard, say));
        }

        // Reloading a saved rule set can restore stale tables and delete the current ones.
        var all = filter.IsChangedByOthers() || changes.Count > 0 ? filter.Tables() : null;
        var isLate = changes.Count > 0 && all is null;   // The listing failed, so repeat the round to find stale tables.
        foreach (var guard in _held)
        {
            if ((all is null || guard.IsWhole(all)) && guard.RestMilliseconds > 0 && _renewals[guard].TryRenew(filter)) continue;
            var began = TimeProvider.System.GetTimestamp();
            var errno = Renew(filter, guard, all);
            isLate |= errno == 0 && guard.RestMilliseconds > 0 && TimeProvider.System.GetElapsedTime(began) > Slack;
            if (errno != 0) Fail(guard, changes, $"nftables rejected the lease guard for the address: {Posix.Describe(errno)}");
        }

        foreach (var leftover in all is null ? [] : _names.Leftovers(all, _held))
        {
            if (filter.Commit(leftover) is not 0 and var errno) Refuse(changes.Where(static change => !change.IsWanted), $"cannot remove the address's nftables guard: {Posix.Describe(errno)}");
        }

        foreach (var change in changes) change.Done.TrySetResult();
        foreach (var guard in _held.FindAll(static guard => guard.Addresses.Count == 0))
        {
            _held.Remove(guard);
            if (_renewals.Remove(guard, out var renewals)) renewals.Dispose();
        }

        return isLate;
    }

    /// <summary>Updates one guard by transaction, recreating its tables if necessary. Returns 0 or an errno.</summary>
    private int Renew(PacketFilter filter, AddressGuard guard, IReadOnlyList<FoundTable>? all)
    {
        var wasOpen = guard.IsOpen;
        if (all is null || guard.IsWhole(all))
        {
            foreach (var transaction in guard.Close()) _ = filter.Commit(transaction);
            if (Commit(filter, guard) == 0) return 0;
            all = filter.Tables();
        }

        // Recreating the guard is safe: it opens only if the lease never expired, and then no other node can own the addresses.
        var isWhole = all is null || guard.IsWhole(all);
        guard.Forget();
        if (Commit(filter, guard) is not 0 and var refusal) return refusal;
        if (!wasOpen) return 0;
        if (!isWhole) say($"restored the nftables guard for {guard.Names}, which had been removed (for example by nft flush ruleset)");
        // The kernel rounds timeouts, so a guard may close slightly before the lease expires. That case is not logged.
        else if (guard.RestMilliseconds > Slack.TotalMilliseconds) say($"traffic for {guard.Names} was blocked briefly: the keeper was starved of CPU or restarted, and did not renew the nftables guard in time");
        return 0;
    }

    private static int Commit(PacketFilter filter, AddressGuard guard)
    {
        var transaction = guard.Update(out var done);
        if (transaction.Length > 0 && filter.Commit(transaction) is not 0 and var errno) return errno;
        done();
        if (guard.IsUnseen && filter.Tables() is { } all) _ = guard.IsWhole(all);
        return 0;
    }

    private static void Fail(AddressGuard guard, List<Change> changes, string reason)
    {
        var refused = changes.Where(change => change.Guard == guard).ToList();
        // A rejected caller never removes its addresses, so release its references here.
        foreach (var address in refused.Where(static change => change.IsWanted).SelectMany(static change => change.Addresses)) guard.Change(address, isWanted: false);
        Refuse(refused, reason);
        guard.Forget();
        if (guard.Addresses.Count > 0) guard.Lose(reason);
    }

    private static void Refuse(IEnumerable<Change> changes, string reason)
    {
        foreach (var change in changes) change.Done.TrySetException(new ResourceException(reason));
    }
}
