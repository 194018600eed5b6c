using Membership.Links;
using Membership.Quorum;
using Membership.Totem;

namespace Membership.Witness;

/// <summary>
/// The first message of a session: the node's identity and the cluster's witness settings. All nodes send the same settings, except during
/// a configuration change.
/// </summary>
public sealed record WitnessSessionHello(
    NodeId Node,
    ulong Incarnation,
    string Digest,
    WitnessAlgorithm Algorithm,
    ulong Votes,
    WitnessTieBreaker TieBreaker,
    TimeSpan Lease,
    TimeSpan FailureDetectionTime)
{
    /// <summary>The typical time to detect a silent node.</summary>
    public required TimeSpan LinkDownTimeout { get; init; }
}

/// <summary>The witness's decision for one session.</summary>
public enum VoteDecision
{
    /// <summary>The witness's votes count, for one lease from when the report was sent.</summary>
    Granted,

    /// <summary>The witness's votes do not count, effective immediately.</summary>
    Refused,

    /// <summary>The witness has not decided yet. An earlier grant for this ring stays valid until its lease expires.</summary>
    Wait,
}

/// <summary>The witness's response to one session's latest report.</summary>
public sealed record WitnessSessionResponse(
    ulong Session, ulong Number, RingId Ring, VoteDecision Verdict, ulong Epoch, TimeSpan Lease, TimeSpan Hold, string Reason)
{
    /// <summary>For a grant, the lowest era that the partition's replicated tables may use.</summary>
    public ulong Era { get; init; }

    /// <summary>The highest voting configuration number that the witness has persisted; 0 if none.</summary>
    public ulong VotingNumber { get; init; }

    /// <summary>The number of the latest grant to a ring without this node; null if unknown.</summary>
    public ulong? LastGrantWithoutNode { get; init; }

    /// <summary>Identifies the grant history in which the numbers count; 0 before its first grant.</summary>
    public ulong HistoryId { get; init; }

    /// <summary>The voting number of the promise that the report asked for; null if the witness gives none.</summary>
    public ulong? PromiseVotingNumber { get; init; }

    /// <summary>For a grant, the time since the last promise to a node outside the ring.</summary>
    public TimeSpan LastPromiseOutsideRingAge { get; init; }

    /// <summary>For a grant, true if it is kept as <see cref="WitnessNodeReport.KeepsGrant"/> has asked.</summary>
    public bool IsKept { get; init; }
}

/// <summary>The state that the witness must persist before it sends its responses.</summary>
/// <param name="Epoch">The number of the latest grant.</param>
/// <param name="Ring">The ring that received the grant.</param>
/// <param name="Members">That ring's members; empty if the history is unknown and no grant has been made since.</param>
/// <param name="Hold">How long nodes may still rely on responses for this grant after the witness restarts.</param>
public sealed record PersistedWitnessGrant(ulong Epoch, RingId Ring, IReadOnlyList<ViewMember> Members, TimeSpan Hold)
{
    /// <summary>The lowest era that the granted ring's replicated tables may use.</summary>
    public ulong Era { get; init; }

    /// <summary>The highest voting configuration number that any node has reported; 0 if none.</summary>
    public ulong VotingNumber { get; init; }

    /// <summary>
    /// The failure detection time, within which the members of a view detect a failed member; zero if the grant file lacks it.
    /// </summary>
    public TimeSpan FailureDetectionTime { get; init; }

    /// <summary>For each known node, the number of the latest grant to a ring without that node.</summary>
    public IReadOnlyDictionary<NodeId, ulong> LastGrantWithoutNode { get; init; } = new Dictionary<NodeId, ulong>();

    /// <summary>
    /// Identifies the grant history. Each start of the witness begins another one, because its disk may have been lost or rolled back. 0
    /// before the first grant, and if the grant file lacks it.
    /// </summary>
    public ulong HistoryId { get; init; }
}

/// <summary>
/// The witness's state for one cluster: sessions, reports and leases. Decides with <see cref="WitnessVoteRule"/>. Single-threaded; performs
/// no I/O.
/// </summary>
public sealed class WitnessClusterState
{
    /// <summary>The maximum number of sessions for one cluster.</summary>
    public const int SessionsMax = 256;

    /// <summary>The highest grant number accepted from a node. A higher one is implausible and is ignored.</summary>
    private const ulong GrantNumberMax = 1UL << 62;

    /// <summary>
    /// The number of eras to skip with each grant. A partition starts an era each time it regains quorum within a view, and may not have
    /// reported those yet.
    /// </summary>
    private const ulong ErasSkippedPerGrant = 16;

    /// <summary>The highest era accepted from a node. No real cluster reaches it.</summary>
    private const ulong EraMax = 1UL << 31;

    /// <summary>
    /// The highest configuration number accepted from a node: 2^31 grants, shifted past the per-grant change counter. No real cluster
    /// reaches it.
    /// </summary>
    private const ulong VotingNumberMax = 1UL << (31 + VotingConfiguration.GrantNumberShift);

    private readonly SortedDictionary<NodeId, Session> _sessions = [];
    private readonly List<OutstandingGrant> _outstandingGrants = [];
    private readonly SortedDictionary<NodeId, ulong> _lastGrantWithoutNode = [];   // for each node, the latest grant to a ring without it
    private readonly HashSet<RingId> _upToDateRings = [];   // rings in which a member has reported the highest configuration number
    private readonly PromiseLedger _promises;
    private readonly RollbackCheck _rollbackCheck;
    private readonly Instant _startedAt;
    private PersistedWitnessGrant? _record;   // persisted before the next response is sent
    private WitnessVoteGrant? _currentGrant;
    private ulong _highestGrantNumber;
    private ulong _historyId;
    private ulong _era;   // the highest era reported by a node or issued with a grant
    private ulong _votingNumber;   // the highest configuration number reported by a node
    private bool _isInQuietPeriod = true;
    private (TimeSpan Hold, TimeSpan FailureDetectionTime) _quietPeriod;
    // The longest failure detection time of ended sessions, and how long it still applies.
    private (TimeSpan FailureDetectionTime, Instant Until) _endedSessionsDetectionTime;
    private Instant _recheckAt = Instant.Never;

    /// <param name="started">The time at which this witness process started.</param>
    /// <param name="record">The record persisted by an earlier run; null if there is none.</param>
    public WitnessClusterState(Instant started, PersistedWitnessGrant? record)
    {
        _rollbackCheck = new RollbackCheck(record?.Epoch ?? 0);
        (_startedAt, _promises) = (started, new PromiseLedger(started));
        _record = record;
        if (record is null) return;
        // The grant history does not continue: the record may come from a snapshot, and lack the later grants.
        (_highestGrantNumber, _era, _votingNumber, _quietPeriod) =
            (record.Epoch, record.Era, record.VotingNumber, (record.Hold, record.FailureDetectionTime));
        foreach (var (node, grant) in record.LastGrantWithoutNode) _lastGrantWithoutNode.Add(node, grant);
        if (record.Members.Count == 0) return;
        _currentGrant = new WitnessVoteGrant(record.Ring, record.Members, record.Epoch, record.Era);
    }

    /// <summary>The highest grant number so far.</summary>
    public ulong HighestGrantNumber => _highestGrantNumber;

    /// <summary>The time at which <see cref="Evaluate"/> must next be called if no input arrives.</summary>
    public Instant NextDeadline
    {
        get
        {
            var next = _recheckAt;
            foreach (var session in _sessions.Values)
            {
                var silent = session.LastReceivedAt + session.Hello.Lease;
                if (silent < next) next = silent;
            }

            return next;
        }
    }

    /// <summary>
    /// Starts a session for a node, replacing any earlier session of that node. Returns null, or the reason for rejecting it.
    /// </summary>
    public string? OpenSession(Instant now, ulong session, WitnessSessionHello hello)
    {
        if (_sessions.Count >= SessionsMax && !_sessions.ContainsKey(hello.Node))
            return $"this cluster has reached the limit of {SessionsMax} sessions";
        if (HasActiveTwin(now, hello))
            return $"another daemon is connected as node {hello.Node} and has the votes; if this host was replaced, stop its daemon";
        EnforceQuietPeriod(hello);
        if (_sessions.TryGetValue(hello.Node, out var older)) EndSession(older);
        _sessions[hello.Node] = new Session(session, hello, now);
        return null;
    }

    /// <summary>Records a node's report. Returns null, or a protocol violation that ends the session.</summary>
    public string? RecordNodeReport(Instant now, ulong session, ulong number, WitnessNodeReport report, ulong grantEpoch)
    {
        if (FindSession(session) is not { } from) return null; // a newer session replaced this one, which is ended elsewhere
        if (number <= from.LastReportNumber) return $"report {number} arrived out of order, after report {from.LastReportNumber}";
        foreach (var other in _sessions.Values)
        {
            if (other.Report is { } known && known.Ring == report.Ring
                && !known.Members.Select(m => m.Identity).SequenceEqual(report.Members.Select(m => m.Identity)))
                return $"the members of its view {report.Ring} differ from those reported by node {other.Hello.Node}";
        }

        ShortenGrantsAfterLeave(now, from.Hello.Node, report);
        from.LastReportNumber = number;
        from.LastReceivedAt = now;
        from.IsAnswered = false;
        from.Report = report with { Since = from.Report is { } before && before.Ring == report.Ring ? before.Since : now };
        if (report.Era > _era && report.Era <= EraMax) _era = report.Era;
        RecordVotingNumber(report);
        _rollbackCheck.OnReport(report, grantEpoch);
        // A witness that has forgotten grants continues above their numbers, in a new history.
        if (grantEpoch > _highestGrantNumber && grantEpoch <= GrantNumberMax) (_highestGrantNumber, _historyId) = (grantEpoch, 0);
        return null;
    }

    /// <summary>Handles a node's release. The node no longer relies on any grant.</summary>
    public void ReleaseGrants(Instant now, ulong session)
    {
        if (FindSession(session) is not { } from) return;
        from.LastReceivedAt = now;
        ShortenGrantsAfterLeave(now, from.Hello.Node, null);
        from.Report = null;
    }

    /// <summary>Ends a session. Its node's grant stays valid until the lease expires.</summary>
    public void CloseSession(ulong session)
    {
        if (FindSession(session) is { } from) EndSession(from);
    }

    /// <summary>Returns true if the session is still the current one of its node.</summary>
    public bool IsSessionCurrent(ulong session) => FindSession(session) is not null;

    /// <summary>
    /// Decides which ring gets the votes and returns the responses. <paramref name="record"/> must be persisted before they are sent; it is
    /// null if nothing changed.
    /// </summary>
    public IReadOnlyList<WitnessSessionResponse> Evaluate(Instant now, out PersistedWitnessGrant? record)
    {
        record = null;
        EndSilentSessions(now);
        _outstandingGrants.RemoveAll(response => response.Until <= now);
        _recheckAt = Instant.Never;
        if (_sessions.Count == 0) return [];
        // At least one session exists; their settings differ only during a configuration change.
        var newest = _sessions.Values.MaxBy(session => (session.Report?.VotingNumber ?? 0, session.Id))!.Hello;
        // Null reports were just filtered out.
        WitnessNodeReport[] reports = [.. _sessions.Values.Where(session => session.Report is not null).Select(session => session.Report!)];
        _upToDateRings.RemoveWhere(ring => !reports.Any(report => report.Ring == ring));
        var decision = WitnessVoteRule.Decide(
            new WitnessDecisionInput
            {
                Algorithm = newest.Algorithm,
                TieBreaker = newest.TieBreaker,
                FailureDetectionTime = newest.FailureDetectionTime,
                ReportTimeout = newest.LinkDownTimeout / 2,
                Reports = reports,
                LatestGrant = _currentGrant,
                OutstandingGrants = _outstandingGrants,
                ErasedGrantsUntil = _rollbackCheck.HasPassed ? null : _startedAt + _quietPeriod.Hold,
                UpToDateRings = _votingNumber == 0 ? null : _upToDateRings,
            },
            now);
        _recheckAt = decision.RecheckAt;
        if (decision.Ring is { } ring)
        {
            _rollbackCheck.OnGranted(reports.First(report => report.Ring == ring));
            _isInQuietPeriod = false;
            if (_historyId == 0) _historyId = (ulong)now.Nanoseconds;   // only its equality matters
            if (ring != _currentGrant?.Ring) GrantVotesTo(ring, reports.First(report => report.Ring == ring).Members);
            _promises.OnView(_currentGrant!.Members);   // not null: the ring has just been granted the votes, or had them already
            _promises.OnViewBecamePrimary(_currentGrant.Members, _votingNumber);
        }

        var detectionTime = GetLongestDetectionTime(now);
        record = FindRecordToPersist(detectionTime);
        _record = record ?? _record;
        return BuildResponses(now, decision, detectionTime);
    }

    /// <summary>
    /// Returns how long after receiving a report the witness must withhold its votes from other partitions. This is the lease plus the time
    /// for the other members to detect that the grant holder has failed, plus the drift margin.
    /// </summary>
    public static TimeSpan GetVoteWithholdTime(WitnessSessionHello hello) => ClockDrift.AddMargin(hello.Lease + hello.FailureDetectionTime);

    /// <summary>
    /// Grants the votes to a ring. With the first grant, the witness does not assure nodes that no earlier grant excluded them, because it
    /// may have lost its disk and its earlier grants with it.
    /// </summary>
    private void GrantVotesTo(RingId ring, IReadOnlyList<WeightedMember> members)
    {
        var before = _currentGrant;
        if (before is not null) TrackMembers(before.Members, before.Epoch);
        // Configuration numbers embed the grant numbers of an earlier witness; continue above them.
        _highestGrantNumber = Math.Max(_highestGrantNumber, _votingNumber >> VotingConfiguration.GrantNumberShift) + 1;
        _era = Math.Max(_era, Math.Min(ring.Sequence, EraMax)) + ErasSkippedPerGrant;
        _currentGrant = new WitnessVoteGrant(ring, [.. members.Select(member => member.Identity)], _highestGrantNumber, _era);
        foreach (var node in _lastGrantWithoutNode.Keys.Where(node => _currentGrant.Members.All(member => member.Node != node)).ToArray())
            _lastGrantWithoutNode[node] = _highestGrantNumber;
        if (before is not null) TrackMembers(_currentGrant.Members, _highestGrantNumber);
    }

    /// <summary>
    /// Starts tracking the members of a grant. For a node not tracked before, any earlier grant may have excluded it, so the previous grant
    /// number is assumed. Above the maximum cluster size, non-members are evicted.
    /// </summary>
    private void TrackMembers(IReadOnlyList<ViewMember> members, ulong epoch)
    {
        foreach (var member in members) _lastGrantWithoutNode.TryAdd(member.Node, epoch - 1);
        foreach (var node in _lastGrantWithoutNode.Keys.Where(node => members.All(member => member.Node != node))
            .Take(_lastGrantWithoutNode.Count - NodeTable.NodesMax)
            .ToArray())
            _lastGrantWithoutNode.Remove(node);
    }

    /// <summary>Returns the record to persist if the responses depend on state that is not yet on disk; otherwise null.</summary>
    private PersistedWitnessGrant? FindRecordToPersist(TimeSpan detectionTime)
    {
        if (_currentGrant is null && _votingNumber == 0) return null;
        var hold = _sessions.Values.Max(session => GetVoteWithholdTime(session.Hello with { FailureDetectionTime = detectionTime }));
        if (_record is { } known && known.Ring == (_currentGrant?.Ring ?? RingId.None))
        {
            if (known.VotingNumber == _votingNumber && known.HistoryId == _historyId && known.Hold >= hold
                && known.FailureDetectionTime >= detectionTime)
                return null;
            // Nodes may still rely on earlier responses.
            (hold, detectionTime) = (Longer(known.Hold, hold), Longer(known.FailureDetectionTime, detectionTime));
        }

        return new PersistedWitnessGrant(
            _currentGrant?.Epoch ?? _highestGrantNumber, _currentGrant?.Ring ?? RingId.None, _currentGrant?.Members ?? [], hold)
        {
            Era = _currentGrant?.Era ?? _era,
            VotingNumber = _votingNumber,
            FailureDetectionTime = detectionTime,
            LastGrantWithoutNode = new SortedDictionary<NodeId, ulong>(_lastGrantWithoutNode),
            HistoryId = _historyId,
        };
    }

    private List<WitnessSessionResponse> BuildResponses(Instant now, WitnessDecision decision, TimeSpan detectionTime)
    {
        var responses = new List<WitnessSessionResponse>();
        foreach (var (node, session) in _sessions)
        {
            if (session.Report is not { } report) continue;
            var verdict = decision.Ring == report.Ring ? VoteDecision.Granted
                : decision.IsAwaitingReports || decision.WaitingRing == report.Ring ? VoteDecision.Wait
                : VoteDecision.Refused;
            if (session.IsAnswered && session.Verdict == verdict) continue;
            var hold = GetVoteWithholdTime(session.Hello with { FailureDetectionTime = detectionTime });
            if (verdict is VoteDecision.Granted) RecordOutstandingGrant(node, report, session.LastReceivedAt + hold);
            var promise = report.WantsPromise && !session.IsAnswered ? Promise(now, new(node, report.Incarnation)) : null;
            session.Verdict = verdict;
            session.IsAnswered = true;
            var reason = verdict is VoteDecision.Refused ? DescribeRefusal(decision, report) : decision.Reason;
            responses.Add(new WitnessSessionResponse(
                session.Id, session.LastReportNumber, report.Ring, verdict,
                verdict is VoteDecision.Granted ? _currentGrant!.Epoch : _highestGrantNumber, session.Hello.Lease, hold, reason)
            {
                Era = verdict is VoteDecision.Granted ? _currentGrant!.Era : 0,
                VotingNumber = _votingNumber,
                LastGrantWithoutNode = _lastGrantWithoutNode.TryGetValue(node, out var lastGrantElsewhere) ? lastGrantElsewhere : null,
                HistoryId = _historyId,
                IsKept = verdict is VoteDecision.Granted && IsKept(report),
                PromiseVotingNumber = promise,
                LastPromiseOutsideRingAge = verdict is VoteDecision.Granted ? now - _promises.LastPromiseOutsideView : default,
            }); // a grant implies that _holder is set
        }

        return responses;
    }

    /// <summary>
    /// Gives no promise while a ring without the requester may rely on its grant, because that ring waits only for earlier promises. The
    /// latest grant is no proof of that: if the winner's session ends, the votes can return to the ring that the loser still reports.
    /// </summary>
    private ulong? Promise(Instant now, ViewMember requester) =>
        _outstandingGrants.TrueForAll(grant => grant.Members.Contains(requester)) ? _promises.Promise(now, requester) : null;

    private string DescribeRefusal(WitnessDecision decision, WitnessNodeReport report)
    {
        if (_votingNumber == 0 || _upToDateRings.Contains(report.Ring))
            return decision.Ring is null ? decision.Reason : $"the votes were granted to {decision.Reason}";
        var names = WitnessVoteRule.FormatNodes(report.Members.Select(member => member.Node));
        return $"this partition ({names}) has an outdated configuration; it gets the votes after it has been in contact with a node that "
            + $"has the newer configuration (number {_votingNumber}), or after `mbr quorum set-expected`";
    }

    /// <summary>
    /// Records a grant that a node may rely on until the given time. If the node now requests a shorter lease, the later expiry still
    /// applies.
    /// </summary>
    private void RecordOutstandingGrant(NodeId node, WitnessNodeReport report, Instant until)
    {
        foreach (var before in _outstandingGrants)
        {
            if (before.Node == node && before.Ring == report.Ring && before.Until > until) until = before.Until;
        }

        _outstandingGrants.RemoveAll(response => response.Node == node && response.Ring == report.Ring);
        ViewMember[] members = [.. report.Members.Select(member => member.Identity)];
        _outstandingGrants.Add(new OutstandingGrant(node, report.Ring, members, until) { IsKept = IsKept(report) });
    }

    private static bool IsKept(WitnessNodeReport report) => report is { KeepsGrant: true, Members.Count: 1 };

    /// <summary>
    /// Records the configuration number in a report. The whole ring then counts as knowing it, even if the reporting node goes silent,
    /// because the other members learned it from that node.
    /// </summary>
    private void RecordVotingNumber(WitnessNodeReport report)
    {
        if (report.VotingNumber > _votingNumber && report.VotingNumber <= VotingNumberMax)
        {
            _votingNumber = report.VotingNumber;
            _upToDateRings.Clear();
        }

        if (report.VotingNumber >= _votingNumber) _upToDateRings.Add(report.Ring);
    }

    /// <summary>
    /// Shortens a node's outstanding grants after it has moved to another ring or released them. The node itself has stopped relying on
    /// them, unless it keeps one across a restart, and the other members stop within the failure detection time.
    /// </summary>
    private void ShortenGrantsAfterLeave(Instant now, NodeId node, WitnessNodeReport? report)
    {
        if (!_sessions.TryGetValue(node, out var session)) return;
        for (var i = 0; i < _outstandingGrants.Count; i++)
        {
            var response = _outstandingGrants[i];
            if (response.Node != node || (report is not null && response.Ring == report.Ring)) continue;
            if (response.Members.Count == 1 && report is { KeepsGrant: true }) continue;
            var until = response.Members.Count == 1 ? now : now + ClockDrift.AddMargin(GetLongestDetectionTime(now));
            if (until < response.Until) _outstandingGrants[i] = response with { Until = until };
        }
    }

    /// <summary>
    /// Enforces the quiet period after a witness start. Nodes may still rely on the recorded grant, or on any grant if there is no record.
    /// The period follows the longest times that any node has requested.
    /// </summary>
    private void EnforceQuietPeriod(WitnessSessionHello hello)
    {
        if (!_isInQuietPeriod) return;
        var detectionTime = Longer(_quietPeriod.FailureDetectionTime, hello.FailureDetectionTime);
        // The settings may have changed, or the grant file may have too small a margin.
        _quietPeriod = (Longer(_quietPeriod.Hold, GetVoteWithholdTime(hello with { FailureDetectionTime = detectionTime })), detectionTime);
        _outstandingGrants.Clear();   // this run has granted nothing yet
        if (_currentGrant is { } holder)
        {
            // Any member may have received the grant. As without a restart, it ends early only when all of them have left its ring.
            foreach (var member in holder.Members)
                _outstandingGrants.Add(new OutstandingGrant(member.Node, holder.Ring, holder.Members, _startedAt + _quietPeriod.Hold));
        }

        _outstandingGrants.Add(new OutstandingGrant(
            default, RingId.None, [], _startedAt + (_currentGrant is null ? _quietPeriod.Hold : ClockDrift.AddMargin(detectionTime))));
    }

    /// <summary>
    /// Returns true if another incarnation of the node has the votes and still renews them, which it does three times per lease. A replaced
    /// host that boots again must not end its successor's session.
    /// </summary>
    private bool HasActiveTwin(Instant now, WitnessSessionHello hello) =>
        _sessions.TryGetValue(hello.Node, out var twin) && twin.Hello.Incarnation != hello.Incarnation
        && twin is { Report: not null, Verdict: not VoteDecision.Refused } && now < twin.LastReceivedAt + (twin.Hello.Lease / 2)
        && _currentGrant?.Members.Contains(new ViewMember(hello.Node, twin.Hello.Incarnation)) == true;

    private void EndSilentSessions(Instant now)
    {
        Session[] silent = [.. _sessions.Values.Where(session => session.LastReceivedAt + session.Hello.Lease <= now)];
        foreach (var session in silent) EndSession(session);
    }

    /// <summary>
    /// Removes a session but remembers its failure detection time. Its node and that node's ring may use that time for as long as they rely
    /// on its grant.
    /// </summary>
    private void EndSession(Session session)
    {
        _sessions.Remove(session.Hello.Node);
        var until = session.LastReceivedAt + GetVoteWithholdTime(session.Hello);
        _endedSessionsDetectionTime = (Longer(_endedSessionsDetectionTime.FailureDetectionTime, session.Hello.FailureDetectionTime),
            until > _endedSessionsDetectionTime.Until ? until : _endedSessionsDetectionTime.Until);
    }

    /// <summary>
    /// Returns the longest failure detection time of any current or recently ended session. Within that time, the members of a view detect
    /// a failed member.
    /// </summary>
    private TimeSpan GetLongestDetectionTime(Instant now)
    {
        if (_endedSessionsDetectionTime.Until <= now) _endedSessionsDetectionTime = default;
        return _sessions.Values.Aggregate(
            _endedSessionsDetectionTime.FailureDetectionTime, (longest, session) => Longer(longest, session.Hello.FailureDetectionTime));
    }

    private static TimeSpan Longer(TimeSpan one, TimeSpan other) => one > other ? one : other;

    private Session? FindSession(ulong session)
    {
        foreach (var known in _sessions.Values)
        {
            if (known.Id == session) return known;
        }

        return null;
    }

    private sealed class Session(ulong id, WitnessSessionHello hello, Instant now)
    {
        public ulong Id { get; } = id;

        public WitnessSessionHello Hello { get; } = hello;

        public Instant LastReceivedAt { get; set; } = now;

        public ulong LastReportNumber { get; set; }

        public WitnessNodeReport? Report { get; set; }

        public bool IsAnswered { get; set; }

        public VoteDecision Verdict { get; set; }
    }
}
