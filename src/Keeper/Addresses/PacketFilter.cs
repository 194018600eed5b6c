namespace Membership.Keeper.Addresses;

/// <summary>A connection to the kernel's nftables that also detects rule set changes made by other programs. Not thread-safe.</summary>
internal sealed class PacketFilter : IDisposable
{
    private readonly Netlink _kernel = new(Netlink.Netfilter);
    private uint _generation;

    /// <summary>Returns whether another program may have changed the rule set since the last call.</summary>
    public bool IsChangedByOthers()
    {
        var before = _generation;
        var errno = _kernel.Exchange((_, response) => _generation = GuardTable.ReadGeneration(response), GuardTable.BuildGenerationQuery());
        return errno != 0 || _generation != before;
    }

    /// <summary>Commits a transaction. Returns 0, or the errno with which the kernel rejected it.</summary>
    public int Commit(byte[][] transaction)
    {
        var errno = _kernel.Exchange(transaction);
        if (errno == 0) _generation++;
        return errno;
    }

    /// <summary>Lists all nftables tables, whoever owns them. Returns null if the listing failed and must be retried.</summary>
    public IReadOnlyList<ListedTable>? ListTables()
    {
        List<ListedTable> tables = [];
        if (_kernel.Exchange((_, response) => tables.Add(GuardTable.ReadTable(response)), GuardTable.BuildTablesQuery()) == 0) return tables;
        _generation = 0;
        return null;
    }

    /// <summary>Returns the milliseconds until a set element expires, or null if the element does not exist.</summary>
    public long? QueryRemaining(byte[] query)
    {
        long? remaining = null;
        return _kernel.Exchange((_, response) => remaining = GuardTable.ReadRemaining(response), query) == 0 ? remaining : null;
    }

    public void Dispose() => _kernel.Dispose();
}
