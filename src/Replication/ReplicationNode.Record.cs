using Membership.Quorum;

namespace Membership.Replication;

/// <content>
/// Persists the state that must survive a full cluster restart. Only the acknowledgement of an operation waits for the disk, because the
/// requester may power off every node as soon as it is acknowledged. After a restart the node uses its record, unless another member has a
/// newer state, or a live state at the same log position.
/// </content>
public sealed partial class ReplicationNode
{
    // Applied operations that may not be on disk yet.
    private readonly Queue<(ulong Number, LogPosition Position)> _operationsAwaitingDisk = new();
    private byte[][] _persistedTables = [];
    private uint _persistedProtocolVersion;
    private PersistedTableState? _recordBeingWritten;
    private bool _hasNewEra;     // a new era began within the view because the step counter was exhausted
    private bool _hasChanged;
    private bool _isRestoredFromDisk;

    /// <summary>True if all durable state of the tables is on this node's disk.</summary>
    public bool IsFullyPersisted => _recordBeingWritten is null && !_hasChanged;

    /// <summary>Reports that a record from <see cref="IReplicationEffects.Persist"/> is durable.</summary>
    public void OnPersisted(PersistedTableState record, IReplicationEffects effects)
    {
        if (record.Position == _recordBeingWritten?.Position && record.ProtocolVersion == _recordBeingWritten.ProtocolVersion)
            _recordBeingWritten = null;
        PersistAndAcknowledge(effects);
    }

    /// <summary>Persists changed state and acknowledges the operations that are durable. Called at the end of each input.</summary>
    public void PersistAndAcknowledge(IReplicationEffects effects)
    {
        if (_hasNewEra) effects.EraBegan(_highestEra);
        _hasNewEra = false;
        if (_hasChanged) PersistIfChanged(effects);
        while (_recordBeingWritten is null && _operationsAwaitingDisk.TryDequeue(out var done))
            effects.OperationDone(done.Number, done.Position);
    }

    private void PersistIfChanged(IReplicationEffects effects)
    {
        _hasChanged = false;
        byte[][] state = [.. _inlineTables.Select(table => Serialize(table.WriteDurable))];
        if (_protocolVersion == _persistedProtocolVersion && state.Length == _persistedTables.Length
            && state.Zip(_persistedTables).All(pair => pair.First.AsSpan().SequenceEqual(pair.Second)))
            return;
        (_persistedTables, _persistedProtocolVersion, _recordBeingWritten) =
            (state, _protocolVersion, new PersistedTableState(Position, state) { ProtocolVersion = _protocolVersion });
        effects.Persist(_recordBeingWritten);
    }

    private void RestoreRecord(PersistedTableState record)
    {
        if (record.Tables.Count != _inlineTables.Count) return;   // written by a release with different tables
        for (var table = 0; table < _inlineTables.Count; table++)
        {
            var reader = new StateReader(record.Tables[table]) { ProtocolVersion = record.ProtocolVersion };
            _inlineTables[table].ReadDurable(ref reader);
        }

        SetProtocolVersion(Math.Max(record.ProtocolVersion, ProtocolVersions.Oldest));
        (Position, _highestEra, _persistedTables, _persistedProtocolVersion, _isRestoredFromDisk) =
            (record.Position, record.Position.Era, [.. record.Tables], record.ProtocolVersion, true);
    }

    private byte[] Serialize(Action<StateWriter> write)
    {
        var writer = new StateWriter { ProtocolVersion = _protocolVersion };
        write(writer);
        return writer.ToArray();
    }
}
