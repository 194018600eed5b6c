using System.Net;
using Membership.KeeperContract;

namespace Membership.Keeper.Addresses;

/// <summary>Makes, renews and removes the guards of one keeper, with a thread of its own. What comes while the kernel is busy goes into its next transaction, so that hundreds of addresses cost little more than one.</summary>
/// <param name="keeper">Tells the tables of this keeper from those of others on the same machine.</param>
/// <param name="say">Takes a sentence for the operator.</param>
internal sealed class AddressGuards(string keeper, LeasePage lease, Action<string> say)
{
    /// <summary>After a call that took longer the kernel is told again at once, because it counts from the end of the call.</summary>
    private static readonly TimeSpan Slack = TimeSpan.FromMilliseconds(10);
    private const int ShortestPace = 10;
    private const int LongestPace = 250;

    private readonly GuardNames _names = new(keeper);
    private readonly Lock _gate = new();
    private readonly Bell _bell = new();
    private readonly List<AddressGuard> _held = [];   // with addresses; only the thread uses it
    private readonly Dictionary<AddressGuard, GuardRenewals> _renewals = [];   // one for each held guard
    private List<Change> _changes = [];
    private (long Breaks, AddressGuard Guard)? _latest;
    private bool _isRunning;

    private sealed record Change(AddressGuard Guard, IReadOnlyList<IPAddress> Addresses, bool IsWanted, TaskCompletionSource Done);

    /// <summary>The guard of what is started when so many breaks of the lease have been answered.</summary>
    public AddressGuard After(long breaks)
    {
        lock (_gate)
        {
            if (_latest is not { } latest || latest.Breaks != breaks) _latest = latest = (breaks, new AddressGuard(_names.Of(breaks), lease, breaks));
            return latest.Guard;
        }
    }

    /// <summary>Returns when the kernel guards these addresses, or does so no longer.</summary>
    /// <exception cref="ResourceException">It refuses.</exception>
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

    /// <summary>True: the kernel was told too slowly, so that it must be told again.</summary>
    private bool Renew(PacketFilter filter, List<Change> changes)
    {
        foreach (var change in changes)
        {
            foreach (var address in change.Addresses) change.Guard.Change(address, change.IsWanted);
            if (_held.Contains(change.Guard)) continue;
            _held.Add(change.Guard);
            _renewals.Add(change.Guard, new GuardRenewals(change.Guard, say));
        }

        // Whoever loads rules from a file may bring back tables of another time, and take away those of now.
        var all = filter.IsChangedByOthers() || changes.Count > 0 ? filter.Tables() : null;
        var isLate = changes.Count > 0 && all is null;   // then leftovers are looked for once more
        foreach (var guard in _held)
        {
            if ((all is null || guard.IsWhole(all)) && guard.RestMilliseconds > 0 && _renewals[guard].TryRenew(filter)) continue;
            var began = TimeProvider.System.GetTimestamp();
            var errno = Renew(filter, guard, all);
            isLate |= errno == 0 && guard.RestMilliseconds > 0 && TimeProvider.System.GetElapsedTime(began) > Slack;
            if (errno != 0) Fail(guard, changes, $"the kernel's packet filter refuses to guard it: {Posix.Describe(errno)}");
        }

        foreach (var leftover in all is null ? [] : _names.Leftovers(all, _held))
        {
            if (filter.Commit(leftover) is not 0 and var errno) Refuse(changes.Where(static change => !change.IsWanted), $"its guard cannot be removed: {Posix.Describe(errno)}");
        }

        foreach (var change in changes) change.Done.TrySetResult();
        foreach (var guard in _held.FindAll(static guard => guard.Addresses.Count == 0))
        {
            _held.Remove(guard);
            if (_renewals.Remove(guard, out var renewals)) renewals.Dispose();
        }

        return isLate;
    }

    /// <summary>Tells the kernel what one guard needs; 0 or an errno.</summary>
    private int Renew(PacketFilter filter, AddressGuard guard, IReadOnlyList<FoundTable>? all)
    {
        var wasOpen = guard.IsOpen;
        if (all is null || guard.IsWhole(all))
        {
            foreach (var transaction in guard.Close()) _ = filter.Commit(transaction);
            if (Commit(filter, guard) == 0) return 0;
            all = filter.Tables();
        }

        // The lease has had no break, so nobody else can have the addresses: they may answer again.
        var isWhole = all is null || guard.IsWhole(all);
        guard.Forget();
        if (Commit(filter, guard) is not 0 and var refusal) return refusal;
        if (!wasOpen) return 0;
        if (!isWhole) say($"the guard of {guard.Names} had been removed from the packet filter, as by nft flush ruleset; it is back");
        // The kernel rounds: at the end of each lease it may close a little before this clock.
        else if (guard.RestMilliseconds > Slack.TotalMilliseconds) say($"{guard.Names} was silent for a moment: this keeper had no processor or was started anew, and could not renew the guard in time");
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
        // Who is refused does not take it back.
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
