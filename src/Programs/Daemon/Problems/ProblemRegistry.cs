using System.Collections.Concurrent;
using Google.Protobuf;
using Membership.Daemon.Access;
using Membership.Links;
using Membership.V1;

namespace Membership.Daemon.Problems;

/// <summary>
/// The cluster-wide problem list. It merges locally detected problems with the other members' reports, and tracks how long each has lasted
/// and which are hidden.
/// </summary>
/// <remarks>Thread-safe. The members that the ring thread calls never block.</remarks>
/// <param name="self">The id of the local node.</param>
/// <param name="time">The clock that measures how long problems have lasted.</param>
internal sealed class ProblemRegistry(NodeId self, TimeProvider time)
{
    /// <summary>The maximum number of problems a node reports. The most severe are kept.</summary>
    public const int ReportedProblemsMax = 64;

    /// <summary>A wall-clock adjustment of at least this size triggers a new report, so that the other members see the new time.</summary>
    private static readonly TimeSpan ClockAdjustmentThreshold = TimeSpan.FromSeconds(1);

    private static readonly TimeSpan LastReportLifetime = TimeSpan.FromDays(1);
    private static readonly ProblemKind[] DiskKinds = [ProblemKind.DiskFull, ProblemKind.DiskLow, ProblemKind.DiskFailing];

    private readonly Dictionary<NodeId, MemberProblemReport> _lastReports = [];   // of the nodes that are no longer members
    private readonly Lock _gate = new();
    private readonly HiddenProblems _hidden = new();
    private readonly Dictionary<string, long> _firstSeenAtById = [];   // by problem id: when this node first detected it
    private readonly Dictionary<NodeId, MemberProblemReport> _memberReports = [];
    // Each member's latest report that has not been parsed yet.
    private readonly ConcurrentDictionary<NodeId, (byte[] Report, long At, DateTimeOffset Clock)> _unparsedReports = [];
    private readonly long _startTimestamp = time.GetTimestamp();
    private IReadOnlyCollection<NodeId> _members = [];
    private IReadOnlyList<V1.Problem> _problems = [];   // copy-on-write: a published list is never modified
    private Dictionary<string, string> _rootCauses = [];   // by problem id; replaced together with the list
    private long _viewInstalledAt;
    private LoginSessions? _logins;
    private AlertReport? _alerts;
    private bool _mustReport = true;
    private bool _hasChanged;
    private int _changeCount;
    private string _lastReportFingerprint = "";
    private DateTimeOffset _lastReportedClock;

    /// <summary>The current problems, most severe first.</summary>
    public IReadOnlyList<V1.Problem> Problems => Volatile.Read(ref _problems);

    /// <summary>The entries for hidden problems, to be saved for the next daemon run.</summary>
    public IReadOnlyList<HiddenProblem> HiddenEntries
    {
        get
        {
            lock (_gate) return [.. _hidden.Entries];
        }
    }

    /// <summary>How far each other member's clock is ahead of the local clock, according to its latest report.</summary>
    public IReadOnlyDictionary<NodeId, TimeSpan> ClockOffsets
    {
        get
        {
            lock (_gate)
                return _memberReports.Where(static reported => reported.Value.ClockOffset is not null)
                    .ToDictionary(static reported => reported.Key, static reported => reported.Value.ClockOffset!.Value);
        }
    }

    /// <summary>By receiver: why this node cannot deliver alerts to it. A different content triggers an evaluation.</summary>
    public IReadOnlyDictionary<string, string> AlertFailures
    {
        get => Volatile.Read(ref field);
        set
        {
            if (!Interlocked.Exchange(ref field, value).SequenceEqual(value)) NotifyChanged();
        }
    } = new Dictionary<string, string>();

    /// <summary>Signals that the cluster state has changed and problems must be evaluated again. Called on the ring thread.</summary>
    public void NotifyChanged()
    {
        Volatile.Write(ref _hasChanged, true);
        Interlocked.Increment(ref _changeCount);
    }

    /// <summary>The number of changes signalled so far.</summary>
    public int ChangeCount => Volatile.Read(ref _changeCount);

    /// <summary>Returns true if a change was signalled since the last call, and resets the flag.</summary>
    public bool ConsumeChangeFlag() => Interlocked.Exchange(ref _hasChanged, false);

    /// <summary>
    /// Sets the current members and schedules a new report, because joining nodes have not seen earlier ones. Called on the ring thread.
    /// </summary>
    public void SetMembers(IReadOnlyCollection<NodeId> members)
    {
        NotifyChanged();
        Volatile.Write(ref _viewInstalledAt, time.GetTimestamp());
        Volatile.Write(ref _members, members);
        Volatile.Write(ref _mustReport, true);
    }

    /// <summary>Stores a member's problem report for later parsing. Called on the ring thread.</summary>
    public void ReceiveReport(NodeId from, byte[] report)
    {
        _unparsedReports[from] = (report, time.GetTimestamp(), time.GetUtcNow());
        NotifyChanged();
    }

    /// <summary>True if a new view, a hidden problem or a session of the web page has yet to be reported.</summary>
    public bool IsReportUrgent => Volatile.Read(ref _mustReport);

    /// <summary>Takes over the hidden problems and the sessions from the received reports, without rebuilding the problem list.</summary>
    public void ReadReports()
    {
        lock (_gate) ParsePendingReports();
    }

    /// <summary>Includes the sessions of the web page in this node's reports, and merges those of the other members into them.</summary>
    public void ShareLogins(LoginSessions logins)
    {
        lock (_gate) _logins = logins;
        logins.Changed += () => ScheduleReportRetry(retrySoon: true);
        logins.CollectReports = () =>
        {
            lock (_gate)
            {
                ParsePendingReports();
                return Volatile.Read(ref _members).All(
                    node => node == self || _memberReports.GetValueOrDefault(node)?.ReceivedAt >= Volatile.Read(ref _viewInstalledAt));
            }
        };
    }

    /// <summary>Includes this node's part in sending alerts in its reports. An urgent change triggers a report.</summary>
    public void ShareAlerts(AlertReport? report, bool isUrgent)
    {
        lock (_gate) _alerts = report;
        if (isUrgent) ScheduleReportRetry(retrySoon: true);
    }

    /// <summary>Returns the latest alert report of each other member that has receivers.</summary>
    public IReadOnlyDictionary<NodeId, AlertReport> ReadAlertReports() => ReadParts(static report => report.Alerts);

    /// <summary>Returns the latest report of each other member that is managed.</summary>
    public IReadOnlyDictionary<NodeId, ManagedNodeReport> ReadManagedReports() => ReadParts(static report => report.Managed);

    /// <summary>Restores the hidden problems that an earlier daemon run saved.</summary>
    public void RestoreHidden(IEnumerable<HiddenProblem> entries)
    {
        lock (_gate)
        {
            foreach (var entry in entries) _hidden.Merge(entry);
        }
    }

    /// <summary>
    /// Hides a problem for the given duration; a duration of zero shows it again. The id of a merged problem stands for all of its
    /// parts. Returns null if there is no such problem.
    /// </summary>
    public V1.Problem? Hide(string id, TimeSpan duration)
    {
        lock (_gate)
        {
            var listed = ListMerged().Concat(_problems).FirstOrDefault(each => each.Id == id);
            if (listed?.Clone() is not { } found) return null;
            HashSet<string> ids = [id, .. found.MergedIds];
            foreach (var each in ids) _hidden.Hide(each, duration, time.GetUtcNow());
            Volatile.Write(ref _mustReport, true);
            NotifyChanged();
            found.HiddenMs = (long)duration.TotalMilliseconds;
            Volatile.Write(
                ref _problems,
                [.. _problems.Select(each => ids.Contains(each.Id) ? new V1.Problem(each) { HiddenMs = found.HiddenMs } : each)]);
            return found;
        }
    }

    /// <summary>Returns the current problems for display, with equal notes and the outages of one cause merged.</summary>
    public IReadOnlyList<V1.Problem> ListMerged()
    {
        lock (_gate) return NoteMerger.Merge(OutageMerger.Merge(_problems, _rootCauses));
    }

    /// <summary>Rebuilds the list from the locally detected problems and the members' latest reports.</summary>
    public IReadOnlyList<V1.Problem> RebuildProblemList(IReadOnlyCollection<Problem> detected)
    {
        lock (_gate)
        {
            ParsePendingReports();
            var now = time.GetUtcNow();
            var all = detected.ToDictionary(
                static problem => problem.Id, problem => new ProblemCandidate(ToProto(problem), self, problem.IsObservedLocally));
            foreach (var (node, reported) in _memberReports)
            {
                foreach (var problem in reported.Problems)
                    MergeReportedProblem(all, node, problem, time.GetElapsedTime(reported.ReceivedAt));
            }

            MergeLastDiskProblems(all);
            foreach (var resolved in _firstSeenAtById.Keys.Where(id => !all.ContainsKey(id)).ToList()) _firstSeenAtById.Remove(resolved);
            RemoveBriefProblems(all, detected);
            RemoveSupersededProblems(all, detected);
            _rootCauses = detected.Where(static problem => problem.RootCause is not null)
                .ToDictionary(static problem => problem.Id, static problem => problem.RootCause ?? "");
            _hidden.RemoveExpired(now);
            foreach (var (id, candidate) in all) candidate.Problem.HiddenMs = (long)_hidden.GetRemainingTime(id, now).TotalMilliseconds;
            Volatile.Write(ref _problems, [.. all.Values.Select(static candidate => candidate.Problem)
                .OrderBy(static problem => problem.HiddenMs > 0)
                .ThenByDescending(static problem => problem.Level)
                .ThenByDescending(static problem => problem.SinceMs)
                .ThenBy(static problem => problem.Id, StringComparer.Ordinal)]);
            return _problems;
        }
    }

    /// <summary>
    /// Builds the report for the other members, or returns null if they are up to date. A message in which only digits changed does not
    /// trigger a new report.
    /// </summary>
    public byte[]? BuildReport(IEnumerable<Problem> detected, ManagedNodeReport? managed = null)
    {
        lock (_gate)
        {
            var localProblems = detected.Where(static problem => problem.IsObservedLocally)
                .OrderByDescending(static problem => problem.Level)
                .Take(ReportedProblemsMax)
                .Select(ToProto)
                .ToList();
            var fingerprint = string.Join(
                '\n',
                localProblems.Select(static problem =>
                    $"{problem.Id} {problem.Level} {string.Concat(problem.Text.Where(static each => !char.IsAsciiDigit(each)))}")
                    .Append($"{managed?.BackupUnixMs}"));
            var clock = time.GetUtcNow() - time.GetElapsedTime(_startTimestamp);   // constant unless the wall clock is adjusted
            if (!Volatile.Read(ref _mustReport) && fingerprint == _lastReportFingerprint
                && (clock - _lastReportedClock).Duration() < ClockAdjustmentThreshold)
                return null;
            Volatile.Write(ref _mustReport, false);
            (_lastReportFingerprint, _lastReportedClock) = (fingerprint, clock);
            return new ProblemReport
            {
                Problems = { localProblems },
                Hidden = { _hidden.Entries },
                Logins = { _logins?.All ?? [] },
                Alerts = _alerts,
                Managed = managed,
                UnixMs = time.GetUtcNow().ToUnixTimeMilliseconds(),
            }.ToByteArray();
        }
    }

    /// <summary>Schedules another attempt after a report could not be sent.</summary>
    /// <param name="retrySoon">
    /// True to retry promptly, because the ring is only re-forming. False if older members prevent reports, which may last for days.
    /// </param>
    public void ScheduleReportRetry(bool retrySoon)
    {
        Volatile.Write(ref _mustReport, true);
        if (retrySoon) NotifyChanged();
    }

    private Dictionary<NodeId, T> ReadParts<T>(Func<MemberProblemReport, T?> getPart)
        where T : class
    {
        lock (_gate)
        {
            ParsePendingReports();
            Dictionary<NodeId, T> parts = [];
            foreach (var (node, reported) in _memberReports)
            {
                if (getPart(reported) is { } part) parts[node] = part;
            }

            return parts;
        }
    }

    /// <summary>Removes the problems that have not lasted long enough yet, and schedules another evaluation for them.</summary>
    private void RemoveBriefProblems(Dictionary<string, ProblemCandidate> all, IEnumerable<Problem> detected)
    {
        foreach (var problem in detected)
        {
            if (TimeSpan.FromMilliseconds(all[problem.Id].Problem.SinceMs) >= problem.ListedAfter) continue;
            all.Remove(problem.Id);
            Volatile.Write(ref _hasChanged, true);
        }
    }

    /// <summary>Leaves one diagnosis for each symptom.</summary>
    private void RemoveSupersededProblems(Dictionary<string, ProblemCandidate> all, IEnumerable<Problem> detected)
    {
        foreach (var problem in detected)
        {
            foreach (var id in problem.Supersedes) all.Remove(id);
            if (problem.SupersededBy is null || !all.TryGetValue(problem.SupersededBy, out var better)) continue;
            all.Remove(problem.Id);
            // The health endpoint counts only the problems that this node detects.
            better.Problem.ToldBy.Add(self.Value);
        }
    }

    /// <summary>Parses the reports that the ring thread has stored, and drops those of nodes that have left.</summary>
    private void ParsePendingReports()
    {
        foreach (var node in _unparsedReports.Keys)
        {
            if (!_unparsedReports.TryRemove(node, out var received)) continue;
            var reported = MemberProblemReport.Parse(node, received.Report, received.At, received.Clock);
            foreach (var entry in reported.Hidden) _hidden.Merge(entry);
            _logins?.Merge(reported.Logins);
            if (node != self) _memberReports[node] = reported;
        }

        var members = Volatile.Read(ref _members);
        foreach (var departed in _memberReports.Keys.Where(node => members.Count > 0 && !members.Contains(node)).ToList())
        {
            _memberReports.Remove(departed, out var last);
            if (last is not null) _lastReports[departed] = last;
        }

        foreach (var (node, last) in _lastReports.ToList())
        {
            if (members.Contains(node) || time.GetElapsedTime(last.ReceivedAt) > LastReportLifetime) _lastReports.Remove(node);
        }
    }

    /// <summary>Keeps the disk problems of absent nodes listed, because a daemon stops when it cannot write its state.</summary>
    private void MergeLastDiskProblems(Dictionary<string, ProblemCandidate> all)
    {
        foreach (var (node, last) in _lastReports)
        {
            foreach (var problem in last.Problems.Where(static each => Array.Exists(DiskKinds, kind => kind.Matches(each.Id))))
            {
                var dated = new V1.Problem(problem) { Text = $"Last report before {problem.About} went away: {problem.Text}" };
                MergeReportedProblem(all, node, dated, time.GetElapsedTime(last.ReceivedAt));
            }
        }
    }

    private V1.Problem ToProto(Problem problem)
    {
        if (!_firstSeenAtById.TryGetValue(problem.Id, out var since)) _firstSeenAtById[problem.Id] = since = time.GetTimestamp();
        var duration = problem.Duration ?? time.GetElapsedTime(since);
        return MemberProblemReport.Sanitize(new V1.Problem
        {
            Id = problem.Id,
            SinceMs = (long)duration.TotalMilliseconds,
            Level = duration >= problem.CriticalAfter ? ProblemLevel.Critical : problem.Level,
            About = problem.Subject,
            Text = problem.Text,
            Next = problem.NextStep,
            Command = problem.SuggestedCommand,
            On = problem.NodeToRunCommandOn,
            ToldBy = { self.Value },
        });
    }

    /// <summary>Merges a reported problem into the list, so that all members show the same text for it.</summary>
    /// <remarks>
    /// A direct observer's text wins over an inferred one. Among direct observers, the highest level wins, then the lowest node id.
    /// </remarks>
    private static void MergeReportedProblem(Dictionary<string, ProblemCandidate> all, NodeId node, V1.Problem reported, TimeSpan age)
    {
        var problem = reported.Clone();
        problem.SinceMs += (long)age.TotalMilliseconds;
        problem.ToldBy.Clear();
        problem.ToldBy.Add(node.Value);
        if (!all.TryGetValue(problem.Id, out var known))
        {
            all[problem.Id] = new ProblemCandidate(problem, node, true);
            return;
        }

        var isBetter = !known.IsFirstHand || problem.Level > known.Problem.Level
            || (problem.Level == known.Problem.Level && node.CompareTo(known.Node) < 0);
        var (winner, other) = isBetter ? (problem, known.Problem) : (known.Problem, problem);
        winner.SinceMs = Math.Max(winner.SinceMs, other.SinceMs);
        winner.ToldBy.Add(other.ToldBy);
        all[problem.Id] = new ProblemCandidate(winner, isBetter ? node : known.Node, true);
    }

    private readonly record struct ProblemCandidate(V1.Problem Problem, NodeId Node, bool IsFirstHand);
}
