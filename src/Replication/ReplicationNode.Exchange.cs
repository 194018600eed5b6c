using Membership.Links;
using Membership.Quorum;
using Membership.Totem;

namespace Membership.Replication;

/// <content>
/// The state exchange that starts a primary view. Each member sends one report. When the last report is delivered, all members have the
/// same input and compute the same result: the newest state, the new era, and the members that must confirm lease expiry. The exchange is
/// repeated, with a new round number, if an existing view gains quorum.
/// </content>
public sealed partial class ReplicationNode
{
    private readonly SortedDictionary<NodeId, (ulong Incarnation, ReplicationReport Report)> _reports = [];
    private ulong _highestEra;
    private uint _exchangeRound;
    private bool _isExchanging;
    private bool _hasReported;
    private PreviousPrimaryView _previousView;
    private bool _isProvisional;       // whether the local large table is provisional; see ReplicationReport
    private bool _startsProvisional;   // whether the state adopted at the start of the view was provisional
    private ReplicationReport? _adoptedReport;
    private ReplicationReport? _unsentFullReport;   // set while only the abridged form has been sent

    /// <summary>
    /// The primary view that directly preceded the current view on this node, or the default value if the previous view was not primary.
    /// </summary>
    private readonly record struct PreviousPrimaryView(RingId Ring, int Count, bool EarlierLeasesExpired, bool MustConfirmExpiry);

    /// <summary>Starts the exchange that a view omits while its tables are unused. Has no effect if it has begun or ended.</summary>
    public void BeginUse(IReplicationEffects effects) => SendStateReportOnce(effects);

    private void BeginStateExchange(View view, bool gainedQuorum, IReplicationEffects effects)
    {
        _previousView = IsPrimary && !gainedQuorum
            ? new PreviousPrimaryView(_view!.Id.Ring, _view.Members.Count, EarlierLeasesExpired, _mustConfirmExpiry)
            : default;
        EndPrimaryView();
        _reports.Clear();
        (_isExchanging, _hasReported, _unsentFullReport) = (true, false, null);
        _exchangeRound = gainedQuorum ? _exchangeRound + 1 : 0;
        _view = view;
        var isUsed = Position != default || _pendingOperations.Count > 0 || _tables.Any(table => !table.IsUnused);
        // Locks wait for such a node until it is confirmed down, which the resource table records even without resources.
        var awaitsConfirmation = _quorum!.NodesQuorateAlone.Any(node => view.Members.All(member => member.Node != node));
        if (isUsed || awaitsConfirmation) SendStateReportOnce(effects);
    }

    /// <summary>Submits this node's state report, at most once per exchange. Its delivery makes the other members submit theirs.</summary>
    private void SendStateReportOnce(IReplicationEffects effects)
    {
        if (!_isExchanging || _hasReported || _isInTransitionalView) return;
        _hasReported = true;
        var isSoloQuorate = _quorum!.NodesQuorateAlone.Contains(_options.Self);   // not null: set by OnView

        // A confirmation that is complete is not owed again, or a node that returns from a pause would start a second wait (I99).
        var isSettled = _previousView.EarlierLeasesExpired && !isSoloQuorate;
        var mustConfirmExpiry = _previousView == default ? isSoloQuorate : _previousView.MustConfirmExpiry && !isSettled;
        var report = new ReplicationReport(
            _highestEra, Position, _isRestoredFromDisk, _previousView.Ring, _previousView.Count, _previousView.EarlierLeasesExpired,
            mustConfirmExpiry, _lastWitnessGrant, WriteState(), SerializeLocalTableState(), _announcedPosition, _isProvisional,
            _protocolVersion);
        var sharesState = _previousView != default && _view!.Members.Except(_view.Joined).Any(member => member.Node < _options.Self);
        var abridged = sharesState ? report.Abridge() : null;
        if (abridged is not null) _unsentFullReport = report;
        SubmitStateReport(abridged ?? report, effects);
    }

    private void SubmitStateReport(ReplicationReport report, IReplicationEffects effects)
    {
        var writer = BeginMessage(MessageKind.Report, report.ProtocolVersion);
        report.Write(writer);
        effects.SubmitSafe(writer.ToArray());
    }

    private bool OnStateReport(Instant now, NodeId sender, ulong incarnation, ref StateReader reader, IReplicationEffects effects)
    {
        if (ReplicationReport.Read(ref reader, _tables.Count) is not { } report) return false;
        if (!_isExchanging || _isInTransitionalView) return true;
        SendStateReportOnce(effects);
        if (_reports.TryGetValue(sender, out var earlier) && earlier.Report.OmittedStateDigest is not null) _reports.Remove(sender);
        if (_reports.TryAdd(sender, (incarnation, report))) TryCompleteExchange(now, effects);
        return true;
    }

    /// <summary>Completes the exchange once every member that is not outdated has reported and the protocol version is settled.</summary>
    private void TryCompleteExchange(Instant now, IReplicationEffects effects)
    {
        if (!_isExchanging || MissingReporters.Any() || _quorum is { IsQuorate: true, IsProtocolUpgradePending: true }) return;
        if (!TryRestoreOmittedStates(effects)) return;
        (_isExchanging, _unsentFullReport) = (false, null);
        foreach (var node in _quorum!.OutdatedMembers) _reports.Remove(node);   // not null: set by OnView
        foreach (var (_, other) in _reports.Values) _highestEra = Math.Max(_highestEra, Math.Max(other.HighestEra, other.Position.Era));
        if (_quorum.IsQuorate) BeginPrimaryView(now, effects);
    }

    /// <summary>Returns true if all states are known. If no other member has sent this node's state, sends the full report.</summary>
    private bool TryRestoreOmittedStates(IReplicationEffects effects)
    {
        var unknown = OmittedStates.Restore(_reports);
        if (unknown.Contains(_options.Self) && _unsentFullReport is { } report)
        {
            _unsentFullReport = null;
            SubmitStateReport(report, effects);
        }

        return unknown.TrueForAll(_quorum!.OutdatedMembers.Contains);   // not null: set by OnView
    }

    // Both not null during an exchange.
    private IEnumerable<NodeId> MissingReporters =>
        _view!.Members.Select(static member => member.Node)
            .Where(node => !_reports.ContainsKey(node) && !_quorum!.OutdatedMembers.Contains(node));

    private void BeginPrimaryView(Instant now, IReplicationEffects effects)
    {
        var newest = FindMemberWithNewestState(effects);
        _adoptedReport = _reports[newest].Report;

        // The ring sequence number keeps the era increasing across restarts. The witness's minimum era keeps it increasing when its vote
        // moves between partitions.
        _highestEra = Math.Max(Math.Max(_highestEra + 1, _view!.Id.Ring.Sequence), _quorum!.MinimumEra);
        StartLeaseExpiryWait(FindContinuingMembers(newest), newest);
        RecordWitnessGrant();
        _startsProvisional = _snapshotTable is not null && _reports[newest].Report.IsProvisional && !EarlierLeasesExpired;
        if (_snapshotTable is null) AdoptState(newest);
        SetProtocolVersion(_quorum.ProtocolVersion);
        _versionAtViewStart = _protocolVersion;
        if (_snapshotTable is not null) BeginSnapshotTransfer(newest, effects);
        if (!IsReceivingSnapshot) StartPrimaryViewInTables(now, effects);
        ResendPending(effects);
        if (now >= NextDeadline) SendExpiryConfirmation(effects);
    }

    /// <summary>Starts the primary view in the tables once this node holds the newest state.</summary>
    private void StartPrimaryViewInTables(Instant now, IReplicationEffects effects)
    {
        (Position, IsPrimary, _isProvisional) = (new LogPosition(_highestEra, 0), true, _startsProvisional);
        effects.EraBegan(_highestEra);
        if (LeaseExpiresAt > now) effects.LeaseRenewed(LeaseExpiresAt);   // renewals are not reported while the tables are unused
        for (var table = 0; table < _tables.Count; table++)
        {
            TableMember[] members =
                [.. _reports.Select(pair => CreateMember(pair.Key, pair.Value.Incarnation, pair.Value.Report, table))];
            _tables[table].OnQuorumState(_quorum!);   // not null in a primary view
            _tables[table].BeginView(Position, members, EarlierLeasesExpired);
        }

        (_hasChanged, _isRestoredFromDisk) = (_inlineTables.Count > 0, false);
        CompleteAppliedOperations();
    }

    private TableMember CreateMember(NodeId node, ulong incarnation, ReplicationReport report, int table) =>
        // Not null in a primary view.
        new(node, incarnation, report.Local[table], report.ProtocolVersion)
        {
            HasDivergentState = !report.HasSameStateAs(_adoptedReport!) || report.HighestEra > report.Position.Era,
        };

    /// <summary>
    /// Returns the member with the newest state: the highest log position wins, then a live state over one restored from disk, then the
    /// lowest node id.
    /// </summary>
    private NodeId FindMemberWithNewestState(IReplicationEffects effects)
    {
        var (newestNode, newest) = (_options.Self, _reports[_options.Self].Report);
        foreach (var (node, (_, report)) in _reports)
        {
            var isAfter = report.Position == newest.Position && report.IsFromRecord == newest.IsFromRecord
                ? node < newestNode
                : report.HasNewerStateThan(newest);
            if (isAfter) (newestNode, newest) = (node, report);
        }

        foreach (var (node, (_, report)) in _reports)
        {
            // Members from different partitions may have applied different transitional-view operations at the same position. Members from
            // the same primary view must agree, but the same state has different bytes in different protocol versions.
            if (report.Position == newest.Position && report.PreviousRing != default && report.PreviousRing == newest.PreviousRing
                && report.ProtocolVersion == newest.ProtocolVersion && !report.State.AsSpan().SequenceEqual(newest.State))
                effects.StateDiverged(node, newest.Position);
        }

        return newestNode;
    }

    private void AdoptState(NodeId newest)
    {
        if (newest == _options.Self) return;
        var report = _reports[newest].Report;
        var reader = new StateReader(report.State) { ProtocolVersion = report.ProtocolVersion };
        _lastAppliedPerNode = ReadLastAppliedOperations(ref reader);
        foreach (var table in _inlineTables) table.Read(ref reader);
        // The writer runs the same tables, so the state must parse.
        Invariant.Holds(reader.IsComplete, "REPLICATION-1", $"state of node {newest}, protocol version {report.ProtocolVersion}");
    }

    /// <summary>
    /// Returns the members of a previous primary view if all of them moved directly into this view, or else an empty set. None of them can
    /// have been in another primary view in between. If two partitions were each quorate alone, only the one whose state is adopted
    /// qualifies, because that state lacks the other partition's grants.
    /// </summary>
    private SortedSet<NodeId> FindContinuingMembers(NodeId newest)
    {
        SortedSet<NodeId> continuing = [];
        if (_quorumGain != QuorumGainCause.None) return continuing;
        foreach (var (_, (_, candidate)) in _reports)
        {
            if (candidate.PreviousRing == default || !IsQuorumContinuous(candidate.WitnessGrant)
                || candidate.PreviousRing != _reports[newest].Report.PreviousRing)
                continue;
            foreach (var (node, (_, report)) in _reports)
            {
                if (report.PreviousRing == candidate.PreviousRing) continuing.Add(node);
            }

            if (continuing.Count == candidate.PreviousMemberCount) return continuing;
            continuing.Clear();
        }

        return continuing;
    }

    private byte[] WriteState()
    {
        var writer = new StateWriter { ProtocolVersion = _protocolVersion };
        WriteLastAppliedOperations(writer);
        foreach (var table in _inlineTables) table.Write(writer);
        _snapshotTable?.WriteDigest(writer);
        return writer.ToArray();
    }

    private void WriteLastAppliedOperations(StateWriter writer)
    {
        writer.WriteUInt16((ushort)_lastAppliedPerNode.Count);
        foreach (var (node, (incarnation, number)) in _lastAppliedPerNode)
        {
            writer.WriteNodeId(node);
            writer.WriteUInt64(incarnation);
            writer.WriteUInt64(number);
        }
    }

    private static SortedDictionary<NodeId, (ulong Incarnation, ulong Number)> ReadLastAppliedOperations(ref StateReader reader)
    {
        SortedDictionary<NodeId, (ulong Incarnation, ulong Number)> applied = [];
        for (var left = reader.ReadCount(sizeof(ushort) + sizeof(ulong) + sizeof(ulong)); left > 0; left--)
            applied[reader.ReadNodeId()] = (reader.ReadUInt64(), reader.ReadUInt64());
        return applied;
    }

    private byte[][] SerializeLocalTableState() => [.. _tables.Select(table => Serialize(table.WriteLocal))];
}
