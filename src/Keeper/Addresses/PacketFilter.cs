namespace Membership.Keeper.Addresses;

/// <summary>A connection to the kernel's nftables that also detects rule set changes made by other programs. Not thread-safe.</summary>
internal sealed class PacketFilter : IDisposable
{
    private readonly Netlink _kernel = new(Netlink.Netfilter);
    private uint _changes;

    /// <summary>Returns whether another program may have changed the rule set since the last call.</summary>
    public bool IsChangedByOthers()
    {
        var before = _changes;
        var errno = _kernel.Exchange((_, answer) => _changes = GuardTable.ReadChanges(answer), GuardTable.ChangesQuestion());
        return errno != 0 || _changes != before;
    }

    /// <summary>Commits a transaction. Returns 0, or the errno with which the kernel rejected it.</summary>
    public int Commit(byte[][] transaction)
    {
        var errno = _kernel.Exchange(transaction);
        if (errno == 0) _changes++;
        return errno;
    }

    /// <summary>Lists all nftables tables, whoever owns them. Returns null if the listing failed and must be retried.</summary>
    public IReadOnlyList<FoundTable>? Tables()
    {
        List<FoundTable> tables = [];
        if (_kernel.Exchange((_, answer) => tables.Add(GuardTable.ReadTable(answer)), GuardTable.TablesQuestion()) == 0) return tables;
        _changes = 0;
        return null;
    }

    /// <summary>Returns the milliseconds until a set element expires, or null if the element does not exist.</summary>
    public long? Remaining(byte[] question)
    {
        long? remaining = null;
        return _kernel.Exchange((_, answer) => remaining = GuardTable.ReadRemaining(answer), question) == 0 ? remaining : null;
    }

    public void Dispose() => _kernel.Dispose();
}
