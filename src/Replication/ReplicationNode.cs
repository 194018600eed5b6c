using Membership.Links;
using Membership.Quorum;
using Membership.Totem;

namespace Membership.Replication;

/// <summary>Replicates tables across the members of the primary view, tracks this node's lease, and determines when all leases outside the view have expired.</summary>
/// <remarks>
/// Single-threaded; performs no I/O. Each view starts with a state exchange in which all members adopt the newest state (ReplicationNode.Exchange.cs). Operations are then applied in total order.
/// A node outside a primary view applies nothing, and unused tables cause no messages. See ReplicationNode.Lease.cs for leases, ReplicationNode.Record.cs for persistence
/// and ReplicationNode.Snapshot.cs for large tables.
/// </remarks>
public sealed partial class ReplicationNode
{
    private readonly ReplicationOptions _options;
    private readonly ulong _boot;
    private readonly IReadOnlyList<IReplicatedTable> _tables;
    private readonly IReadOnlyList<ISmallTable> _small;
    private readonly ILargeTable? _large;
    private readonly Queue<Operation> _own = new();
    private SortedDictionary<NodeId, (ulong Boot, ulong Number)> _applied = [];
    private uint _rules;   // the protocol version that the local tables use
    private ulong _lastNumber;
    private View? _view;
    private QuorumState? _verdict;
    private bool _isDecided;   // quorum has synchronised this view, so quorum gained later is not inherited from the previous view
    private bool _isInTransition;
    private Place _heard;   // the last position reached in a primary view before its transitional view or loss of quorum

    /// <summary>A local operation that is not yet known to be committed.</summary>
    private readonly record struct Operation(ulong Number, byte Table, byte[] Payload, uint Rules, bool ReportsDone);

    /// <param name="options">The replication settings.</param>
    /// <param name="boot">The short id of this incarnation.</param>
    /// <param name="tables">The tables, which must be the same and in the same order on all nodes. A large table must be the only table.</param>
    /// <param name="record">The record that an earlier incarnation persisted, or null on the first start.</param>
    public ReplicationNode(ReplicationOptions options, ulong boot, IReadOnlyList<IReplicatedTable> tables, TableRecord? record)
    {
        (_options, _boot, _tables, _small, _large) = (options, boot, tables, [.. tables.OfType<ISmallTable>()], tables.OfType<ILargeTable>().SingleOrDefault());
        if (record is not null) TakeUp(record);
    }

    /// <summary>True if this node is in a primary view and its tables are synchronised with all members.</summary>
    public bool IsPrimary { get; private set; }

    /// <summary>True if all earlier leases have expired, so no node outside the primary view holds anything.</summary>
    public bool IsClear { get; private set; }

    /// <summary>The current log position of the tables.</summary>
    public Place Place { get; private set; }

    /// <summary>The local time at which this node's lease expires. A holder that stops by this time has stopped before any other node may take over.</summary>
    public Instant HoldsUntil { get; private set; }

    /// <summary>The number of malformed messages that were dropped.</summary>
    public long Malformed { get; private set; }

    /// <summary>The members whose state report is still missing. The tables are blocked until all have reported. A member that never reports runs a release without these tables.</summary>
    public IReadOnlyList<NodeId> Awaited => _isExchanging && _hasReported ? [.. Missing] : [];

    /// <summary>The number up to which all local operations are finished: they were applied to the current state or to a state that has since been discarded.</summary>
    public ulong LastDone => _own.TryPeek(out var next) ? next.Number - 1 : _lastNumber;

    /// <summary>The number that <see cref="Submit"/> will assign to the next accepted operation.</summary>
    public ulong NextNumber => _lastNumber + 1;

    /// <summary>The time at which <see cref="OnTick"/> must next be called.</summary>
    public Instant NextDeadline => _hasSaidClear || !IsInPrimaryView || (_hasSaidParted && !AreOthersAccountedFor) ? Instant.Never : _clearAt;

    /// <summary>Returns true if a resource or lock replication message is a state exchange report.</summary>
    public static bool IsReport(ReadOnlySpan<byte> message) =>
        (MessageKind)(message[0] % ReplicationOptions.ResourceKinds) is MessageKind.Report or MessageKind.Numbered;

    /// <summary>Records the startup time. A previous incarnation may have renewed a lease until this instant.</summary>
    public void Start(Instant now) => _started = now;

    /// <summary>Submits an operation that all members apply at the same log position, and resends it until it is applied. Returns its number, or 0 if too many operations are in flight.</summary>
    /// <remarks>If <paramref name="reportsDone"/> is false, <see cref="IReplicationEffects.OperationDone"/> is not called, so acknowledgements do not accumulate behind a hung disk.</remarks>
    public ulong Submit(int table, ReadOnlySpan<byte> operation, IReplicationEffects effects, WhoWaits whoWaits = WhoWaits.Anybody, bool reportsDone = true)
    {
        if (_own.Count >= _options.OperationsMax) return 0;
        var own = new Operation(++_lastNumber, (byte)table, operation.ToArray(), _rules, reportsDone);
        _own.Enqueue(own);
        if (IsInPrimaryView && !_isInTransition) Send(own, whoWaits, effects);
        else ReportOnce(effects);
        return own.Number;
    }

    /// <summary>Cancels a pending operation so that it is not resent in a later view. If it has already been sent in the current view, it may still be applied there.</summary>
    public void Withdraw(ulong number)
    {
        for (var left = _own.Count; left > 0; left--)
        {
            var own = _own.Dequeue();
            if (own.Number != number) _own.Enqueue(own);
        }
    }

    /// <summary>Handles a view in total order, after the quorum layer has processed it.</summary>
    /// <param name="now">The current time.</param>
    /// <param name="view">The regular or transitional view.</param>
    /// <param name="verdict">The quorum state for the view.</param>
    /// <param name="lastToken">The last time this node handled a token of any other ring, whether or not that ring was installed.</param>
    /// <param name="effects">The receiver of the resulting effects.</param>
    public void OnView(Instant now, View view, QuorumState verdict, Instant lastToken, IReplicationEffects effects)
    {
        if (view.Transitional)
        {
            if (!_isInTransition) NoteHeard();
            _isInTransition = true;
            foreach (var table in _tables) table.Suspend();
            return;
        }

        _isInTransition = false;
        (_verdict, _isDecided) = (verdict, !verdict.IsSynchronizing);
        (_lastToken, _quorateSince) = (lastToken > _started ? lastToken : _started, now);
        _gain = Gain.None;
        BeginExchange(view, isGained: false, effects);
        Renew(effects);
    }

    /// <summary>Handles a quorum state change. A state for a view that has not been delivered yet is evaluated when that view arrives.</summary>
    public void OnVerdict(Instant now, QuorumState verdict, IReplicationEffects effects)
    {
        var isNew = _verdict is { IsQuorate: false } && verdict.IsQuorate;
        var isGained = _isDecided && isNew;
        var isByWitness = verdict.WitnessGranted && _verdict is { WitnessGranted: false };
        _verdict = verdict;
        if (_view is null || verdict.View?.Id != _view.Id || _isInTransition) return;
        _isDecided |= !verdict.IsSynchronizing;
        if (isNew) _quorateSince = now;
        if (isGained) _gain = isByWitness ? Gain.ByWitness : Gain.Other;
        if (IsInPrimaryView && !verdict.IsQuorate)
        {
            NoteHeard();
            EndPrimary();
        }
        else if (isGained && !_isExchanging) BeginExchange(_view, isGained: true, effects);
        else EndExchange(now, effects);   // the exchange may have been waiting for a member now known to be outdated
        if (IsInPrimaryView && verdict.RulesNumber != _rules)
        {
            GoBy(verdict.RulesNumber);
            SendOwnAnew(effects);
        }

        if (!IsInPrimaryView) return;
        NoteGrant();
        if (IsPrimary) foreach (var table in _tables) table.Judge(verdict);
    }

    /// <summary>Handles a replication message in total order. Every member counts and drops the same malformed messages.</summary>
    public void OnMessage(Instant now, in Delivery delivery, ReadOnlySpan<byte> payload, IReplicationEffects effects)
    {
        var reader = new StateReader(payload);
        var (kind, ring, round) = ReadHead(ref reader);
        if (_view is null || reader.HasFailed || ring != _view.Id.Ring || round != _round) return;   // stale view or round; the sender resends it if it is still needed
        if (reader.Rules > _options.KnowsRules) return;   // this node takes no part in replication until it is upgraded
        if (kind == MessageKind.Report) Count(OnReport(now, delivery.Sender, delivery.SenderBoot, ref reader, effects));
        else if (kind == MessageKind.Piece) Count(OnPiece(now, delivery.Sender, ref reader, effects));
        else if (IsBehind) Postpone(delivery, payload);
        else Take(kind, delivery.Sender, delivery.SenderBoot, ref reader);
    }

    /// <summary>Runs the lease expiry timer if it is due. An early or repeated call has no effect.</summary>
    public void OnTick(Instant now, IReplicationEffects effects)
    {
        if (now < NextDeadline) return;
        if (_countsFromWord && AreOthersAccountedFor) (_countsFromWord, _clearAt) = (false, now + ClearsAfter);
        else SayClear(effects);
    }

    private enum MessageKind : byte
    {
        /// <summary>A member's state report, sent once per state exchange.</summary>
        Report,

        /// <summary>An operation on one table.</summary>
        Operation,

        /// <summary>The sender has waited long enough for all leases outside the view that it can account for to have expired.</summary>
        Clear,

        /// <summary>The sender has completed the lease expiry wait, but an absent node that can be quorate alone may still be running as its own partition.</summary>
        Parted,

        /// <summary>A snapshot chunk of a large table, for the members that lack the state.</summary>
        Piece,

        /// <summary>The offset added to the other kinds when the protocol version is above 0. The version number then follows the header. Releases that predate version numbers ignore these kinds.</summary>
        Numbered,
    }

    /// <summary>Applies a message that can change the tables: an operation or a lease expiry confirmation.</summary>
    private void Take(MessageKind kind, NodeId sender, ulong boot, ref StateReader reader) => Count(kind switch
    {
        MessageKind.Operation => OnOperation(sender, boot, ref reader),
        MessageKind.Clear => reader.IsComplete && OnClear(sender),
        MessageKind.Parted => reader.IsComplete && OnParted(sender),
        _ => false,
    });

    private void Count(bool isUnderstood) => Malformed += isUnderstood ? 0 : 1;

    private StateWriter Begin(MessageKind kind) => Begin(kind, _rules);

    private StateWriter Begin(MessageKind kind, uint rules)
    {
        var writer = new StateWriter { Rules = rules };
        writer.Byte((byte)(_options.FirstKind + (byte)(rules > 0 ? kind + (byte)MessageKind.Numbered : kind)));
        writer.Ring(_view!.Id.Ring);   // not null: called only within a view
        writer.UInt32(_round);
        if (rules > 0) writer.UInt32(rules);
        return writer;
    }

    private (MessageKind Kind, RingId Ring, uint Round) ReadHead(ref StateReader reader)
    {
        var kind = (MessageKind)(reader.Byte() - _options.FirstKind);
        var (ring, round) = (reader.Ring(), reader.UInt32());
        if (kind < MessageKind.Numbered) return (kind, ring, round);
        reader.Rules = reader.UInt32();
        return ((MessageKind)(kind - MessageKind.Numbered), ring, round);
    }

    /// <summary>Switches all tables to a protocol version. Also called after their state has been replaced.</summary>
    private void GoBy(uint rules)
    {
        _rules = rules;
        foreach (var table in _tables) table.GoBy(rules);
    }

    /// <summary>Rewrites and resends the pending local operations after a change of view or protocol version.</summary>
    private void SendOwnAnew(IReplicationEffects effects)
    {
        for (var left = _own.Count; left > 0; left--)
        {
            var own = _own.Dequeue();
            own = own with { Payload = _tables[own.Table].Rewrite(own.Payload, own.Rules), Rules = _rules };
            _own.Enqueue(own);
            Send(own, WhoWaits.Anybody, effects);
        }
    }

    private void Send(in Operation own, WhoWaits whoWaits, IReplicationEffects effects)
    {
        var writer = Begin(MessageKind.Operation);
        writer.UInt64(own.Number);
        writer.Byte(own.Table);
        writer.Blob(own.Payload);
        effects.SubmitSafe(writer.ToArray(), whoWaits);
    }

    private bool OnOperation(NodeId sender, ulong boot, ref StateReader reader)
    {
        var (number, table) = (reader.UInt64(), reader.Byte());
        var payload = reader.Blob();
        if (!reader.IsComplete || table >= _tables.Count) return false;
        if (reader.Rules != _rules) return true;   // the sender re-encodes and resends it
        if (!IsPrimary || (_applied.TryGetValue(sender, out var last) && last.Boot == boot && number <= last.Number)) return true;
        _applied[sender] = (boot, number);
        NextStep();
        _tables[table].Apply(Place, sender, payload);
        _hasChanged = _small.Count > 0;

        // An operation delivered in a transitional view may be missing from the next primary view's state, so it stays pending until that state exchange.
        if (!_isInTransition) ForgetDone();
        return true;
    }

    /// <summary>Advances the log position. A fencing token has 22 bits for the step (32 in protocol version 0), so all members start a new era before the step overflows.</summary>
    private void NextStep()
    {
        var isLast = Place.Step >= (_rules > 0 ? _options.StepsMax : uint.MaxValue);
        Place = isLast ? new Place(++_highestEra, 0) : Place with { Step = Place.Step + 1 };
        _hasNewEra |= isLast;
    }

    private void ForgetDone()
    {
        if (!_applied.TryGetValue(_options.Self, out var last) || last.Boot != _boot) return;
        while (_own.TryPeek(out var own) && own.Number <= last.Number)
        {
            _own.Dequeue();
            if (own.ReportsDone) _done.Enqueue((own.Number, Place));
        }
    }

    private void NoteHeard()
    {
        if (IsPrimary) _heard = Place;
    }

    private void EndPrimary()
    {
        EndPieces();
        if (!IsPrimary) return;
        IsPrimary = IsClear = false;
        foreach (var table in _tables) table.EndView();
    }
}
