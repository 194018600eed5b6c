using Membership.Links;
using Membership.Quorum;
using Membership.Totem;

namespace Membership.Replication;

/// <content>
/// Snapshot transfer for a table that is too large for the state reports. The reports show which members have the newest state. Those
/// members continue immediately, and the one with the lowest id sends a snapshot of the state from before the view, in chunks through the
/// ring. A member that lacks the state buffers all table changes until the last chunk arrives and then applies them in order. Meanwhile it
/// takes part in leases and quorum like any other member.
/// </content>
public sealed partial class ReplicationNode
{
    /// <summary>The maximum number of snapshot chunks in flight, so that other traffic can interleave with them.</summary>
    private const int ChunksInFlightMax = 8;

    private readonly Queue<(NodeId Sender, ulong Incarnation, byte[] Message, uint ProtocolVersion)> _postponedMessages = new();
    // The last applied operation per node, as of the incoming snapshot.
    private SortedDictionary<NodeId, (ulong Incarnation, ulong Number)>? _appliedInSnapshot;
    private uint _versionAtViewStart;   // the protocol version at the start of the view, used to encode chunks
    private bool _isSendingSnapshot;
    private int _chunksInFlight;

    /// <summary>True while this node is in a primary view but is still receiving the snapshot of its table.</summary>
    public bool IsReceivingSnapshot { get; private set; }

    /// <summary>True if an absent node can be quorate alone under the current or previous voting configuration.</summary>
    // Not null in a primary view.
    private bool MayAbsentNodeBeQuorate => !_quorum!.NodesQuorateAlone.All(_reports.ContainsKey);

    private bool IsInPrimaryView => IsPrimary || IsReceivingSnapshot;

    private void BeginSnapshotTransfer(NodeId newest, IReplicationEffects effects)
    {
        var state = _reports[newest].Report;
        IsReceivingSnapshot = !_reports[_options.Self].Report.HasSameStateAs(state);
        if (!IsReceivingSnapshot && MayAbsentNodeBeQuorate) RollBackUnannouncedGrants();
        if (newest != _options.Self || _reports.Values.All(other => other.Report.HasSameStateAs(state))) return;
        _isSendingSnapshot = true;
        _snapshotTable!.BeginSnapshot();   // not null: called only with a large table
        SendSnapshotChunk(isFirst: true, effects);
        SendSnapshotChunks(effects);
    }

    private void RollBackUnannouncedGrants()
    {
        var announced = _reports.Values.Select(static pair => pair.Report.AnnouncedPosition)
            .Where(announced => !announced.IsAfter(Position))
            .Aggregate(static (one, other) => one.IsAfter(other) ? one : other);
        // Not null: called only with a large table.
        _snapshotTable!.RollBackAfter(announced, _reports.ToDictionary(static pair => pair.Key, static pair => pair.Value.Incarnation));
    }

    private void SendSnapshotChunks(IReplicationEffects effects)
    {
        while (_isSendingSnapshot && _chunksInFlight < ChunksInFlightMax) SendSnapshotChunk(isFirst: false, effects);
    }

    private void SendSnapshotChunk(bool isFirst, IReplicationEffects effects)
    {
        var chunk = new StateWriter { ProtocolVersion = _versionAtViewStart };
        _isSendingSnapshot = !_snapshotTable!.WriteChunk(chunk, _options.SnapshotChunkBytes);
        _chunksInFlight++;
        var writer = BeginMessage(MessageKind.SnapshotChunk, _versionAtViewStart);
        writer.WriteBoolean(isFirst);
        writer.WriteBoolean(!_isSendingSnapshot);
        if (isFirst) WriteLastAppliedOperations(writer);
        writer.WriteRawBytes(chunk.ToArray());
        effects.SubmitSafe(writer.ToArray());
    }

    private bool OnSnapshotChunk(Instant now, NodeId sender, ref StateReader reader, IReplicationEffects effects)
    {
        if (_snapshotTable is null) return false;
        if (_isInTransitionalView) return true;   // the next view starts a new state exchange
        if (sender == _options.Self)
        {
            _chunksInFlight--;
            SendSnapshotChunks(effects);
        }

        if (!IsReceivingSnapshot) return true;
        var (isFirst, isLast) = (reader.ReadBoolean(), reader.ReadBoolean());
        if (isFirst) _appliedInSnapshot = ReadLastAppliedOperations(ref reader);
        _snapshotTable.ReadChunk(ref reader, isFirst, isLast);
        // The writer runs the same table, so the chunk must parse.
        Invariant.Holds(reader.IsComplete, "REPLICATION-1", $"protocol version {reader.ProtocolVersion}");
        if (isLast) ApplyPostponedMessages(now, effects);
        return true;
    }

    private void PostponeMessage(in Delivery delivery, ReadOnlySpan<byte> message)
    {
        if (!_isInTransitionalView)
            _postponedMessages.Enqueue((delivery.Sender, delivery.SenderIncarnation, message.ToArray(), _protocolVersion));
    }

    private void ApplyPostponedMessages(Instant now, IReplicationEffects effects)
    {
        (_lastAppliedPerNode, IsReceivingSnapshot) = (_appliedInSnapshot!, false);   // not null: set by the first chunk
        var protocolVersion = _protocolVersion;
        SetProtocolVersion(_versionAtViewStart);
        StartPrimaryViewInTables(now, effects);
        while (_postponedMessages.TryDequeue(out var postponed))
        {
            if (postponed.ProtocolVersion != _protocolVersion) SetProtocolVersion(postponed.ProtocolVersion);
            var reader = new StateReader(postponed.Message);
            var (kind, _, _) = ReadHeader(ref reader);
            ApplyMessage(kind, postponed.Sender, postponed.Incarnation, ref reader);
        }

        if (protocolVersion != _protocolVersion) SetProtocolVersion(protocolVersion);
    }

    private void EndSnapshotTransfer()
    {
        (IsReceivingSnapshot, _isSendingSnapshot, _chunksInFlight, _appliedInSnapshot) = (false, false, 0, null);
        _postponedMessages.Clear();
        _snapshotTable?.EndSnapshot();
    }
}
