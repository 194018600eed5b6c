using System.Globalization;
using Membership.Configuration;
using Membership.V1;

namespace Membership.Daemon.Alerts;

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
    private const int EndedMax = 64;

    /// <summary>The longest time that one observation counts for. Nothing is known about a pause of this process.</summary>
    private static readonly TimeSpan StepMax = TimeSpan.FromSeconds(5);

    private readonly Dictionary<(string Problem, long BeganUnixMs), ProblemEpisode> _episodes = [];
    private readonly Dictionary<string, Observation> _observations = [];
    private TimeSpan? _observedAt;

    /// <summary>The known episodes, oldest first. An instance is never modified.</summary>
    public IEnumerable<ProblemEpisode> All =>
        _episodes.Values.OrderBy(static each => each.BeganUnixMs).ThenBy(static each => each.Problem, StringComparer.Ordinal);

    private IEnumerable<ProblemEpisode> Open => All.Where(static each => each.EndedUnixMs == 0);

    /// <summary>Advances the timers. Notes do not count as problems, and a hidden problem neither begins nor ends.</summary>
    /// <param name="isQuorate">Without quorum the state of the resources is unknown, so an unlisted problem may still exist.</param>
    public void Observe(TimeSpan now, IReadOnlyList<Problem> problems, bool isQuorate)
    {
        var step = TimeSpan.FromTicks(Math.Min((now - (_observedAt ?? now)).Ticks, StepMax.Ticks));
        _observedAt = now;
        var listed = problems.Where(static each => each.Level >= ProblemLevel.Warning)
            .DistinctBy(static each => each.Id).ToDictionary(static each => each.Id);
        var open = Open.Select(static each => each.Problem).ToHashSet();
        foreach (var id in listed.Keys.Concat(open)) _observations.TryAdd(id, new Observation());
        foreach (var (id, seen) in _observations)
        {
            seen.IsListed = listed.TryGetValue(id, out var problem);
            if (problem is not null) (seen.Last, seen.ListedFor, seen.UnlistedFor) = (problem, seen.ListedFor + step, TimeSpan.Zero);
            else if (isQuorate || !open.Contains(id)) seen.UnlistedFor += step;
            if (seen.UnlistedFor >= SettleTime && !open.Contains(id)) _observations.Remove(id);
        }
    }

    /// <summary>Begins, escalates and ends the episodes that are due, and returns their events. Only one member calls this.</summary>
    public List<AlertEvent> Declare(DateTimeOffset clock)
    {
        var (open, unixMs) = (Open.ToLookup(static each => each.Problem), clock.ToUnixTimeMilliseconds());
        var room = OpenMax - open.Count;
        List<ProblemEpisode> changes = [];
        foreach (var (id, seen) in _observations.OrderBy(static each => each.Key, StringComparer.Ordinal))
        {
            if (seen.UnlistedFor >= SettleTime)
                changes.AddRange(open[id].Select(each => new ProblemEpisode(each) { EndedUnixMs = unixMs }));
            if (seen is not { IsListed: true, Last: { HiddenMs: 0 } problem } || seen.ListedFor < SettleTime) continue;
            if (open[id].LastOrDefault() is { } episode) changes.Add(new ProblemEpisode(episode) { Level = problem.Level });
            else if (room-- > 0) changes.Add(new ProblemEpisode { Problem = id, BeganUnixMs = unixMs, Level = problem.Level });
        }

        return Merge(changes);
    }

    /// <summary>Adopts declarations, and returns the events for those that are new. The order of the calls does not matter.</summary>
    public List<AlertEvent> Merge(IEnumerable<ProblemEpisode> declared)
    {
        List<AlertEvent> events = [];
        foreach (var episode in declared.Where(static each => IsDate(each.BeganUnixMs) && IsDate(each.EndedUnixMs)))
        {
            var key = (episode.Problem, episode.BeganUnixMs);
            var known = _episodes.GetValueOrDefault(key);
            if (known is { EndedUnixMs: not 0 } || (episode.EndedUnixMs == 0 && known?.Level >= episode.Level)) continue;
            _episodes[key] = episode;
            if (episode.EndedUnixMs == 0 || known is not null) events.Add(CreateEvent(episode));
        }

        var ended = _episodes.Where(static each => each.Value.EndedUnixMs != 0).OrderByDescending(static each => each.Value.EndedUnixMs);
        foreach (var (key, _) in ended.Skip(EndedMax).ToList()) _episodes.Remove(key);
        return events;
    }

    private static bool IsDate(long unixMs) => unixMs >= 0 && unixMs <= DateTimeOffset.MaxValue.ToUnixTimeMilliseconds();

    private AlertEvent CreateEvent(ProblemEpisode episode)
    {
        var (id, hasEnded) = (episode.Problem, episode.EndedUnixMs != 0);
        var level = episode.Level == ProblemLevel.Critical ? "critical" : "warning";
        var last = _observations.GetValueOrDefault(id)?.Last;
        var command = last is { Command.Length: > 0 } ? $" Run{(last.On.Length > 0 ? $" on {last.On}" : "")}: {last.Command}" : "";
        return new AlertEvent(
            hasEnded ? AlertKinds.ProblemEnded : AlertKinds.ProblemBegan,
            string.Create(CultureInfo.InvariantCulture, $"{id} {episode.BeganUnixMs} {(hasEnded ? "" : level)}"),
            DateTimeOffset.FromUnixTimeMilliseconds(hasEnded ? episode.EndedUnixMs : episode.BeganUnixMs),
            id[(id.IndexOf(':', StringComparison.Ordinal) + 1)..], hasEnded ? $"problem {id} has ended" : $"problem {id} ({level})")
        {
            Detail = last is null ? "" : hasEnded ? $"Last report: {last.Text}" : $"{last.Text} {last.Next}{command}",
            Problem = id,
            Level = level,
        };
    }

    /// <summary>The locally observed state of one problem.</summary>
    private sealed class Observation
    {
        /// <summary>Null if this node knows the problem only from another member's episode.</summary>
        public Problem? Last { get; set; }

        public bool IsListed { get; set; }

        public TimeSpan ListedFor { get; set; }

        public TimeSpan UnlistedFor { get; set; }
    }
}
