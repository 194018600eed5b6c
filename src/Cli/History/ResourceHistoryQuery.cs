using System.Globalization;
using Membership.V1;

namespace Membership.Cli.History;

/// <summary>
/// <c>mbr why NAME --at TIME</c>: shows where a resource was at a past time, since when, and which events led to that state.
/// </summary>
/// <param name="context">The command context, which prints the result.</param>
/// <param name="reader">Reads the event history.</param>
internal sealed class ResourceHistoryQuery(CommandContext context, HistoryReader reader)
{
    /// <summary>How far before a resource's state change other events are considered possible causes.</summary>
    private static readonly TimeSpan CauseWindow = TimeSpan.FromMinutes(2);

    private const uint EventsMax = 10_000;

    /// <summary>Prints the resource's state at the given time. Returns false if no queried node has a record of it for that time.</summary>
    public async Task<bool> PrintStateAtAsync(string name, long atUnixMs, CancellationToken cancellationToken)
    {
        var all = await reader.ReadAsync(new GetHistoryRequest { Last = EventsMax }, cancellationToken);
        var at = DateTimeOffset.FromUnixTimeMilliseconds(atUnixMs);
        var changes = all.Events.Where(entry => entry.Event.Kind == "resource" && entry.Event.About.Contains(name)).ToList();
        var (current, next) = (changes.LastOrDefault(change => change.At <= at), changes.FirstOrDefault(change => change.At > at));
        var blindSpots = all.Nodes.Select(node => ExplainMissingState(all, node, at)).ToList();
        var unknown = blindSpots.Contains(null) ? "" : string.Join("; ", blindSpots);
        var causes = current is null
            ? null
            : all.Where(entry =>
                entry != current && entry.At <= current.At && entry.At >= current.At - CauseWindow
                && (entry.Event.Kind is "quorum" or "no-quorum" or "files" || entry.Event.About.Intersect(current.Event.About).Any()));
        context.WriteResult(
            json =>
            {
                json.WriteString("name", name);
                json.WriteString("at", at.ToString("O", CultureInfo.InvariantCulture));
                json.WriteString("since", current?.At.ToString("O", CultureInfo.InvariantCulture));
                json.WriteString("until", next?.At.ToString("O", CultureInfo.InvariantCulture));
                json.WriteString("text", current?.Event.Text);
                json.WriteString("reason", current?.Event.Reason);
                json.WriteString("unknown", unknown);
                if (causes is not null) HistoryFormatter.WriteEvents(json, causes);
                json.WriteArray("notes", reader.Warnings, json.WriteStringValue);
            },
            () => Draw(name, at, (current, next), unknown, causes, string.Join(", ", all.Nodes)));
        return current is not null;
    }

    /// <summary>Explains why a node did not know the resource states at the given time. Returns null if it did know them.</summary>
    private string? ExplainMissingState(MergedHistory all, string node, DateTimeOffset at)
    {
        var seen = all.Events.Where(entry => entry.SeenBy.Contains(node)).ToList();
        var (last, next) = (seen.LastOrDefault(entry => entry.At <= at && AffectsVisibility(entry)), seen.Find(entry => entry.At > at));
        if (last is null) return $"{node} has no history for that time";
        if (next?.Event.Kind == "start" && last.Event.Kind != "stop")
            return $"the daemon on {node} was not running at that time, or stopped soon after";
        return last.Event.Kind == "quorum" ? null : $"{last.Event.Text} (since {new HistoryFormatter(context.Host).FormatTime(last.At)})";

        bool AffectsVisibility(MergedHistory.MergedEvent entry) =>
            entry.Event.Kind is "start" or "stop" or "quorum" or "no-quorum" && entry.Event.About.Contains(node);
    }

    private Screen Draw(
        string name,
        DateTimeOffset at,
        (MergedHistory.MergedEvent? Then, MergedHistory.MergedEvent? Next) change,
        string unknown,
        MergedHistory? causes,
        string nodes)
    {
        var (current, next) = change;
        var (screen, text, symbols) =
            (new Screen(context.Host.Terminal), new HistoryFormatter(context.Host), TerminalSymbols.ForTerminal(context.Host.Terminal));
        screen.AddLine(new StyledSpan($" {name} at {text.FormatTime(at)}"));
        if (unknown.Length > 0)
            screen.AddLine(
                3,
                new StyledSpan(
                    $" {symbols.Triangle} None of the queried nodes knew the resource's state at that time: {unknown}.",
                    TextStyle.Warning));
        if (current is null)
            screen.AddLine(new StyledSpan(
                $" {symbols.Bar} No record for that time: the history of {nodes} starts later, or the resource was not configured."));
        else
        {
            screen.AddLine(
                3,
                new StyledSpan(
                    $" {symbols.Bar} {(unknown.Length > 0 ? "Last known state: " : "")}{HistoryFormatter.FormatEvent(current)}, "
                    + $"since {text.FormatTime(current.At)}{(current.Event.Reason.Length > 0 ? $": {current.Event.Reason.TrimEnd('.')}" : "")}."));
            screen.AddLine(
                3,
                new StyledSpan(
                    $" {symbols.Bar} {(next is null ? "No change has been recorded since then." : $"Next change at {text.FormatTime(next.At)}: {next.Event.Text}.")}",
                    TextStyle.Dim));
        }

        if (causes is { Events.Count: > 0 })
        {
            screen.AddLine();
            screen.AddLine(new StyledSpan(" preceding events:"));
            text.AddTo(screen, causes);
        }

        foreach (var warning in reader.Warnings) screen.AddLine(3, new StyledSpan($" {symbols.Triangle} {warning}", TextStyle.Warning));
        return screen;
    }
}
