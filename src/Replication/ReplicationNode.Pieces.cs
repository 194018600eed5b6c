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
    private const int PiecesMax = 8;

    private readonly Queue<(NodeId Sender, ulong Boot, byte[] Message, uint Rules)> _postponed = new();
    private SortedDictionary<NodeId, (ulong Boot, ulong Number)>? _appliedThere;   // the last applied operation per node, as of the incoming snapshot
    private uint _rulesAtBegin;   // the protocol version at the start of the view, used to encode chunks
    private bool _isSending;
    private int _piecesUnderWay;

    /// <summary>True while this node is in a primary view but is still receiving the snapshot of its table.</summary>
    public bool IsBehind { get; private set; }

    /// <summary>True if an absent node can be quorate alone under the current or previous voting configuration.</summary>
    private bool MayOthersGoOn => _verdict!.RulesNumber > 0 && !_verdict.QuorateAlone.All(_reports.ContainsKey);   // not null in a primary view

    private bool IsInPrimaryView => IsPrimary || IsBehind;

    private void BeginPieces(NodeId newest, IReplicationEffects effects)
    {
        var state = _reports[newest].Report;
        IsBehind = !_reports[_options.Self].Report.HasStateOf(state);
        if (!IsBehind && MayOthersGoOn) TakeBack();
        if (newest != _options.Self || _reports.Values.All(other => other.Report.HasStateOf(state))) return;
        _isSending = true;
        _large!.BeginCopy();   // not null: called only with a large table
        SendPiece(isFirst: true, effects);
        SendPieces(effects);
    }

    private void TakeBack()
    {
        var heard = _reports.Values.Select(static pair => pair.Report.Heard).Where(heard => !heard.IsAfter(Place)).Aggregate(static (one, other) => one.IsAfter(other) ? one : other);
        _large!.TakeBackAfter(heard, _reports.ToDictionary(static pair => pair.Key, static pair => pair.Value.Boot));   // not null: called only with a large table
    }

    private void SendPieces(IReplicationEffects effects)
    {
        while (_isSending && _piecesUnderWay < PiecesMax) SendPiece(isFirst: false, effects);
    }

    private void SendPiece(bool isFirst, IReplicationEffects effects)
    {
        var piece = new StateWriter { Rules = _rulesAtBegin };
        _isSending = !_large!.WritePiece(piece, _options.PieceBytes);
        _piecesUnderWay++;
        var writer = Begin(MessageKind.Piece, _rulesAtBegin);
        writer.Flag(isFirst);
        writer.Flag(!_isSending);
        if (isFirst) WriteApplied(writer);
        writer.Raw(piece.ToArray());
        effects.SubmitSafe(writer.ToArray());
    }

    private bool OnPiece(Instant now, NodeId sender, ref StateReader reader, IReplicationEffects effects)
    {
        if (_large is null) return false;
        if (_isInTransition) return true;   // the next view starts a new state exchange
        if (sender == _options.Self)
        {
            _piecesUnderWay--;
            SendPieces(effects);
        }

        if (!IsBehind) return true;
        var (isFirst, isLast) = (reader.Flag(), reader.Flag());
        if (isFirst) _appliedThere = ReadApplied(ref reader);
        _large.ReadPiece(ref reader, isFirst, isLast);
        Invariant.Holds(reader.IsComplete, "REPLICATION-1", $"protocol version {reader.Rules}");   // the writer runs the same table, so the chunk must parse
        if (isLast) CatchUp(now, effects);
        return true;
    }

    private void Postpone(in Delivery delivery, ReadOnlySpan<byte> message)
    {
        if (!_isInTransition) _postponed.Enqueue((delivery.Sender, delivery.SenderBoot, message.ToArray(), _rules));
    }

    private void CatchUp(Instant now, IReplicationEffects effects)
    {
        (_applied, IsBehind) = (_appliedThere!, false);   // not null: set by the first chunk
        var rules = _rules;
        GoBy(_rulesAtBegin);
        BeginTables(now, effects);
        while (_postponed.TryDequeue(out var postponed))
        {
            if (postponed.Rules != _rules) GoBy(postponed.Rules);
            var reader = new StateReader(postponed.Message);
            var (kind, _, _) = ReadHead(ref reader);
            Take(kind, postponed.Sender, postponed.Boot, ref reader);
        }

        if (rules != _rules) GoBy(rules);
    }

    private void EndPieces()
    {
        (IsBehind, _isSending, _piecesUnderWay, _appliedThere) = (false, false, 0, null);
        _postponed.Clear();
        _large?.EndCopy();
    }
}
