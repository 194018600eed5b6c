using Membership.V1;

namespace Membership.Daemon.Alerts.Incidents;

/// <summary>Turns the problem list into events. An episode is one occurrence of a problem, from its announcement to its end.</summary>
/// <remarks>
/// Problems have no position in the ring's order, and the members notice them at different times. So one member declares the beginning
/// and the end of each episode, and the others adopt its declarations, which gives the events the same ids everywhere. All members keep
/// the timers, so that a successor continues without delay. Deterministic and not thread-safe.
/// </remarks>
internal sealed class ProblemEpisodes
{
    /// <summary>How long a problem must be listed in total before it begins, and unlisted without a break before it ends.</summary>
    public static readonly TimeSpan SettleTime = TimeSpan.FromSeconds(30);

    /// <summary>The maximum number of open episodes. Further problems begin when others have ended.</summary>
    public const int OpenMax = 256;

    /// <summary>The number of ended episodes that are kept to overrule a returning node, for which they are still open.</summary>
    public const int EndedMax = 64;

    private readonly Dictionary<(string Problem, long BeganUnixMs), ProblemEpisode> _episodes = [];
    private readonly Dictionary<string, Observation> _observations = [];
    private IncidentFacts _facts = IncidentFacts.None;
    private bool _isQuorate;

    /// <summary>The known episodes, oldest first. An instance is never modified.</summary>
    public IEnumerable<ProblemEpisode> All =>
        _episodes.Values.OrderBy(static each => each.BeganUnixMs).ThenBy(static each => each.Problem, StringComparer.Ordinal);

    public IEnumerable<ProblemEpisode> Open => All.Where(static each => each.EndedUnixMs == 0);

    /// <summary>The open episodes, without those that ended in effect when an isolated node rejoined.</summary>
    public IEnumerable<ProblemEpisode> Ongoing => Open.Where(each => !each.WithoutQuorum || !_isQuorate
        || (_observations.GetValueOrDefault(each.Problem) is { IsListed: true } && !ProblemKind.AlertFailing.Matches(each.Problem)));

    /// <summary>Advances the timers. Notes do not count as problems, and a hidden problem neither begins nor ends.</summary>
    /// <remarks>Without quorum the state of the resources is unknown, so an unlisted problem may still exist.</remarks>
    public void Observe(TimeSpan step, AlertInputs inputs)
    {
        (_facts, _isQuorate) = (inputs.Facts, inputs.IsQuorate);
        var listed = inputs.Problems.Where(static each => each.Level >= ProblemLevel.Warning)
            .DistinctBy(static each => each.Id).ToDictionary(static each => each.Id);
        var open = Open.DistinctBy(static each => each.Problem).ToDictionary(static each => each.Problem);
        foreach (var id in listed.Keys) _observations.TryAdd(id, new Observation());
        foreach (var (id, seen) in _observations)
        {
            seen.IsListed = listed.TryGetValue(id, out var problem);
            if (problem is not null)
            {
                (seen.Last, seen.ListedFor, seen.UnlistedFor) = (problem, seen.ListedFor + step, TimeSpan.Zero);
                seen.Incident = open.GetValueOrDefault(id)?.Incident ?? Incident.OfProblem(problem);
            }
            else if (inputs.IsQuorate || !open.ContainsKey(id)) seen.UnlistedFor += step;

            if (seen.UnlistedFor >= SettleTime && !open.ContainsKey(id)) _observations.Remove(id);
        }
    }

    /// <summary>Returns the incidents that cannot end, because one of their problems has recently been listed.</summary>
    /// <remarks>The status lists a service's failures long after it has recovered. <see cref="EventEpisodes"/> judges those.</remarks>
    public HashSet<string> ListUnsettled() =>
    [
        .. from each in _observations
           where each.Value.UnlistedFor < SettleTime && !ProblemKind.ResourceFailures.Matches(each.Key)
           select each.Value.Incident,
    ];

    /// <summary>Begins, escalates and ends the episodes that are due, and returns their events. Only one member calls this.</summary>
    /// <param name="failing">The incidents that have an open <see cref="EventEpisode"/>.</param>
    public List<AlertEvent> Declare(DateTimeOffset clock, IReadOnlySet<string> failing)
    {
        var (open, unsettled, unixMs) = (Open.ToList(), ListUnsettled(), clock.ToUnixTimeMilliseconds());
        List<ProblemEpisode> changes =
        [
            .. from each in open
               where !unsettled.Contains(each.Incident) && !failing.Contains(each.Incident)
               select new ProblemEpisode(each) { EndedUnixMs = unixMs },
        ];
        var room = OpenMax - open.Count;
        var incidents = _observations.OrderBy(static each => each.Key, StringComparer.Ordinal).Select(static each => each.Value)
            .Where(seen => IsAnnounceable(seen, failing)).GroupBy(static seen => seen.Incident);
        foreach (var incident in incidents)
        {
            foreach (var problem in SelectNews([.. incident], open.FindAll(each => each.Incident == incident.Key)))
            {
                if (open.FindLast(each => each.Problem == problem.Id) is { } episode)
                    changes.Add(new ProblemEpisode(episode) { Level = problem.Level, WasWarning = true });
                else if (room-- > 0)
                    changes.Add(new ProblemEpisode
                    {
                        Problem = problem.Id,
                        BeganUnixMs = unixMs,
                        Level = problem.Level,
                        Incident = incident.Key,
                        WithoutQuorum = !_isQuorate,
                    });
            }
        }

        return Merge(changes);
    }

    /// <summary>Adopts declarations, and returns the events for those that are new. The order of the calls does not matter.</summary>
    public List<AlertEvent> Merge(IEnumerable<ProblemEpisode> declared)
    {
        List<AlertEvent> events = [];
        foreach (var episode in declared.Where(static each => Incident.IsDate(each.BeganUnixMs) && Incident.IsDate(each.EndedUnixMs)))
        {
            var key = (episode.Problem, episode.BeganUnixMs);
            var known = _episodes.GetValueOrDefault(key);
            if (known is { EndedUnixMs: not 0 } || (episode.EndedUnixMs == 0 && known?.Level >= episode.Level)) continue;
            _episodes[key] = episode;
            if (episode.EndedUnixMs == 0) _observations.TryAdd(episode.Problem, new Observation { Incident = episode.Incident });
            if (episode.EndedUnixMs == 0 || known is not null) events.Add(CreateEvent(episode));
        }

        var ended = _episodes.Where(static each => each.Value.EndedUnixMs != 0).OrderByDescending(static each => each.Value.EndedUnixMs);
        foreach (var (key, _) in ended.Skip(EndedMax).ToList()) _episodes.Remove(key);
        return events;
    }

    public AlertEvent CreateEvent(ProblemEpisode episode) =>
        ProblemEvents.Create(episode, _observations.GetValueOrDefault(episode.Problem)?.Last, _facts);

    /// <summary>
    /// Selects the problem that raises the severity of an incident, together with the outages that it causes. Without a rise, only the
    /// outage of a further service is news.
    /// </summary>
    private static List<V1.Problem> SelectNews(List<Observation> listed, List<ProblemEpisode> announced)
    {
        var level = announced.Select(static each => each.Level).DefaultIfEmpty().Max();
        var caused = listed.Select(static seen => seen.Last).OfType<V1.Problem>().Where(static each => each.ShownWith.Length > 0);
        var due = listed.Where(static seen => seen.ListedFor >= SettleTime).Select(static seen => seen.Last).OfType<V1.Problem>().ToList();
        return due.Where(each => each.Level > level).MaxBy(static each => (each.Level, each.ShownWith.Length == 0)) is { } rise
            ? [.. caused.Prepend(rise).Distinct()]
            : due.FindAll(each => each is { Level: ProblemLevel.Critical, ShownWith.Length: > 0 }
                && !announced.Exists(episode => ProblemKind.GetSubject(episode.Problem) == ProblemKind.GetSubject(each.Id)));
    }

    /// <summary>Failures that are over are not announced, nor are the stops and starts of a service that follows a failing one.</summary>
    private bool IsAnnounceable(Observation seen, IReadOnlySet<string> failing)
    {
        if (seen is not { IsListed: true, Last: { HiddenMs: 0 } problem }) return false;
        if (failing.Contains(seen.Incident) || !Incident.IsOfService(seen.Incident)) return true;
        var group = _facts.GetGroup(Incident.GetSubject(seen.Incident));
        return !ProblemKind.ResourceFailures.Matches(problem.Id) && (problem.Level == ProblemLevel.Critical
            || !failing.Any(each => Incident.IsOfService(each) && _facts.GetGroup(Incident.GetSubject(each)) == group));
    }

    /// <summary>The locally observed state of one problem.</summary>
    private sealed class Observation
    {
        /// <summary>Null if this node knows the problem only from another member's episode.</summary>
        public V1.Problem? Last { get; set; }

        public string Incident { get; set; } = "";

        public bool IsListed { get; set; }

        public TimeSpan ListedFor { get; set; }

        public TimeSpan UnlistedFor { get; set; }
    }
}
