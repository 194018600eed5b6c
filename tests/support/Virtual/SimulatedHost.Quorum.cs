using Membership.Links;
using Membership.Node;
using Membership.Quorum;
using Membership.Replication;

namespace Membership.Virtual;

/// <summary>
/// Simulates a host's quorum inputs: persistence of the quorum record and the replicated tables, witness responses and operator requests.
/// </summary>
public sealed partial class SimulatedHost
{
    private const long WriteRetryDelay = 1_000_000_000;

    private readonly Dictionary<ulong, string?> _quorumChangeResults = [];
    private QuorumRecord? _quorumOnDisk;
    private long _diskWriteCount;
    private long _lastQuorumWriteNumber;   // sequence number of the write that is on disk
    private long _lastTablesWriteNumber;
    private ulong _lastQuorumChangeTag;
    private QuorumLease? _recordedLease;
    private Instant _recordedQuorateUntil;
    private long _exclusiveFrom;

    /// <summary>The quorum record that the next daemon start reads, or null on a new disk.</summary>
    public QuorumRecord? QuorumRecordOnDisk => _quorumOnDisk;

    /// <summary>The replicated tables that the next daemon start reads, or null on a new disk.</summary>
    public PersistedTableState? TablesOnDisk { get; private set; }

    /// <summary>
    /// True if the cluster counts this node as a voter but its disk has no quorum record, because the state directory was lost or the first
    /// record is not written yet. Such a node can only rely on its configuration file.
    /// </summary>
    public bool HasNoQuorumRecord { get; private set; }

    /// <summary>True if this node has never stored a quorum record, so that a file with only this node would found a new cluster.</summary>
    public bool HasNeverJoined => _quorumOnDisk is null;

    /// <summary>The last time at which this node reported that it has no quorum.</summary>
    internal long LastTimeWithoutQuorum { get; private set; }

    /// <summary>Sends an operator's quorum change request to this node.</summary>
    public void ChangeQuorum(QuorumChange change)
    {
        if (GetAwakeNode() is not { } node) return;
        _world.WriteTraceLine(this, $"receives request {change}");
        var tag = ++_lastQuorumChangeTag;
        _quorumChangeResults.Add(tag, "");
        node.ChangeQuorum(LocalTime, change, tag, this);
        AfterInput();
    }

    /// <summary>
    /// Passes the current witness response to the node. Null means that there is no response or that the witness lease has expired.
    /// </summary>
    public void DeliverWitnessResponse(WitnessResponse? response)
    {
        if (GetAwakeNode() is not { } node) return;
        _world.WriteTraceLine(
            this,
            response is null
                ? "has no witness response"
                : $"receives witness response: {(response.IsGranted ? "granted" : "refused")} for {response.Ring}: {response.Reason}");
        node.OnWitness(LocalTime, response, this);
        AfterInput();
    }

    /// <summary>Notifies the node that the witness has persisted the voting configuration with this number.</summary>
    public void DeliverWitnessVotingNumber(ulong number)
    {
        if (GetAwakeNode() is not { } node) return;
        node.OnWitnessTerms(LocalTime, number, this);
        AfterInput();
    }

    /// <summary>Passes a promise of the witness to the node.</summary>
    public void DeliverWitnessPromise(Instant stamp, ulong votingNumber) => DeliverToNode(
        DaemonGeneration,
        node => node.OnWitnessPromise(LocalTime, new WitnessPromise(ConfigurationFile.WitnessName, stamp, votingNumber), this));

    void INodeObserver.RequestWitnessPromise(Instant stamp) => _world.WitnessPromiseRequested?.Invoke(this, stamp);

    /// <summary>The highest era that a replicated table of this daemon has reached, or 0 if no table is in use.</summary>
    public ulong HighestTableEra { get; private set; }

    void INodeObserver.EraBegan(ulong era) => HighestTableEra = Math.Max(HighestTableEra, era);

    /// <summary>
    /// Checks that, at rest, the node is quorate in its current view, uses its configuration file and has responded to every quorum change
    /// request.
    /// </summary>
    internal void CheckQuorumAtRest()
    {
        if (Node is not { } node) return;
        var state = node.Quorum;
        if (state.IsSynchronizing || state.View?.Id != LastRegularView?.Id || !state.IsQuorate)
            throw new InvariantViolationException(
                "I32",
                $"at rest, node {Id} is {(state.IsSynchronizing ? "still synchronizing" : "not quorate")} in view {state.View?.Id} of "
                + $"{LastRegularView?.Id}: {state.Reason}");
        if (ConfigurationFile is { TrackExpectedVotes: true }
            && state.Expected > QuorumRule.DecideWithAllPresent(ConfigurationFile).Expected
            && node.Configuration.WaitReason.Contains("would not have quorum", StringComparison.Ordinal))
            throw new OutsideGuaranteesException(
                "operators left expected votes higher than the configuration file provides, and expected votes are tracked: "
                + "the node waits for an operator to lower them");
        if (node.Configuration is not { WaitReason: "", Upcoming.Count: 0 } configuration
            || configuration.Active != new VoterSet(ConfigurationFile, ""))
            throw new InvariantViolationException(
                "I32", $"at rest, node {Id} has not activated the configuration file that all nodes have: {node.Configuration.WaitReason}");
        var waiting = _quorumChangeResults.Count(change => change.Value is { Length: 0 });
        if (waiting > 0)
            throw new InvariantViolationException("I32", $"at rest, {waiting} quorum change requests to node {Id} have no response");
    }

    /// <summary>
    /// Records in the history, in global time, the interval in which the node currently claims the exclusive right to act.
    /// </summary>
    private void RecordLease(MembershipNode node)
    {
        if (node.Quorum.Lease is not { } lease || (ReferenceEquals(lease, _recordedLease) && lease.QuorateUntil == _recordedQuorateUntil))
            return;
        if (!ReferenceEquals(lease, _recordedLease)) _exclusiveFrom = ToGlobalTime(lease.ExclusiveFrom);
        (_recordedLease, _recordedQuorateUntil) = (lease, lease.QuorateUntil);
        if (lease.QuorateUntil == default) return; // the lease has no expiry yet
        _world.History.RecordExclusiveInterval(IncarnationIndex, _world.Now, lease.View, _exclusiveFrom, ToGlobalTime(lease.QuorateUntil));
    }

    private void ResetRecords(bool hasDisk)
    {
        _quorumChangeResults.Clear();
        HighestTableEra = 0;
        HasNoQuorumRecord |= !hasDisk;
        if (!hasDisk) (_quorumOnDisk, TablesOnDisk, CheckpointsOnDisk) = (null, null, null);
    }

    /// <summary>Writes a record to the disk, retrying while the disk fails, and then notifies the node.</summary>
    /// <param name="generation">The daemon run that issued the write.</param>
    /// <param name="store">
    /// Stores the record. Returns false if a newer record of the same type was stored while this write was failing.
    /// </param>
    /// <param name="notify">Notifies the node that the record is durable.</param>
    private void WriteRecord(int generation, Func<bool> store, Action<MembershipNode> notify)
    {
        if (generation != DaemonGeneration || Node is null) return; // a pending write is lost when the daemon ends
        if (DiskFails)
        {
            _world.ScheduleAt(_world.Now + WriteRetryDelay, () => WriteRecord(generation, store, notify));
            return;
        }

        if (store()) NotifyWritten(generation, notify);
    }

    private static bool TryAdvanceWriteNumber(long write, ref long written)
    {
        if (write < written) return false;
        written = write;
        return true;
    }

    private void NotifyWritten(int generation, Action<MembershipNode> notify)
    {
        if (generation != DaemonGeneration || Node is not { } node) return;
        if (_world.Now < BusyUntil)
        {
            _world.ScheduleAt(BusyUntil, () => NotifyWritten(generation, notify));
            return;
        }

        DetectOversleep();
        notify(node);
        AfterInput();
    }

    void INodeObserver.QuorumChanged(QuorumState state)
    {
        if (!state.IsQuorate) LastTimeWithoutQuorum = _world.Now;
        _world.Exemptions.OnQuorumState(state);
        _world.QuorumChanged?.Invoke(this, state);
        _world.History.RecordQuorumState(
            IncarnationIndex, _world.Now, _world.HistoryDistortion?.RecordedQuorumOverride?.Invoke(this, state) ?? state);
        if (_world.TraceSink is not null) _world.WriteTraceLine(this, NodeEventFormatter.Format(state));
    }

    void INodeEffects.PersistQuorum(QuorumRecord record)
    {
        HasNoQuorumRecord |= _quorumOnDisk is null;
        var (generation, write) = (DaemonGeneration, ++_diskWriteCount);
        _world.ScheduleAt(_world.Now + DiskLatency, () =>
            WriteRecord(generation, () => StoreQuorumRecord(write, record), node => node.OnQuorumPersisted(LocalTime, record, this)));
    }

    void INodeEffects.PersistTables(PersistedTableState record)
    {
        var (generation, write) = (DaemonGeneration, ++_diskWriteCount);
        _world.ScheduleAt(_world.Now + DiskLatency, () =>
            WriteRecord(generation, () => StoreTableRecord(write, record), node => node.OnTablesPersisted(LocalTime, record, this)));
    }

    private bool StoreQuorumRecord(long write, QuorumRecord record)
    {
        if (!TryAdvanceWriteNumber(write, ref _lastQuorumWriteNumber)) return false;
        (_quorumOnDisk, HasNoQuorumRecord) = (QuorumRecord.Decode(record.Encode()), false);
        return true;
    }

    private bool StoreTableRecord(long write, PersistedTableState record)
    {
        if (!TryAdvanceWriteNumber(write, ref _lastTablesWriteNumber)) return false;
        TablesOnDisk = PersistedTableState.Decode(record.Encode());
        return true;
    }

    void INodeObserver.QuorumChangeDone(ulong tag, NodeText? error)
    {
        _world.WriteTraceLine(this, $"quorum change {tag}: {error ?? "done"}");
        if (!_quorumChangeResults.TryGetValue(tag, out var known) || known is not { Length: 0 })
            throw new InvariantViolationException("I32", $"node {Id} responded twice to quorum change {tag}");
        _quorumChangeResults[tag] = error?.ToString();
    }
}
