using Membership.Links;
using Membership.Quorum;
using Membership.Totem;

namespace Membership.Replication;

/// <summary>Keeps the tables of one node the same as on all members of its primary view, and knows what this node may hold, and since when nobody outside holds anything.</summary>
/// <remarks>
/// Single-threaded; no I/O. A view begins with one report of each member; where the last of them is ordered all take the newest state (ReplicationNode.Exchange.cs).
/// Then operations change it in their order. Who is in no primary view applies nothing. While nobody uses a table nothing is sent. The lease and its end elsewhere: ReplicationNode.Lease.cs. What is on disk: ReplicationNode.Record.cs.
/// Tables that are too large for a report: ReplicationNode.Pieces.cs.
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
    private uint _rules;   // by which the tables go here
    private ulong _lastNumber;
    private View? _view;
    private QuorumState? _verdict;
    private bool _isDecided;   // quorum knows all of this view: what it gains from here on is not inherited from the view before
    private bool _isInTransition;
    private Place _heard;   // the last one in a primary view, before that began to break up

    /// <summary>An operation of this node that is not known to be in the tables.</summary>
    private readonly record struct Operation(ulong Number, byte Table, byte[] Payload, uint Rules, bool ReportsDone);

    /// <param name="options">Settings.</param>
    /// <param name="boot">Short boot id of this start.</param>
    /// <param name="tables">The same tables in the same order on all nodes; a large one is alone.</param>
    /// <param name="record">What an earlier start made durable; null on the first.</param>
    public ReplicationNode(ReplicationOptions options, ulong boot, IReadOnlyList<IReplicatedTable> tables, TableRecord? record)
    {
        (_options, _boot, _tables, _small, _large) = (options, boot, tables, [.. tables.OfType<ISmallTable>()], tables.OfType<ILargeTable>().SingleOrDefault());
        if (record is not null) TakeUp(record);
    }

    /// <summary>This node is in a primary view, and its tables are those of all members.</summary>
    public bool IsPrimary { get; private set; }

    /// <summary>Nobody outside the primary view holds anything.</summary>
    public bool IsClear { get; private set; }

    /// <summary>Where the tables stand.</summary>
    public Place Place { get; private set; }

    /// <summary>Until when this node may hold what its primary view gave it, by its own clock: who only holds while it is earlier has let go before anybody else may begin.</summary>
    public Instant HoldsUntil { get; private set; }

    /// <summary>Messages that made no sense and were dropped.</summary>
    public long Malformed { get; private set; }

    /// <summary>Members whose report is awaited; while there are any, the tables stand still. One that never reports runs a version without them.</summary>
    public IReadOnlyList<NodeId> Awaited => _isExchanging && _hasReported ? [.. Missing] : [];

    /// <summary>Operations of this node up to this number are done: they are in the tables, or were in some that nobody goes on with.</summary>
    public ulong LastDone => _own.TryPeek(out var next) ? next.Number - 1 : _lastNumber;

    /// <summary>What <see cref="Submit"/> will return next, if it takes the operation.</summary>
    public ulong NextNumber => _lastNumber + 1;

    /// <summary>When <see cref="OnTick"/> is next due.</summary>
    public Instant NextDeadline => _hasSaidClear || !IsInPrimaryView || (_hasSaidParted && !AreOthersAccountedFor) ? Instant.Never : _clearAt;

    /// <summary>True if a message of resources or locks is a member's report at the beginning of a view.</summary>
    public static bool IsReport(ReadOnlySpan<byte> message) =>
        (MessageKind)(message[0] % ReplicationOptions.ResourceKinds) is MessageKind.Report or MessageKind.Numbered;

    /// <summary>The node begins: it may have held something until now.</summary>
    public void Start(Instant now) => _started = now;

    /// <summary>Changes a table at one place of the order at all members. Returns the operation's number; kept and sent again until it is in the tables. 0: too many are under way.</summary>
    /// <remarks>Without <paramref name="reportsDone"/> no <see cref="IReplicationEffects.OperationDone"/> follows, so nothing piles up behind a disk that hangs.</remarks>
    public ulong Submit(int table, ReadOnlySpan<byte> operation, IReplicationEffects effects, WhoWaits whoWaits = WhoWaits.Anybody, bool reportsDone = true)
    {
        if (_own.Count >= _options.OperationsMax) return 0;
        var own = new Operation(++_lastNumber, (byte)table, operation.ToArray(), _rules, reportsDone);
        _own.Enqueue(own);
        if (IsInPrimaryView && !_isInTransition) Send(own, whoWaits, effects);
        else ReportOnce(effects);
        return own.Number;
    }

    /// <summary>Takes back an operation that has had no effect yet: no later view hears of it. One that is on its way in the view in force may still be ordered there.</summary>
    public void Withdraw(ulong number)
    {
        for (var left = _own.Count; left > 0; left--)
        {
            var own = _own.Dequeue();
            if (own.Number != number) _own.Enqueue(own);
        }
    }

    /// <summary>A view in its place of the order, after quorum has seen it.</summary>
    /// <param name="now">The present.</param>
    /// <param name="view">Regular or transitional.</param>
    /// <param name="verdict">What quorum says of it.</param>
    /// <param name="lastToken">When this node last handled a token of another ring, installed or not.</param>
    /// <param name="effects">Gets what follows.</param>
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

    /// <summary>What quorum says now. One about a view that is not here yet is looked at when that comes.</summary>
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
        else EndExchange(now, effects);   // it may have waited for one who has no part in it
        if (IsInPrimaryView && verdict.RulesNumber != _rules)
        {
            GoBy(verdict.RulesNumber);
            SendOwnAnew(effects);
        }

        if (!IsInPrimaryView) return;
        NoteGrant();
        if (IsPrimary) foreach (var table in _tables) table.Judge(verdict);
    }

    /// <summary>A message of this service in its place of the order. Malformed ones are counted and dropped, at every member alike.</summary>
    public void OnMessage(Instant now, in Delivery delivery, ReadOnlySpan<byte> payload, IReplicationEffects effects)
    {
        var reader = new StateReader(payload);
        var (kind, ring, round) = ReadHead(ref reader);
        if (_view is null || reader.HasFailed || ring != _view.Id.Ring || round != _round) return;   // of another view: said anew in this one where it still matters
        if (reader.Rules > _options.KnowsRules) return;   // this node has no part in the tables until it is upgraded
        if (kind == MessageKind.Report) Count(OnReport(now, delivery.Sender, delivery.SenderBoot, ref reader, effects));
        else if (kind == MessageKind.Piece) Count(OnPiece(now, delivery.Sender, ref reader, effects));
        else if (IsBehind) Postpone(delivery, payload);
        else Take(kind, delivery.Sender, delivery.SenderBoot, ref reader);
    }

    /// <summary>A deadline came. Early or repeated calls do nothing.</summary>
    public void OnTick(Instant now, IReplicationEffects effects)
    {
        if (now < NextDeadline) return;
        if (_countsFromWord && AreOthersAccountedFor) (_countsFromWord, _clearAt) = (false, now + ClearsAfter);
        else SayClear(effects);
    }

    private enum MessageKind : byte
    {
        /// <summary>What a member knows, once for each beginning of a primary view.</summary>
        Report,

        /// <summary>A change of one table.</summary>
        Operation,

        /// <summary>The sender has waited for so long that nobody outside the view holds anything, as far as it can tell.</summary>
        Clear,

        /// <summary>The same, but for nodes that are quorate by themselves and serve as another side.</summary>
        Parted,

        /// <summary>A part of a large table, for those that need it.</summary>
        Piece,

        /// <summary>Added to each of the others, where it is written for rules that have a number; that follows the head. Versions without such numbers pass these over.</summary>
        Numbered,
    }

    /// <summary>What changes the tables.</summary>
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
        writer.Ring(_view!.Id.Ring);   // only called within a view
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

    /// <summary>The tables go by these rules from here on. Called again where their state was replaced.</summary>
    private void GoBy(uint rules)
    {
        _rules = rules;
        foreach (var table in _tables) table.GoBy(rules);
    }

    /// <summary>What this node has said in an earlier view, or for earlier rules, and is not in the tables.</summary>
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
        if (reader.Rules != _rules) return true;   // its sender writes it anew
        if (!IsPrimary || (_applied.TryGetValue(sender, out var last) && last.Boot == boot && number <= last.Number)) return true;
        _applied[sender] = (boot, number);
        NextStep();
        _tables[table].Apply(Place, sender, payload);
        _hasChanged = _small.Count > 0;

        // What comes in a transitional view may be unknown to the next primary one: only its reports tell.
        if (!_isInTransition) ForgetDone();
        return true;
    }

    /// <summary>A fencing token has 22 bits for the step, by the first rules 32: an era ends before it needs more, at all members alike.</summary>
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
