using Membership.Quorum;

namespace Membership.Replication;

/// <content>
/// Persists the state that must survive a full cluster restart. Only the acknowledgement of an operation waits for the disk, because the requester may power off every node as soon as it is acknowledged.
/// After a restart the node uses its record, unless another member has a newer state, or a live state at the same log position.
/// </content>
public sealed partial class ReplicationNode
{
    private readonly Queue<(ulong Number, LogPosition Position)> _unacknowledged = new();   // applied operations that may not be on disk yet
    private byte[][] _recorded = [];
    private uint _recordedVersion;
    private TableRecord? _writing;
    private bool _hasNewEra;     // a new era began within the view because the step counter was exhausted
    private bool _hasChanged;
    private bool _isFromRecord;

    /// <summary>True if all durable state of the tables is on this node's disk.</summary>
    public bool IsStored => _writing is null && !_hasChanged;

    /// <summary>Reports that a record from <see cref="IReplicationEffects.Persist"/> is durable.</summary>
    public void OnPersisted(TableRecord record, IReplicationEffects effects)
    {
        if (record.Position == _writing?.Position && record.ProtocolVersion == _writing.ProtocolVersion) _writing = null;
        EndInput(effects);
    }

    /// <summary>Persists changed state and acknowledges the operations that are durable. Called at the end of each input.</summary>
    public void EndInput(IReplicationEffects effects)
    {
        if (_hasNewEra) effects.EraBegan(_highestEra);
        _hasNewEra = false;
        if (_hasChanged) PersistIfChanged(effects);
        while (_writing is null && _unacknowledged.TryDequeue(out var done)) effects.OperationDone(done.Number, done.Position);
    }

    private void PersistIfChanged(IReplicationEffects effects)
    {
        _hasChanged = false;
        byte[][] state = [.. _small.Select(table => Serialize(table.WriteDurable))];
        if (_protocolVersion == _recordedVersion && state.Length == _recorded.Length && state.Zip(_recorded).All(pair => pair.First.AsSpan().SequenceEqual(pair.Second))) return;
        (_recorded, _recordedVersion, _writing) = (state, _protocolVersion, new TableRecord(Position, state) { ProtocolVersion = _protocolVersion });
        effects.Persist(_writing);
    }

    private void RestoreRecord(TableRecord record)
    {
        if (record.Tables.Count != _small.Count) return;   // written by a release with different tables
        for (var table = 0; table < _small.Count; table++)
        {
            var reader = new StateReader(record.Tables[table]) { ProtocolVersion = record.ProtocolVersion };
            _small[table].ReadDurable(ref reader);
        }

        SetProtocolVersion(record.ProtocolVersion);
        (Position, _highestEra, _recorded, _recordedVersion, _isFromRecord) = (record.Position, record.Position.Era, [.. record.Tables], record.ProtocolVersion, true);
    }

    private byte[] Serialize(Action<StateWriter> write)
    {
        var writer = new StateWriter { ProtocolVersion = _protocolVersion };
        write(writer);
        return writer.ToArray();
    }
}
