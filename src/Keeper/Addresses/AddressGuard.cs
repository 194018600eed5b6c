using System.Net;
using Membership.KeeperContract;

namespace Membership.Keeper.Addresses;

/// <summary>One guard for all addresses that were given to this machine between the same two breaks of the lease: open until the next one, and never again.</summary>
/// <remarks>Only <see cref="AddressGuards"/> changes it, from its thread; what the lease says may be asked and told from any.</remarks>
/// <param name="name">Of its tables.</param>
/// <param name="breaks">How many breaks of the lease had been answered.</param>
internal sealed class AddressGuard(string name, LeasePage lease, long breaks)
{
    private const long NanosecondsPerMillisecond = 1_000_000;
    private const int NamesMax = 3;

    /// <summary>Older kernels round a timeout of less than one tick down to 0, which means "never".</summary>
    private const int TimeoutMin = 10;

    /// <summary>Only <see cref="LeasePage.Unlimited"/> leaves more than this.</summary>
    private const long LimitedMax = LeasePage.Unlimited / NanosecondsPerMillisecond / 2;

    /// <summary>By how many starts each address is wanted: the one that is refused must not take the guard away from the other.</summary>
    private readonly Dictionary<IPAddress, int> _wanted = [];
    private readonly TaskCompletionSource<string> _lost = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private IReadOnlyList<GuardTable> _tables = [];   // that the kernel has
    private IReadOnlyList<FoundTable> _seen = [];     // the same, as the kernel lists them
    private HashSet<IPAddress> _guarded = [];         // that are in them
    private bool _isChanged;                          // these are not those that are wanted
    private bool _isOpen;
    private volatile bool _letGo;

    /// <summary>Milliseconds for which its addresses may still answer here; 0: not any more.</summary>
    public long RestMilliseconds
    {
        get
        {
            // In this order: the page has the break before the new end.
            var rest = (lease.Read() - LeasePage.Now) / NanosecondsPerMillisecond;
            return _letGo || lease.Breaks != breaks ? 0 : Math.Max(rest, 0);
        }
    }

    /// <summary>Completes with a reason when the kernel refuses to guard its addresses.</summary>
    public Task<string> Lost => _lost.Task;

    /// <summary>Those that are to be guarded.</summary>
    public IReadOnlyCollection<IPAddress> Addresses => _wanted.Keys;

    /// <summary>The same for messages.</summary>
    public string Names => _wanted.Count > NamesMax ? $"{string.Join(", ", _wanted.Keys.Take(NamesMax))} and {_wanted.Count - NamesMax} more" : string.Join(", ", _wanted.Keys);

    /// <summary>The kernel lets them answer, as far as this process knows.</summary>
    public bool IsOpen => _isOpen;

    /// <summary>It is open, and the kernel has the wanted addresses: only the timeout needs renewing.</summary>
    public bool IsSettled => _isOpen && !_isChanged;

    /// <summary>The tables that the kernel has.</summary>
    public IReadOnlyList<GuardTable> Tables => _tables;

    /// <summary>The timeout that the last transaction gave the lease.</summary>
    public long CommittedMilliseconds { get; private set; }

    /// <summary>Whether the lease is unlimited now, and was so at the last transaction.</summary>
    public bool HasUnlimitedLease => CommittedMilliseconds > LimitedMax && RestMilliseconds > LimitedMax;

    /// <summary>Whether the lease has become limited since the last transaction, or longer than it was then.</summary>
    /// <remarks>
    /// Packets must not extend an element beyond the timeout that its transaction gave it, or a saved rule set could not be loaded again.
    /// </remarks>
    public bool HasOutgrownTimeout => CommittedMilliseconds > LimitedMax || RestMilliseconds > CommittedMilliseconds * 1.1;

    /// <summary>The lease is over. The kernel closes the guard at this very moment by itself.</summary>
    public void LetGo() => _letGo = true;

    public void Lose(string reason) => _lost.TrySetResult(reason);

    /// <summary>One start more, or less, wants an address to be guarded.</summary>
    public void Change(IPAddress address, bool isWanted)
    {
        _isChanged = true;
        var starts = _wanted.GetValueOrDefault(address) + (isWanted ? 1 : -1);
        if (starts > 0) _wanted[address] = starts;
        else _wanted.Remove(address);
    }

    /// <summary>That table guards its addresses, or is to.</summary>
    public bool Needs(FoundTable found) => found.Name == name && _wanted.Count > 0;

    /// <summary>Its tables were made or forgotten since <see cref="IsWhole"/> looked.</summary>
    public bool IsUnseen => _seen.Count != _tables.Count;

    /// <summary>All its tables are those that were there at the first look after they were made. One that somebody has loaded from a file has the right name, and other addresses.</summary>
    public bool IsWhole(IReadOnlyList<FoundTable> all)
    {
        if (IsUnseen) _seen = [.. all.Where(found => _tables.Any(table => table.Is(found)))];
        return !IsUnseen && _seen.All(all.Contains);
    }

    /// <summary>The kernel has lost its tables: all must be made anew.</summary>
    public void Forget() => (_tables, _seen, _guarded, _isChanged, _isOpen) = ([], [], [], true, false);

    /// <summary>Closes it when the lease was ended before its time, each table for itself: what the kernel has closed already refuses.</summary>
    public IEnumerable<byte[][]> Close()
    {
        if (!_isOpen || RestMilliseconds > 0) return [];
        _isOpen = false;
        return _tables.Select(static table => GuardTable.Transaction([table.End()]));
    }

    /// <summary>What the kernel must do to guard what is wanted for as long as the lease lasts now; none: nothing. Fails as a whole when the guard has closed itself meanwhile: what the lease has ended does not begin again.</summary>
    /// <param name="done">To be called when it has succeeded.</param>
    public byte[][] Update(out Action done)
    {
        List<byte[]> messages = [];
        var tables = _isChanged ? Change(messages) : _tables;
        var guarded = _isChanged ? [.. _wanted.Keys] : _guarded;
        // Last, because the kernel counts from the moment when it reads this.
        var rest = RestMilliseconds is >= TimeoutMin and var enough ? enough : 0;
        foreach (var table in tables)
        {
            if (_isOpen && _tables.Contains(table)) messages.Add(table.End());
            if (rest > 0) messages.Add(table.Begin(rest));
        }

        done = () =>
        {
            if (tables.Count != _tables.Count) _seen = [];
            CommittedMilliseconds = rest;
            (_tables, _guarded, _isChanged, _isOpen) = (tables, guarded, false, rest > 0 && tables.Count > 0);
        };
        return messages.Count == 0 ? [] : GuardTable.Transaction(messages);
    }

    /// <summary>Adds what makes the addresses in the tables those that are wanted; returns the tables that are there then.</summary>
    private IReadOnlyList<GuardTable> Change(List<byte[]> messages)
    {
        if (_wanted.Count == 0) return [];   // AddressGuards removes them as it does those of earlier keepers
        var families = _wanted.Keys.Where(address => !_tables.Any(table => table.Takes(address))).Select(static address => address.AddressFamily).Distinct();
        List<GuardTable> made = [.. families.SelectMany(family => GuardTable.For(family, name))];
        messages.AddRange(made.SelectMany(static table => table.Creation()));
        foreach (var table in (IEnumerable<GuardTable>)[.. _tables, .. made])
        {
            var added = _wanted.Keys.Where(address => table.Takes(address) && !_guarded.Contains(address)).ToList();
            var removed = _guarded.Where(address => table.Takes(address) && !_wanted.ContainsKey(address)).ToList();
            if (added.Count > 0) messages.Add(table.Add(added));
            if (removed.Count > 0) messages.Add(table.Remove(removed));
        }

        return [.. _tables, .. made];
    }
}
