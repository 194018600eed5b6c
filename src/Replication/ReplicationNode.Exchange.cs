using Membership.Links;
using Membership.Quorum;
using Membership.Totem;

namespace Membership.Replication;

/// <content>
/// The state exchange that starts a primary view. Each member sends one report. When the last report is delivered, all members have the same input and compute the same result: the newest state,
/// the new era, and the members that must confirm lease expiry. The exchange is repeated, with a new round number, if an existing view gains quorum.
/// </content>
public sealed partial class ReplicationNode
{
    private readonly SortedDictionary<NodeId, (ulong Boot, ReplicationReport Report)> _reports = [];
    private ulong _highestEra;
    private uint _round;
    private bool _isExchanging;
    private bool _hasReported;
    private Origin _from;
    private bool _isBlank;       // whether the local large table is provisional; see ReplicationReport
    private bool _beginsBlank;   // whether the state adopted at the start of the view was provisional
    private ReplicationReport? _beginsWith;

    /// <summary>The primary view that directly preceded the current view on this node, or the default value if the previous view was not primary.</summary>
    private readonly record struct Origin(RingId Ring, int Count, bool WasClear, bool Speaks);

    private void BeginExchange(View view, bool isGained, IReplicationEffects effects)
    {
        _from = IsPrimary && !isGained ? new Origin(_view!.Id.Ring, _view.Members.Count, IsClear, _isSpeaker) : default;
        EndPrimary();
        _reports.Clear();
        (_isExchanging, _hasReported) = (true, false);
        _round = isGained ? _round + 1 : 0;
        _view = view;
        var isUsed = Place != default || _own.Count > 0 || _tables.Any(table => !table.IsUnused);
        if (isUsed) ReportOnce(effects);
    }

    /// <summary>Submits this node's state report, at most once per exchange. Its delivery makes the other members submit theirs.</summary>
    private void ReportOnce(IReplicationEffects effects)
    {
        if (!_isExchanging || _hasReported || _isInTransition) return;
        _hasReported = true;
        var writer = Begin(MessageKind.Report);
        var speaks = _from == default ? _rules > 0 && _verdict!.QuorateAlone.Contains(_options.Self) : _from.Speaks;   // not null: set by OnView
        new ReplicationReport(_highestEra, Place, _isFromRecord, _from.Ring, _from.Count, _from.WasClear, speaks, _lastGrant, WriteState(), WriteLocal(), _heard, _isBlank, _rules).Write(writer);
        effects.SubmitSafe(writer.ToArray());
    }

    private bool OnReport(Instant now, NodeId sender, ulong boot, ref StateReader reader, IReplicationEffects effects)
    {
        if (ReplicationReport.Read(ref reader, _tables.Count) is not { } report) return false;
        if (!_isExchanging || _isInTransition) return true;
        ReportOnce(effects);
        if (_reports.TryAdd(sender, (boot, report))) EndExchange(now, effects);
        return true;
    }

    /// <summary>Completes the exchange once every member that is not outdated has reported and the protocol version is settled.</summary>
    private void EndExchange(Instant now, IReplicationEffects effects)
    {
        if (!_isExchanging || Missing.Any() || _verdict is { IsQuorate: true, AreRulesComing: true }) return;
        _isExchanging = false;
        foreach (var node in _verdict!.Outdated) _reports.Remove(node);   // not null: set by OnView
        foreach (var (_, other) in _reports.Values) _highestEra = Math.Max(_highestEra, Math.Max(other.HighestEra, other.Place.Era));
        if (_verdict.IsQuorate) BeginPrimary(now, effects);
    }

    private IEnumerable<NodeId> Missing => _view!.Members.Select(static member => member.Node).Where(node => !_reports.ContainsKey(node) && !_verdict!.Outdated.Contains(node));   // both not null during an exchange

    private void BeginPrimary(Instant now, IReplicationEffects effects)
    {
        var newest = Newest(effects);
        _beginsWith = _reports[newest].Report;

        // The ring sequence number keeps the era increasing across restarts. The witness's minimum era keeps it increasing when its vote moves between partitions.
        _highestEra = Math.Max(Math.Max(_highestEra + 1, _view!.Id.Ring.Sequence), _verdict!.LeastEra);
        BeginToClear(Carriers(newest), newest);
        NoteGrant();
        _beginsBlank = _large is not null && _reports[newest].Report.IsBlank && !IsClear;
        if (_large is null) Adopt(newest);
        GoBy(_verdict.RulesNumber);
        _rulesAtBegin = _rules;
        if (_large is not null) BeginPieces(newest, effects);
        if (!IsBehind) BeginTables(now, effects);
        SendOwnAnew(effects);
        if (now >= NextDeadline) SayClear(effects);
    }

    /// <summary>Starts the primary view in the tables once this node holds the newest state.</summary>
    private void BeginTables(Instant now, IReplicationEffects effects)
    {
        (Place, IsPrimary, _isBlank) = (new Place(_highestEra, 0), true, _beginsBlank);
        effects.EraBegan(_highestEra);
        if (HoldsUntil > now) effects.LeaseRenewed(HoldsUntil);   // renewals are not reported while the tables are unused
        for (var table = 0; table < _tables.Count; table++)
        {
            ReplicaMember[] members = [.. _reports.Select(pair => MemberOf(pair.Key, pair.Value.Boot, pair.Value.Report, table))];
            _tables[table].Judge(_verdict!);   // not null in a primary view
            _tables[table].BeginView(Place, members, IsClear);
        }

        (_hasChanged, _isFromRecord) = (_small.Count > 0, false);
        ForgetDone();
    }

    private ReplicaMember MemberOf(NodeId node, ulong boot, ReplicationReport report, int table) =>
        new(node, boot, report.Local[table], report.Rules) { IsOutOfStep = !report.HasStateOf(_beginsWith!) || report.HighestEra > report.Place.Era };   // not null in a primary view

    /// <summary>Returns the member with the newest state: the highest log position wins, then a live state over one restored from disk, then the lowest node id.</summary>
    private NodeId Newest(IReplicationEffects effects)
    {
        var (newestNode, newest) = (_options.Self, _reports[_options.Self].Report);
        foreach (var (node, (_, report)) in _reports)
        {
            var isAfter = report.Place == newest.Place && report.IsFromRecord == newest.IsFromRecord ? node < newestNode : report.IsAfter(newest);
            if (isAfter) (newestNode, newest) = (node, report);
        }

        foreach (var (node, (_, report)) in _reports)
        {
            // Members from different partitions may have applied different transitional-view operations at the same position. Members from the same primary view must agree.
            if (report.Place == newest.Place && report.From != default && report.From == newest.From && !report.State.AsSpan().SequenceEqual(newest.State)) effects.StateDiffered(node, newest.Place);
        }

        return newestNode;
    }

    private void Adopt(NodeId newest)
    {
        if (newest == _options.Self) return;
        var report = _reports[newest].Report;
        var reader = new StateReader(report.State) { Rules = report.Rules };
        _applied = ReadApplied(ref reader);
        foreach (var table in _small) table.Read(ref reader);
        Invariant.Holds(reader.IsComplete, "REPLICATION-1", $"state of node {newest}, protocol version {report.Rules}");   // the writer runs the same tables, so the state must parse
    }

    /// <summary>
    /// Returns the members of a previous primary view if all of them moved directly into this view, or else an empty set. None of them can have been in another primary view in between.
    /// If two partitions were each quorate alone, only the one whose state is adopted qualifies, because that state lacks the other partition's grants.
    /// </summary>
    private SortedSet<NodeId> Carriers(NodeId newest)
    {
        SortedSet<NodeId> carriers = [];
        if (_gain != Gain.None) return carriers;
        foreach (var (_, (_, candidate)) in _reports)
        {
            if (candidate.From == default || !IsInherited(candidate.Grant) || (_verdict!.RulesNumber > 0 && candidate.From != _reports[newest].Report.From)) continue;   // not null in a primary view
            foreach (var (node, (_, report)) in _reports)
            {
                if (report.From == candidate.From) carriers.Add(node);
            }

            if (carriers.Count == candidate.FromCount) return carriers;
            carriers.Clear();
        }

        return carriers;
    }

    private byte[] WriteState()
    {
        var writer = new StateWriter { Rules = _rules };
        WriteApplied(writer);
        foreach (var table in _small) table.Write(writer);
        _large?.WriteDigest(writer);
        return writer.ToArray();
    }

    private void WriteApplied(StateWriter writer)
    {
        writer.UInt16((ushort)_applied.Count);
        foreach (var (node, (boot, number)) in _applied)
        {
            writer.Node(node);
            writer.UInt64(boot);
            writer.UInt64(number);
        }
    }

    private static SortedDictionary<NodeId, (ulong Boot, ulong Number)> ReadApplied(ref StateReader reader)
    {
        SortedDictionary<NodeId, (ulong Boot, ulong Number)> applied = [];
        for (var left = reader.Count(sizeof(ushort) + sizeof(ulong) + sizeof(ulong)); left > 0; left--) applied[reader.Node()] = (reader.UInt64(), reader.UInt64());
        return applied;
    }

    private byte[][] WriteLocal() => [.. _tables.Select(table => Written(table.WriteLocal))];
}
