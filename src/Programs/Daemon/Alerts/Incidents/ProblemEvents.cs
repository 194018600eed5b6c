using System.Globalization;
using System.Text.RegularExpressions;
using Membership.Configuration;
using Membership.V1;

namespace Membership.Daemon.Alerts.Incidents;

/// <summary>Words the events about problems.</summary>
internal static partial class ProblemEvents
{
    /// <summary>Returns the event for the latest change of an episode.</summary>
    /// <param name="last">The problem as this node has last seen it, or null if it knows only the episode.</param>
    public static AlertEvent Create(ProblemEpisode episode, V1.Problem? last, IncidentFacts facts)
    {
        var (id, hasEnded, about) = (episode.Problem, episode.EndedUnixMs != 0, ProblemKind.GetSubject(episode.Problem));
        var level = episode.Level == ProblemLevel.Critical ? AlertEvent.Critical : AlertEvent.Warning;
        var command = last is { Command.Length: > 0 } ? $" Run{(last.On.Length > 0 ? $" on {last.On}" : "")}: {last.Command}" : "";
        return new AlertEvent(
            hasEnded ? AlertKinds.ProblemEnded : AlertKinds.ProblemBegan,
            string.Create(CultureInfo.InvariantCulture, $"{id} {episode.BeganUnixMs} {(hasEnded ? "" : level)}"),
            DateTimeOffset.FromUnixTimeMilliseconds(hasEnded ? episode.EndedUnixMs : episode.BeganUnixMs), about,
            hasEnded ? $"resolved: {FormatTitle(id, IncidentFacts.None)}" : $"{FormatTitle(id, facts)} ({level})")
        {
            Detail = last is null ? "" : hasEnded ? $"Last report: {last.Text}" : $"{last.Text} {last.Next}{command}",
            Problem = id,
            Level = level,
            Incident = episode.Incident,
            WasWarning = episode.WasWarning,
        };
    }

    private static string FormatTitle(string id, IncidentFacts facts)
    {
        // The problem may come from a newer release.
        if (ProblemKind.All.FirstOrDefault(kind => kind.Matches(id)) is not { Title.Length: > 0 } kind) return $"problem {id}";
        var parts = ProblemKind.GetSubject(id).Split([':', '@'], 2);
        var service = facts.Services.GetValueOrDefault(parts[0]);
        var where = parts.Length > 1 ? parts[1]
            : kind != ProblemKind.ResourceFailures && kind != ProblemKind.ResourceDown ? service?.Owner
            : service is { FailedOn.Count: > 0 } ? NameListFormatter.Join(service.FailedOn)
            : null;
        var title = OptionalWords().Replace(kind.Title, where is null ? "" : "$1");
        return string.Format(CultureInfo.InvariantCulture, title, parts[0], where);
    }

    [GeneratedRegex(@"\[(.*?)\]")]
    private static partial Regex OptionalWords();
}
