using Membership.Daemon.Reports;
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
internal sealed class ProblemRegistry(NodeId self, TimeProvider time, MemberReports reports)
{
    private static readonly ProblemKind[] DiskKinds = [ProblemKind.DiskFull, ProblemKind.DiskLow, ProblemKind.DiskFailing];

    private readonly Lock _gate = new();
    private readonly Dictionary<string, long> _firstSeenAtById = [];   // by problem id: when this node first detected it
    private IReadOnlyList<V1.Problem> _problems = [];   // copy-on-write: a published list is never modified
    private Dictionary<string, Problem> _detected = [];   // by problem id; replaced together with the list
    private volatile IReadOnlyList<V1.Problem> _published = [];
    private bool _hasChanged;
    private int _changeCount;
    private string _publishedFingerprint = "";

    /// <summary>The current problems, most severe first.</summary>
    public IReadOnlyList<V1.Problem> Problems => Volatile.Read(ref _problems);

    public HiddenProblems Hidden { get; } = new();

    /// <summary>By receiver: why this node cannot deliver alerts to it. A different content triggers an evaluation.</summary>
    public IReadOnlyDictionary<string, string> AlertFailures
    {
        get => Volatile.Read(ref field);
        set
        {
            if (!Interlocked.Exchange(ref field, value).SequenceEqual(value)) NotifyChanged();
        }
    } = new Dictionary<string, string>();

    /// <summary>Creates a registry that owns the problems and the hidden problems in the members' reports.</summary>
    public static ProblemRegistry Create(NodeId self, TimeProvider time, MemberReports reports)
    {
        var registry = new ProblemRegistry(self, time, reports);
        reports.Changed += registry.NotifyChanged;
        reports.Received += report => registry.Hidden.Merge(report.Hidden);
        reports.Writing += report => report.Problems.Add(registry._published);
        reports.Writing += report => report.Hidden.Add(registry.Hidden.Entries);
        return registry;
    }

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
    /// Hides a problem for the given duration; a duration of zero shows it again. The id of a merged problem stands for all of its
    /// parts, but that of an outage only for those of its kind that wait for the same resource. Returns null if there is no such problem.
    /// </summary>
    public V1.Problem? Hide(string id, TimeSpan duration)
    {
        lock (_gate)
        {
            var related = _problems.Where(each => FindWaitChain(each.Id) == FindWaitChain(id)).ToList();
            var listed = Merge(related).Concat(related).FirstOrDefault(each => each.Id == id);
            if (listed?.Clone() is not { } found) return null;
            HashSet<string> ids = [id, .. found.MergedIds];
            foreach (var each in ids) Hidden.Hide(each, duration, time.GetUtcNow());
            reports.Schedule(isUrgent: true);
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
        lock (_gate) return Merge(_problems);
    }

    /// <summary>Rebuilds the list from the locally detected problems and the members' latest reports.</summary>
    public IReadOnlyList<V1.Problem> RebuildProblemList(IReadOnlyCollection<Problem> detected)
    {
        lock (_gate)
        {
            var now = time.GetUtcNow();
            var all = detected.ToDictionary(
                static problem => problem.Id, problem => new ProblemCandidate(ToProto(problem), self, problem.IsObservedLocally));
            foreach (var (node, reported) in reports.ReadLatest())
            {
                foreach (var problem in ReportedProblems.Read(node, reported))
                    MergeReportedProblem(all, node, problem, time.GetElapsedTime(reported.ReceivedAt));
            }

            MergeLastDiskProblems(all);
            foreach (var resolved in _firstSeenAtById.Keys.Where(id => !all.ContainsKey(id)).ToList()) _firstSeenAtById.Remove(resolved);
            RemoveBriefProblems(all, detected);
            RemoveSupersededProblems(all, detected);
            _detected = detected.ToDictionary(static problem => problem.Id);
            Hidden.RemoveExpired(now);
            foreach (var (id, candidate) in all) candidate.Problem.HiddenMs = (long)Hidden.GetRemainingTime(id, now).TotalMilliseconds;
            Volatile.Write(ref _problems, [.. all.Values.Select(static candidate => candidate.Problem)
                .OrderBy(static problem => problem.HiddenMs > 0)
                .ThenByDescending(static problem => problem.Level)
                .ThenByDescending(static problem => problem.Outlook is { Kind: not OutlookKind.Serving })
                .ThenByDescending(static problem => problem.SinceMs)
                .ThenBy(static problem => problem.Id, StringComparer.Ordinal)]);
            return _problems;
        }
    }

    /// <summary>Sets the problems for this node's next report, and schedules it unless only digits in their texts have changed.</summary>
    public void Publish(IEnumerable<Problem> detected)
    {
        lock (_gate)
        {
            _published = [.. detected.Where(static problem => problem.IsObservedLocally)
                .OrderByDescending(static problem => problem.Level)
                .Take(ReportedProblems.CountMax)
                .Select(ToProto)];
            var fingerprint = string.Join('\n', _published.Select(static problem =>
                $"{problem.Id} {problem.Level} {string.Concat(problem.Text.Where(static each => !char.IsAsciiDigit(each)))}"));
            if (fingerprint != _publishedFingerprint) reports.Schedule(isUrgent: false);
            _publishedFingerprint = fingerprint;
        }
    }

    private IReadOnlyList<V1.Problem> Merge(IReadOnlyList<V1.Problem> problems) =>
        NoteMerger.Merge(OutageMerger.Merge(problems, _detected));

    /// <summary>Returns a key that is equal for the outages that are hidden together, or null for any other problem.</summary>
    private string? FindWaitChain(string id) =>
        _detected.GetValueOrDefault(id) is { WaitsFor: { } awaited } problem ? problem.Kind.FormatId(awaited) : null;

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

    /// <summary>Keeps the disk problems of absent nodes listed, because a daemon stops when it cannot write its state.</summary>
    private void MergeLastDiskProblems(Dictionary<string, ProblemCandidate> all)
    {
        foreach (var (node, last) in reports.ReadDeparted())
        {
            foreach (var problem in ReportedProblems.Read(node, last).Where(static each => DiskKinds.Any(kind => kind.Matches(each.Id))))
            {
                problem.Text = $"Last report before {problem.About} went away: {problem.Text}";
                MergeReportedProblem(all, node, problem, time.GetElapsedTime(last.ReceivedAt));
            }
        }
    }

    private V1.Problem ToProto(Problem problem)
    {
        if (!_firstSeenAtById.TryGetValue(problem.Id, out var since)) _firstSeenAtById[problem.Id] = since = time.GetTimestamp();
        var duration = problem.Duration ?? time.GetElapsedTime(since);
        var proto = ReportedProblems.Sanitize(new V1.Problem
        {
            Id = problem.Id,
            SinceMs = (long)duration.TotalMilliseconds,
            Level = duration >= problem.CriticalAfter ? ProblemLevel.Critical : problem.Level,
            About = problem.Subject,
            Text = problem.Text,
            Next = problem.NextStep,
            Command = problem.SuggestedCommand,
            On = problem.NodeToRunCommandOn,
            Outlook = problem.Outlook,
            ToldBy = { self.Value },
        });
        if (problem.MergeKey is { } key) proto.MergeKey = key;
        return proto;
    }

    /// <summary>Merges a reported problem into the list, so that all members show the same text for it.</summary>
    /// <remarks>
    /// A direct observer's text wins over an inferred one. Among direct observers, the highest level wins, then the lowest node id.
    /// </remarks>
    private static void MergeReportedProblem(Dictionary<string, ProblemCandidate> all, NodeId node, V1.Problem problem, TimeSpan age)
    {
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
