namespace Membership.Keeper.Addresses;

/// <summary>A connection to the kernel's nftables that also detects rule set changes made by other programs. Not thread-safe.</summary>
internal sealed class NftablesConnection : IDisposable
{
    private readonly Netlink _netlink = new(Netlink.NetfilterProtocol);
    private uint _ruleSetGeneration;

    /// <summary>Returns whether another program may have changed the rule set since the last call.</summary>
    public bool WasRuleSetChangedExternally()
    {
        var before = _ruleSetGeneration;
        var errno = _netlink.SendAndReceive(
            (_, response) => _ruleSetGeneration = GuardTable.ReadGeneration(response), GuardTable.BuildGenerationQuery());
        return errno != 0 || _ruleSetGeneration != before;
    }

    /// <summary>Commits a transaction. Returns 0, or the errno with which the kernel rejected it.</summary>
    public int Commit(byte[][] transaction)
    {
        var errno = _netlink.SendAndReceive(transaction);
        if (errno == 0) _ruleSetGeneration++;
        return errno;
    }

    /// <summary>Lists all nftables tables, whoever owns them. Returns null if the listing failed and must be retried.</summary>
    public IReadOnlyList<ListedTable>? ListTables()
    {
        List<ListedTable> tables = [];
        if (_netlink.SendAndReceive((_, response) => tables.Add(GuardTable.ReadTable(response)), GuardTable.BuildTablesQuery()) == 0)
            return tables;
        _ruleSetGeneration = 0;
        return null;
    }

    /// <summary>Returns the milliseconds until a set element expires, or null if the element does not exist.</summary>
    public long? QueryElementRemainingMs(byte[] query)
    {
        long? remaining = null;
        return _netlink.SendAndReceive((_, response) => remaining = GuardTable.ReadRemainingMs(response), query) == 0 ? remaining : null;
    }

    public void Dispose() => _netlink.Dispose();
}
