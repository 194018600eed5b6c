using Membership.Quorum;

namespace Membership.Replication;

/// <content>
/// Persists the state that must survive a full cluster restart. Only the acknowledgement of an operation waits for the disk, because the requester may power off every node as soon as it is acknowledged.
/// After a restart the node uses its record, unless another member has a newer state, or a live state at the same log position.
/// </content>
public sealed partial class ReplicationNode
{
    private readonly Queue<(ulong Number, Place Place)> _done = new();   // applied operations that may not be on disk yet
    private byte[][] _recorded = [];
    private uint _recordedRules;
    private TableRecord? _writing;
    private bool _hasNewEra;     // a new era began within the view because the step counter was exhausted
    private bool _hasChanged;
    private bool _isFromRecord;

    /// <summary>True if all durable state of the tables is on this node's disk.</summary>
    public bool IsStored => _writing is null && !_hasChanged;

    /// <summary>Reports that a record from <see cref="IReplicationEffects.Persist"/> is durable.</summary>
    public void OnPersisted(TableRecord record, IReplicationEffects effects)
    {
        if (record.Place == _writing?.Place && record.Rules == _writing.Rules) _writing = null;
        Settle(effects);
    }

    /// <summary>Persists changed state and acknowledges the operations that are durable. Called at the end of each input.</summary>
    public void Settle(IReplicationEffects effects)
    {
        if (_hasNewEra) effects.EraBegan(_highestEra);
        _hasNewEra = false;
        if (_hasChanged) Record(effects);
        while (_writing is null && _done.TryDequeue(out var done)) effects.OperationDone(done.Number, done.Place);
    }

    private void Record(IReplicationEffects effects)
    {
        _hasChanged = false;
        byte[][] state = [.. _small.Select(table => Written(table.WriteDurable))];
        if (_rules == _recordedRules && state.Length == _recorded.Length && state.Zip(_recorded).All(pair => pair.First.AsSpan().SequenceEqual(pair.Second))) return;
        (_recorded, _recordedRules, _writing) = (state, _rules, new TableRecord(Place, state) { Rules = _rules });
        effects.Persist(_writing);
    }

    private void TakeUp(TableRecord record)
    {
        if (record.Tables.Count != _small.Count) return;   // written by a release with different tables
        for (var table = 0; table < _small.Count; table++)
        {
            var reader = new StateReader(record.Tables[table]) { Rules = record.Rules };
            _small[table].ReadDurable(ref reader);
        }

        GoBy(record.Rules);
        (Place, _highestEra, _recorded, _recordedRules, _isFromRecord) = (record.Place, record.Place.Era, [.. record.Tables], record.Rules, true);
    }

    private byte[] Written(Action<StateWriter> write)
    {
        var writer = new StateWriter { Rules = _rules };
        write(writer);
        return writer.ToArray();
    }
}
