using Membership.Links;
using Membership.Quorum;
using Membership.Totem;

namespace Membership.Replication;

/// <content>
/// Snapshot transfer for a table that is too large for the state reports. The reports show which members have the newest state. Those members continue immediately, and the one with the lowest id sends a snapshot of the state from before the view, in chunks through the ring.
/// A member that lacks the state buffers all table changes until the last chunk arrives and then applies them in order. Meanwhile it takes part in leases and quorum like any other member.
/// </content>
public sealed partial class ReplicationNode
{
    /// <summary>The maximum number of snapshot chunks in flight, so that other traffic can interleave with them.</summary>
    private const int ChunksInFlightMax = 8;

    private readonly Queue<(NodeId Sender, ulong Incarnation, byte[] Message, uint ProtocolVersion)> _postponed = new();
    private SortedDictionary<NodeId, (ulong Incarnation, ulong Number)>? _appliedInSnapshot;   // the last applied operation per node, as of the incoming snapshot
    private uint _versionAtViewStart;   // the protocol version at the start of the view, used to encode chunks
    private bool _isSending;
    private int _chunksInFlight;

    /// <summary>True while this node is in a primary view but is still receiving the snapshot of its table.</summary>
    public bool IsReceivingSnapshot { get; private set; }

    /// <summary>True if an absent node can be quorate alone under the current or previous voting configuration.</summary>
    private bool MayAbsentNodeBeQuorate => _quorum!.ProtocolVersion >= ProtocolFeatures.AbsentNodeTracking && !_quorum.QuorateAlone.All(_reports.ContainsKey);   // not null in a primary view

    private bool IsInPrimaryView => IsPrimary || IsReceivingSnapshot;

    private void BeginSnapshotTransfer(NodeId newest, IReplicationEffects effects)
    {
        var state = _reports[newest].Report;
        IsReceivingSnapshot = !_reports[_options.Self].Report.HasSameStateAs(state);
        if (!IsReceivingSnapshot && MayAbsentNodeBeQuorate) RollBackUnannouncedGrants();
        if (newest != _options.Self || _reports.Values.All(other => other.Report.HasSameStateAs(state))) return;
        _isSending = true;
        _large!.BeginSnapshot();   // not null: called only with a large table
        SendChunk(isFirst: true, effects);
        SendChunks(effects);
    }

    private void RollBackUnannouncedGrants()
    {
        var announced = _reports.Values.Select(static pair => pair.Report.AnnouncedPosition).Where(announced => !announced.IsAfter(Position)).Aggregate(static (one, other) => one.IsAfter(other) ? one : other);
        _large!.RollBackAfter(announced, _reports.ToDictionary(static pair => pair.Key, static pair => pair.Value.Incarnation));   // not null: called only with a large table
    }

    private void SendChunks(IReplicationEffects effects)
    {
        while (_isSending && _chunksInFlight < ChunksInFlightMax) SendChunk(isFirst: false, effects);
    }

    private void SendChunk(bool isFirst, IReplicationEffects effects)
    {
        var chunk = new StateWriter { ProtocolVersion = _versionAtViewStart };
        _isSending = !_large!.WriteChunk(chunk, _options.SnapshotChunkBytes);
        _chunksInFlight++;
        var writer = BeginMessage(MessageKind.SnapshotChunk, _versionAtViewStart);
        writer.Flag(isFirst);
        writer.Flag(!_isSending);
        if (isFirst) WriteApplied(writer);
        writer.Raw(chunk.ToArray());
        effects.SubmitSafe(writer.ToArray());
    }

    private bool OnChunk(Instant now, NodeId sender, ref StateReader reader, IReplicationEffects effects)
    {
        if (_large is null) return false;
        if (_isInTransition) return true;   // the next view starts a new state exchange
        if (sender == _options.Self)
        {
            _chunksInFlight--;
            SendChunks(effects);
        }

        if (!IsReceivingSnapshot) return true;
        var (isFirst, isLast) = (reader.Flag(), reader.Flag());
        if (isFirst) _appliedInSnapshot = ReadApplied(ref reader);
        _large.ReadChunk(ref reader, isFirst, isLast);
        Invariant.Holds(reader.IsComplete, "REPLICATION-1", $"protocol version {reader.ProtocolVersion}");   // the writer runs the same table, so the chunk must parse
        if (isLast) CatchUp(now, effects);
        return true;
    }

    private void Postpone(in Delivery delivery, ReadOnlySpan<byte> message)
    {
        if (!_isInTransition) _postponed.Enqueue((delivery.Sender, delivery.SenderIncarnation, message.ToArray(), _protocolVersion));
    }

    private void CatchUp(Instant now, IReplicationEffects effects)
    {
        (_applied, IsReceivingSnapshot) = (_appliedInSnapshot!, false);   // not null: set by the first chunk
        var protocolVersion = _protocolVersion;
        SetProtocolVersion(_versionAtViewStart);
        BeginTables(now, effects);
        while (_postponed.TryDequeue(out var postponed))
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
        (IsReceivingSnapshot, _isSending, _chunksInFlight, _appliedInSnapshot) = (false, false, 0, null);
        _postponed.Clear();
        _large?.EndSnapshot();
    }
}
