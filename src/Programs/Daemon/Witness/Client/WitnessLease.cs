using Membership.Links;
using Membership.Quorum;
using Membership.Totem;
using Membership.V1;
using Membership.Witness;

namespace Membership.Daemon.Witness.Client;

/// <summary>
/// Tracks how long a node may rely on the witness's grant, and when it must report. Performs no I/O. The caller supplies the time, from a
/// clock that keeps running during suspend.
/// </summary>
/// <remarks>
/// A grant is valid only for the ring in its report. Its lease counts from when that report was handed over for sending, which is before
/// the witness received it.
/// </remarks>
internal sealed class WitnessLease(WitnessSessionHello hello, IReadOnlyDictionary<ushort, ulong> configuredVotes)
{
    /// <summary>The reason for ending the session with a witness that does not state its release.</summary>
    public const string OlderWitnessReason = "the witness is older than release 0.3.0, so this node does not use its votes; upgrade it";

    /// <summary>The maximum number of unanswered reports to remember. A response to an older report is invalid.</summary>
    private const int UnansweredReportsMax = 32;

    /// <summary>With this many unanswered reports, none is sent only to ask for a promise.</summary>
    private const int UnansweredPromiseRequestsMax = 8;

    /// <summary>The minimum time between a report and one that asks for a promise. It keeps a session below the witness's limit.</summary>
    private static readonly TimeSpan PromiseRequestSpacing = TimeSpan.FromMilliseconds(40);

    private readonly SortedDictionary<ulong, (Instant At, RingId Ring, Instant? PromiseStamp)> _unansweredReports = [];
    private WitnessSessionHello _hello = hello;
    private IReadOnlyDictionary<ushort, ulong> _configuredVotes = configuredVotes;
    private ViewObservation? _observation;
    private (RingId Ring, Instant At)? _firstReport;   // of this ring, in this session
    private Instant _lastReportAt;
    private Instant _lastResponseAt;
    private Instant _expiresAt;
    private HeuristicsResult _heuristics = HeuristicsResult.None;
    private bool _isReportDue;
    private bool _hasSession;
    private ulong _lastReportNumber;
    private Instant _requestedPromiseStamp;
    private Instant _reportedPromiseStamp;
    private NodeRank _reportedRank;

    /// <summary>The node's rank. A change is reported as soon as a request for a promise would be.</summary>
    public NodeRank Rank { get; set; }

    /// <summary>The node asks the witness to keep its grant across a restart of the daemon. A change is reported at once.</summary>
    public bool KeepsGrant
    {
        get;
        set => (_isReportDue, field) = (_isReportDue || value != field, value);
    }

    /// <summary>The current ring; <see cref="RingId.None"/> before the first view.</summary>
    public RingId Ring => _observation?.View.Id.Ring ?? RingId.None;

    /// <summary>
    /// The grant or refusal for the current ring, to be passed to quorum. Null if there is none or the lease has expired.
    /// </summary>
    public WitnessResponse? CurrentResponse { get; private set; }

    /// <summary>The time at which a grant in <see cref="CurrentResponse"/> expires unless it is renewed.</summary>
    public Instant ExpiresAt => _expiresAt;

    /// <summary>The release in the witness's latest response.</summary>
    public string WitnessVersion { get; private set; } = "";

    /// <summary>True if the witness has responded in the current session.</summary>
    public bool IsConnected { get; private set; }

    /// <summary>The highest grant number received so far.</summary>
    public ulong HighestGrantEpoch { get; private set; }

    /// <summary>The highest voting configuration number that the witness has reported as persisted in this session; 0 if none.</summary>
    public ulong VotingConfigurationNumber { get; private set; }

    /// <summary>The stamp of the latest request that the witness has answered with a promise, and that answer's voting number.</summary>
    public (Instant Stamp, ulong VotingNumber)? LatestPromise { get; private set; }

    /// <summary>The explanation in the witness's latest response.</summary>
    public string Reason { get; private set; } = "";

    /// <summary>Returns the remaining lease time; zero without a grant.</summary>
    public TimeSpan GetRemainingTime(Instant now) =>
        CurrentResponse is { IsGranted: true } && _expiresAt > now ? _expiresAt - now : TimeSpan.Zero;

    /// <summary>
    /// Returns the time within which the witness votes for this ring, unless it refuses. It first waits for missing reports, and for the
    /// end of an earlier grant.
    /// </summary>
    public TimeSpan GetTimeToVote(Instant now) =>
        (_firstReport is { } first && first.Ring == Ring ? first.At : now) + WitnessClusterState.GetVoteWithholdTime(_hello)
        + _hello.FailureDetectionTime - now;

    /// <summary>Returns true if the witness has not responded for a full lease in this session, so the client should reconnect.</summary>
    public bool IsWitnessUnresponsive(Instant now) => _hasSession && now - _lastResponseAt >= _hello.Lease;

    /// <summary>Starts a session. The first report is due immediately.</summary>
    public void BeginSession(Instant now)
    {
        _unansweredReports.Clear();
        _firstReport = null;
        // A restarted witness may have lost its disk.
        (_lastReportNumber, _lastResponseAt, _hasSession, _isReportDue, IsConnected, VotingConfigurationNumber) =
            (0, now, true, true, false, 0);
    }

    /// <summary>Ends the session. A current grant stays valid until its lease expires.</summary>
    public void EndSession()
    {
        _hasSession = false;
        IsConnected = false;
        _unansweredReports.Clear();
    }

    /// <summary>Ends the session and uses new settings for the next one. A current grant stays valid until its lease expires.</summary>
    public void UpdateSettings(WitnessSessionHello hello, IReadOnlyDictionary<ushort, ulong> configuredVotes)
    {
        EndSession();
        (_hello, _configuredVotes) = (hello, configuredVotes);
    }

    /// <summary>Records the current view and quorum state. Returns true if the view is new.</summary>
    public bool RecordObservation(ViewObservation observation)
    {
        var isNew = observation.View.Id.Ring != Ring;
        if (observation.VotingConfigurationNumber > (_observation?.VotingConfigurationNumber ?? 0)) _isReportDue = true;
        _observation = observation;
        if (!isNew) return false;
        CurrentResponse = null; // a response is valid for one ring only
        _isReportDue = true;
        return true;
    }

    /// <summary>Makes the next report ask for a promise, unless an earlier one has. The stamp is on the ring thread's clock.</summary>
    public void RequestPromise(Instant stamp) => _requestedPromiseStamp = stamp;

    /// <summary>Records the heuristics result for the current view, or that the commands are still running.</summary>
    public void SetHeuristics(HeuristicsResult result)
    {
        if (_heuristics == result) return;
        _heuristics = result;
        _isReportDue = true;
    }

    /// <summary>
    /// Returns the report that is due, or null. The caller must send it immediately, because the lease counts from <paramref name="now"/>.
    /// </summary>
    public WitnessReport? TakeDueReport(Instant now)
    {
        if (!_hasSession || _observation is not { } observed) return null;
        var wantsPromise = _requestedPromiseStamp > _reportedPromiseStamp;
        var rank = _hello.TieBreaker.Kind == TieBreakerKind.None ? Rank : NodeRank.None;
        var isUrgent = wantsPromise || rank != _reportedRank;
        var interval = isUrgent && _unansweredReports.Count < UnansweredPromiseRequestsMax ? PromiseRequestSpacing : _hello.Lease / 3;
        if (!_isReportDue && now - _lastReportAt < interval) return null;
        (_isReportDue, _lastReportAt, _reportedPromiseStamp, _reportedRank) = (false, now, _requestedPromiseStamp, rank);
        if (_firstReport?.Ring != Ring) _firstReport = (Ring, now);
        _unansweredReports[++_lastReportNumber] = (now, Ring, wantsPromise ? _requestedPromiseStamp : null);
        if (_unansweredReports.Count > UnansweredReportsMax) _unansweredReports.Remove(_unansweredReports.First().Key);
        var report = new WitnessReport
        {
            Number = _lastReportNumber,
            Ring = WitnessCodec.ConvertRing(Ring),
            TotalVotes = TotalVotes(observed),
            WasQuorate = observed.WasQuorate,
            PrimaryEpoch = observed.Quorum?.Epoch ?? 0,
            Heuristics = (Heuristics)_heuristics,
            GrantEpoch = HighestGrantEpoch,
            Era = observed.Era,
            Terms = observed.VotingConfigurationNumber,
            WantsPromise = wantsPromise,
            Rank = (uint)rank,
            KeepsGrant = KeepsGrant,
        };
        report.Members.AddRange(
            observed.View.Members.Select(member =>
                new V1.WitnessMember { Node = member.Node.Value, Boot = member.Incarnation, Votes = VotesOf(observed, member.Node) }));
        return report;
    }

    /// <summary>Handles a response from the witness. Returns null, or the reason for ending the session.</summary>
    public string? OnResponse(Instant now, V1.WitnessAnswer response)
    {
        if (response.Version.Length == 0) return OlderWitnessReason;
        if (!_unansweredReports.TryGetValue(response.Number, out var report) || WitnessCodec.ConvertRing(response.Ring) != report.Ring)
            return $"protocol violation by the witness: response to report {response.Number}, which was never sent";
        if (response.Verdict is < WitnessVerdict.Granted or > WitnessVerdict.Wait)
            return $"protocol violation by the witness: unknown verdict {(int)response.Verdict}";
        // Keep this report, because the witness may respond to it again.
        foreach (var older in _unansweredReports.Keys.TakeWhile(number => number < response.Number).ToArray())
            _unansweredReports.Remove(older);
        IsConnected = true;
        _lastResponseAt = now;
        VotingConfigurationNumber = Math.Max(VotingConfigurationNumber, response.Terms);
        WitnessVersion = Text.Printable.Escape(response.Version, 40);
        if (response.HasPromiseTerms && report.PromiseStamp is { } stamp) LatestPromise = (stamp, response.PromiseTerms);
        if (report.Ring != Ring) return null; // the view has changed since the report
        Reason = Text.Printable.Escape(response.Reason, 300);
        if (response.Verdict is WitnessVerdict.Wait) return null;
        if (response.Epoch > HighestGrantEpoch) HighestGrantEpoch = response.Epoch;
        var isGranted = response.Verdict is WitnessVerdict.Granted;
        var until = report.At + TimeSpan.FromMilliseconds(Math.Min(response.LeaseMs, SafeLeaseDuration(response).TotalMilliseconds));
        if (isGranted && until <= now) return null; // the grant expired before it arrived
        _expiresAt = isGranted ? until : now;
        CurrentResponse = new WitnessResponse(Ring, isGranted, response.Epoch, Reason)
        {
            Era = isGranted ? response.Era : 0,
            LastGrantWithoutNode = isGranted && response.HasElsewhere ? response.Elsewhere : null,
            HistoryId = isGranted ? response.HistoryId : 0,
            LastPromiseOutsideRingAge = TimeSpan.FromMilliseconds((double)response.OutsidePromiseAgeMs),
            KeptAfterExpiry = isGranted && response.Kept ? _hello.FailureDetectionTime : null,
        };
        return null;
    }

    /// <summary>Drops a grant whose lease has expired by <paramref name="now"/>. Returns true if it dropped one.</summary>
    public bool DropGrantIfExpired(Instant now)
    {
        if (CurrentResponse is not { IsGranted: true } || now < _expiresAt) return false;
        CurrentResponse = null;
        return true;
    }

    /// <summary>
    /// Returns the longest time for which the node may rely on a grant, at most the requested lease. The witness's hold time must cover
    /// this time plus the failure detection time in which the other members learn of the expiry, allowing for clock drift.
    /// </summary>
    private TimeSpan SafeLeaseDuration(V1.WitnessAnswer response)
    {
        var safe = ClockDrift.RemoveMargin(TimeSpan.FromMilliseconds((double)response.HoldMs)) - _hello.FailureDetectionTime;
        return safe < _hello.Lease ? safe : _hello.Lease;
    }

    private ulong TotalVotes(ViewObservation observed)
    {
        if (observed.Quorum is not { Members.Count: > 0 } quorum)
            return _configuredVotes.Values.Aggregate(0UL, (sum, votes) => sum + votes);
        return quorum.Members.Aggregate(0UL, (sum, member) => sum + member.Votes);
    }

    private ulong VotesOf(ViewObservation observed, NodeId node)
    {
        if (observed.Quorum is not { Members.Count: > 0 } quorum) return _configuredVotes.GetValueOrDefault(node.Value);
        return quorum.Members.FirstOrDefault(member => member.Node == node).Votes;
    }
}
