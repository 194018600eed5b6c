namespace Membership.Keeper.Addresses;

/// <summary>The packet filter of the kernel, and whether somebody else has changed it. One caller at a time.</summary>
internal sealed class PacketFilter : IDisposable
{
    private readonly Netlink _kernel = new(Netlink.Netfilter);
    private uint _changes;

    /// <summary>Somebody else may have changed it since the last call.</summary>
    public bool IsChangedByOthers()
    {
        var before = _changes;
        var errno = _kernel.Exchange((_, answer) => _changes = GuardTable.ReadChanges(answer), GuardTable.ChangesQuestion());
        return errno != 0 || _changes != before;
    }

    /// <summary>Carries out a transaction; 0, or the errno with which the kernel refuses it.</summary>
    public int Commit(byte[][] transaction)
    {
        var errno = _kernel.Exchange(transaction);
        if (errno == 0) _changes++;
        return errno;
    }

    /// <summary>All tables, of whomever; null: the kernel cannot list them now, and they are to be asked for again.</summary>
    public IReadOnlyList<FoundTable>? Tables()
    {
        List<FoundTable> tables = [];
        if (_kernel.Exchange((_, answer) => tables.Add(GuardTable.ReadTable(answer)), GuardTable.TablesQuestion()) == 0) return tables;
        _changes = 0;
        return null;
    }

    /// <summary>The milliseconds until an element of a set expires; null if it is not there.</summary>
    public long? Remaining(byte[] question)
    {
        long? remaining = null;
        return _kernel.Exchange((_, answer) => remaining = GuardTable.ReadRemaining(answer), question) == 0 ? remaining : null;
    }

    public void Dispose() => _kernel.Dispose();
}
