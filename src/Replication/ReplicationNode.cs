using Membership.Links;
using Membership.Quorum;
using Membership.Totem;

namespace Membership.Replication;

/// <summary>
/// Replicates tables across the members of the primary view, tracks this node's lease, and determines when all leases outside the view have
/// expired.
/// </summary>
/// <remarks>
/// Single-threaded; performs no I/O. Each view starts with a state exchange in which all members adopt the newest state
/// (ReplicationNode.Exchange.cs). Operations are then applied in total order. A node outside a primary view applies nothing, and unused
/// tables cause no messages. See ReplicationNode.Lease.cs for leases, ReplicationNode.Record.cs for persistence and
/// ReplicationNode.Snapshot.cs for large tables.
/// </remarks>
public sealed partial class ReplicationNode
{
    private readonly ReplicationOptions _options;
    private readonly ulong _incarnation;
    private readonly IReadOnlyList<IReplicatedTable> _tables;
    private readonly IReadOnlyList<IInlineReplicatedTable> _inlineTables;
    private readonly ISnapshotReplicatedTable? _snapshotTable;
    private readonly Queue<PendingOperation> _pendingOperations = new();
    private SortedDictionary<NodeId, (ulong Incarnation, ulong Number)> _lastAppliedPerNode = [];
    private uint _protocolVersion;   // the protocol version that the local tables use
    private ulong _lastOperationNumber;
    private View? _view;
    private QuorumState? _quorum;
    // Quorum has synchronised this view, so quorum gained later is not inherited from the previous view.
    private bool _isQuorumSynchronized;
    private bool _isInTransitionalView;
    private LogPosition _announcedPosition;   // the last position reached in a primary view before its transitional view or loss of quorum

    /// <summary>A local operation that is not yet known to be committed.</summary>
    private readonly record struct PendingOperation(ulong Number, byte Table, byte[] Payload, uint ProtocolVersion, bool ReportsDone);

    /// <param name="options">The replication settings.</param>
    /// <param name="incarnation">The short id of this incarnation.</param>
    /// <param name="tables">
    /// The tables, which must be the same and in the same order on all nodes. A large table must be the only table.
    /// </param>
    /// <param name="record">The record that an earlier incarnation persisted, or null on the first start.</param>
    public ReplicationNode(
        ReplicationOptions options, ulong incarnation, IReadOnlyList<IReplicatedTable> tables, PersistedTableState? record)
    {
        (_options, _incarnation, _tables, _inlineTables, _snapshotTable) =
            (options, incarnation, tables, [.. tables.OfType<IInlineReplicatedTable>()],
                tables.OfType<ISnapshotReplicatedTable>().SingleOrDefault());
        SetProtocolVersion(ProtocolVersions.Oldest);
        if (record is not null) RestoreRecord(record);
    }

    /// <summary>True if this node is in a primary view and its tables are synchronised with all members.</summary>
    public bool IsPrimary { get; private set; }

    /// <summary>True if all earlier leases have expired, so no node outside the primary view holds anything.</summary>
    public bool EarlierLeasesExpired { get; private set; }

    /// <summary>The current log position of the tables.</summary>
    public LogPosition Position { get; private set; }

    /// <summary>
    /// The local time at which this node's lease expires. A holder that stops by this time has stopped before any other node may take over.
    /// </summary>
    public Instant LeaseExpiresAt { get; private set; }

    /// <summary>The number of malformed messages that were dropped.</summary>
    public long MalformedMessageCount { get; private set; }

    /// <summary>The members whose state report is still missing. The tables are blocked until all have reported.</summary>
    public IReadOnlyList<NodeId> MembersYetToReport => _isExchanging && _hasReported ? [.. MissingReporters] : [];

    /// <summary>
    /// The number up to which all local operations are finished: they were applied to the current state or to a state that has since been
    /// discarded.
    /// </summary>
    public ulong LastCompletedOperation => _pendingOperations.TryPeek(out var next) ? next.Number - 1 : _lastOperationNumber;

    /// <summary>The number that <see cref="Submit"/> will assign to the next accepted operation.</summary>
    public ulong NextOperationNumber => _lastOperationNumber + 1;

    /// <summary>The time at which <see cref="OnTick"/> must next be called.</summary>
    public Instant NextDeadline =>
        _hasSentExpiryConfirmation || !IsInPrimaryView || (_hasSentPartitionConfirmation && !AreSoloQuorateNodesAccountedFor)
            ? Instant.Never
            : _confirmExpiryAt;

    /// <summary>Returns true if a resource or lock replication message is a state exchange report.</summary>
    public static bool IsStateReport(ReadOnlySpan<byte> message) =>
        (MessageKind)(message[0] % QuorumServiceRanges.TableRangeLength) is MessageKind.Report or MessageKind.VersionedOffset;

    /// <summary>Records the startup time. A previous incarnation may have renewed a lease until this instant.</summary>
    public void Start(Instant now) => _startedAt = now;

    /// <summary>
    /// Submits an operation that all members apply at the same log position, and resends it until it is applied. Returns its number, or 0
    /// if too many operations are in flight.
    /// </summary>
    /// <remarks>
    /// If <paramref name="reportsDone"/> is false, <see cref="IReplicationEffects.OperationDone"/> is not called, so acknowledgements do
    /// not accumulate behind a hung disk.
    /// </remarks>
    public ulong Submit(
        int table,
        ReadOnlySpan<byte> operation,
        IReplicationEffects effects,
        LatencyHint latencyHint = LatencyHint.AnyMemberWaits,
        bool reportsDone = true)
    {
        if (_pendingOperations.Count >= _options.PendingOperationsMax) return 0;
        var pending = new PendingOperation(++_lastOperationNumber, (byte)table, operation.ToArray(), _protocolVersion, reportsDone);
        _pendingOperations.Enqueue(pending);
        if (IsInPrimaryView && !_isInTransitionalView) SendOperation(pending, latencyHint, effects);
        else SendStateReportOnce(effects);
        return pending.Number;
    }

    /// <summary>
    /// Cancels a pending operation so that it is not resent in a later view. If it has already been sent in the current view, it may still
    /// be applied there.
    /// </summary>
    public void CancelPendingOperation(ulong number)
    {
        for (var left = _pendingOperations.Count; left > 0; left--)
        {
            var pending = _pendingOperations.Dequeue();
            if (pending.Number != number) _pendingOperations.Enqueue(pending);
        }
    }

    /// <summary>Handles a view in total order, after the quorum layer has processed it.</summary>
    /// <param name="now">The current time.</param>
    /// <param name="view">The regular or transitional view.</param>
    /// <param name="quorum">The quorum state for the view.</param>
    /// <param name="lastToken">The last time this node handled a token of any other ring, whether or not that ring was installed.</param>
    /// <param name="effects">The receiver of the resulting effects.</param>
    public void OnView(Instant now, View view, QuorumState quorum, Instant lastToken, IReplicationEffects effects)
    {
        if (view.IsTransitional)
        {
            if (!_isInTransitionalView) RecordAnnouncedPosition();
            _isInTransitionalView = true;
            foreach (var table in _tables) table.Suspend();
            return;
        }

        _isInTransitionalView = false;
        (_quorum, _isQuorumSynchronized) = (quorum, !quorum.IsSynchronizing);
        (_lastTokenAt, _quorateSince) = (lastToken > _startedAt ? lastToken : _startedAt, now);
        _quorumGain = QuorumGainCause.None;
        BeginStateExchange(view, gainedQuorum: false, effects);
        RenewLease(effects);
    }

    /// <summary>
    /// Handles a quorum state change. A state for a view that has not been delivered yet is evaluated when that view arrives.
    /// </summary>
    public void OnQuorumState(Instant now, QuorumState quorum, IReplicationEffects effects)
    {
        var becameQuorate = _quorum is { IsQuorate: false } && quorum.IsQuorate;
        var gainedQuorum = _isQuorumSynchronized && becameQuorate;
        var isByWitness = quorum.WitnessGranted && _quorum is { WitnessGranted: false };
        _quorum = quorum;
        if (_view is null || quorum.View?.Id != _view.Id || _isInTransitionalView) return;
        _isQuorumSynchronized |= !quorum.IsSynchronizing;
        if (becameQuorate) _quorateSince = now;
        if (gainedQuorum) _quorumGain = isByWitness ? QuorumGainCause.ByWitness : QuorumGainCause.Other;
        if (IsInPrimaryView && !quorum.IsQuorate)
        {
            RecordAnnouncedPosition();
            EndPrimaryView();
        }
        else if (gainedQuorum && !_isExchanging) BeginStateExchange(_view, gainedQuorum: true, effects);
        else TryCompleteExchange(now, effects);   // the exchange may have been waiting for a member now known to be outdated
        if (IsInPrimaryView && quorum.ProtocolVersion != _protocolVersion)
        {
            SetProtocolVersion(quorum.ProtocolVersion);
            ResendPending(effects);
        }

        if (!IsInPrimaryView) return;
        RecordWitnessGrant();
        if (IsPrimary) foreach (var table in _tables) table.OnQuorumState(quorum);
    }

    /// <summary>Handles a replication message in total order. Every member counts and drops the same malformed messages.</summary>
    public void OnMessage(Instant now, in Delivery delivery, ReadOnlySpan<byte> payload, IReplicationEffects effects)
    {
        var reader = new StateReader(payload);
        var (kind, ring, round) = ReadHeader(ref reader);
        // Stale view or round; the sender resends it if it is still needed.
        if (_view is null || reader.HasFailed || ring != _view.Id.Ring || round != _exchangeRound) return;
        // This node takes no part in replication until it is upgraded.
        if (reader.ProtocolVersion > _options.SupportedProtocolVersion) return;
        if (kind == MessageKind.Report)
            CountIfMalformed(OnStateReport(now, delivery.Sender, delivery.SenderIncarnation, ref reader, effects));
        else if (kind == MessageKind.SnapshotChunk) CountIfMalformed(OnSnapshotChunk(now, delivery.Sender, ref reader, effects));
        else if (IsReceivingSnapshot) PostponeMessage(delivery, payload);
        else ApplyMessage(kind, delivery.Sender, delivery.SenderIncarnation, ref reader);
    }

    /// <summary>Runs the lease expiry timer if it is due. An early or repeated call has no effect.</summary>
    public void OnTick(Instant now, IReplicationEffects effects)
    {
        if (now < NextDeadline) return;
        if (_waitsAfterConfirmedDown && AreSoloQuorateNodesAccountedFor)
            (_waitsAfterConfirmedDown, _confirmExpiryAt) = (false, now + LeaseExpiryWait);
        else SendExpiryConfirmation(effects);
    }

    /// <summary>
    /// The first byte, counted from the start of the table's range. The ring id, the round u32 and the protocol version u32 follow.
    /// </summary>
    private enum MessageKind : byte
    {
        /// <summary>A member's state report, sent once per state exchange.</summary>
        Report,

        /// <summary>An operation: its number u64, which increases within the sender's incarnation, the table u8 and a blob.</summary>
        Operation,

        /// <summary>The sender has waited long enough for all leases outside the view that it can account for to have expired.</summary>
        LeasesExpired,

        /// <summary>
        /// The sender has completed the lease expiry wait, but an absent node that can be quorate alone may still be running as its own
        /// partition.
        /// </summary>
        IndefinitePartition,

        /// <summary>A snapshot chunk of a large table, for the members that lack the state.</summary>
        /// <remarks>
        /// First u8, last u8, then a part of the table. In the first chunk, each node's last operation precedes that part: a list of node
        /// u16, incarnation u64 and number u64.
        /// </remarks>
        SnapshotChunk,

        /// <summary>
        /// The offset added to the other kinds, which shows that the protocol version follows the header. A message without it is of
        /// version 0; see <see cref="EarlierEncodings"/>.
        /// </summary>
        VersionedOffset,
    }

    /// <summary>Applies a message that can change the tables: an operation or a lease expiry confirmation.</summary>
    private void ApplyMessage(MessageKind kind, NodeId sender, ulong incarnation, ref StateReader reader) => CountIfMalformed(kind switch
    {
        MessageKind.Operation => OnOperation(sender, incarnation, ref reader),
        MessageKind.LeasesExpired => reader.IsComplete && OnExpiryConfirmation(sender),
        MessageKind.IndefinitePartition => reader.IsComplete && OnPartitionConfirmation(sender),
        _ => false,
    });

    private void CountIfMalformed(bool isWellFormed) => MalformedMessageCount += isWellFormed ? 0 : 1;

    private StateWriter BeginMessage(MessageKind kind) => BeginMessage(kind, _protocolVersion);

    private StateWriter BeginMessage(MessageKind kind, uint protocolVersion)
    {
        var writer = new StateWriter { ProtocolVersion = protocolVersion };
        writer.WriteByte((byte)(_options.FirstMessageKind + (byte)MessageKind.VersionedOffset + (byte)kind));
        writer.WriteRingId(_view!.Id.Ring);   // not null: called only within a view
        writer.WriteUInt32(_exchangeRound);
        writer.WriteUInt32(protocolVersion);
        return writer;
    }

    private (MessageKind Kind, RingId Ring, uint Round) ReadHeader(ref StateReader reader)
    {
        var kind = (MessageKind)(reader.ReadByte() - _options.FirstMessageKind);
        var (ring, round) = (reader.ReadRingId(), reader.ReadUInt32());
        if (kind < MessageKind.VersionedOffset) return (kind, ring, round);
        reader.ProtocolVersion = reader.ReadUInt32();
        return ((MessageKind)(kind - MessageKind.VersionedOffset), ring, round);
    }

    /// <summary>Switches all tables to a protocol version. Also called after their state has been replaced.</summary>
    private void SetProtocolVersion(uint protocolVersion)
    {
        _protocolVersion = protocolVersion;
        foreach (var table in _tables) table.SetProtocolVersion(protocolVersion);
    }

    /// <summary>Rewrites and resends the pending local operations after a change of view or protocol version.</summary>
    private void ResendPending(IReplicationEffects effects)
    {
        for (var left = _pendingOperations.Count; left > 0; left--)
        {
            var pending = _pendingOperations.Dequeue();
            pending = pending with
            {
                Payload = _tables[pending.Table].Rewrite(pending.Payload, pending.ProtocolVersion),
                ProtocolVersion = _protocolVersion,
            };
            _pendingOperations.Enqueue(pending);
            SendOperation(pending, LatencyHint.AnyMemberWaits, effects);
        }
    }

    private void SendOperation(in PendingOperation pending, LatencyHint latencyHint, IReplicationEffects effects)
    {
        var writer = BeginMessage(MessageKind.Operation);
        writer.WriteUInt64(pending.Number);
        writer.WriteByte(pending.Table);
        writer.WriteBlob(pending.Payload);
        effects.SubmitSafe(writer.ToArray(), latencyHint);
    }

    private bool OnOperation(NodeId sender, ulong incarnation, ref StateReader reader)
    {
        var (number, table) = (reader.ReadUInt64(), reader.ReadByte());
        var payload = reader.ReadBlob();
        if (!reader.IsComplete || table >= _tables.Count) return false;
        if (reader.ProtocolVersion != _protocolVersion) return true;   // the sender re-encodes and resends it
        if (!IsPrimary
            || (_lastAppliedPerNode.TryGetValue(sender, out var last) && last.Incarnation == incarnation && number <= last.Number))
            return true;
        _lastAppliedPerNode[sender] = (incarnation, number);
        AdvanceLogPosition();
        _tables[table].Apply(Position, sender, payload);
        _hasChanged = _inlineTables.Count > 0;

        // An operation delivered in a transitional view may be missing from the next primary view's state, so it stays pending until that
        // state exchange.
        if (!_isInTransitionalView) CompleteAppliedOperations();
        return true;
    }

    /// <summary>
    /// Advances the log position. A fencing token has 22 bits for the step, so all members start a new era before the step overflows.
    /// </summary>
    private void AdvanceLogPosition()
    {
        var isLast = Position.Step >= _options.StepsPerEraMax;
        Position = isLast ? new LogPosition(++_highestEra, 0) : Position with { Step = Position.Step + 1 };
        _hasNewEra |= isLast;
    }

    private void CompleteAppliedOperations()
    {
        if (!_lastAppliedPerNode.TryGetValue(_options.Self, out var last) || last.Incarnation != _incarnation) return;
        while (_pendingOperations.TryPeek(out var pending) && pending.Number <= last.Number)
        {
            _pendingOperations.Dequeue();
            if (pending.ReportsDone) _operationsAwaitingDisk.Enqueue((pending.Number, Position));
        }
    }

    private void RecordAnnouncedPosition()
    {
        if (IsPrimary) _announcedPosition = Position;
    }

    private void EndPrimaryView()
    {
        EndSnapshotTransfer();
        if (!IsPrimary) return;
        IsPrimary = EarlierLeasesExpired = false;
        foreach (var table in _tables) table.EndView();
    }
}
