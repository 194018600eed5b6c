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

    /// <summary>The number of preceding events on the screen. The JSON output has all of them.</summary>
    private const int ShownEventsMax = 30;

    /// <summary>Prints the resource's state at the given time. Returns false if no queried node has a record of it for that time.</summary>
    public async Task<bool> PrintStateAtAsync(string name, long atUnixMs, CancellationToken cancellationToken)
    {
        var all = await reader.ReadAsync(new GetHistoryRequest { Last = EventsMax, TransitionsOf = name }, cancellationToken);
        var at = DateTimeOffset.FromUnixTimeMilliseconds(atUnixMs);
        var past = PastResourceState.Find(all, name, at);
        var blindSpots = all.Nodes.Select(node => ExplainMissingState(all, node, at)).ToList();
        var unknown = blindSpots.Contains(null) ? "" : string.Join("; ", blindSpots);
        var causes = past.Current is { } current ? FindPrecedingEvents(all, current, past.Outage, at) : null;
        context.WriteResult(
            () => ToJson(name, at, past, unknown, causes),
            () => Draw(name, at, past, unknown, causes, string.Join(", ", all.Nodes)));
        return past.Current is not null;
    }

    /// <summary>Returns the events that concern the resource or its nodes, from before the latest outage up to the given state.</summary>
    private static MergedHistory FindPrecedingEvents(
        MergedHistory all, MergedHistory.MergedEvent current, PastResourceState.OutagePeriod? outage, DateTimeOffset at)
    {
        var from = (outage?.Since ?? current.At.AddMilliseconds(-current.Event.SilentMs)) - CauseWindow;
        var window = all.Where(entry => entry != current && entry.At >= from && entry.At <= (outage is null ? current.At : at));
        var name = current.Event.About[0];
        var related = window.Events.Append(current)
            .Where(entry => PastResourceState.IsChangeOf(entry.Event, name))
            .SelectMany(static entry => entry.Event.About)
            .ToHashSet();
        return window.Where(entry => entry.Event.Kind is "quorum" or "no-quorum" or "files" || related.Overlaps(entry.Event.About));
    }

    private PastResourceStateJson ToJson(string name, DateTimeOffset at, PastResourceState past, string unknown, MergedHistory? causes)
    {
        var described = past.IsDownUnnoticed ? past.Next : past.Current;
        return new PastResourceStateJson(
            name,
            FormatIso(at),
            Since: FormatIso(past.IsDownUnnoticed ? past.Outage?.Since : past.Current?.At),
            Until: FormatIso(past.Next?.At),
            past.IsDownUnnoticed ? $"{name} is down" : described?.Event.Text,
            described?.Event.Reason,
            past.State,
            past is { IsDownUnnoticed: false, Current.Event.Owner: { Length: > 0 } owner } ? owner : null,
            past.Outage is { } outage ? new OutageJson(FormatIso(outage.Since), FormatIso(outage.Until), outage.Cause) : null,
            unknown,
            causes?.Events.Select(HistoryEventJson.From),
            Notes: reader.Warnings);
    }

    private static string? FormatIso(DateTimeOffset? time) => time?.ToString("O", CultureInfo.InvariantCulture);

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

    private Screen Draw(string name, DateTimeOffset at, PastResourceState past, string unknown, MergedHistory? causes, string nodes)
    {
        var (screen, text, symbols) =
            (new Screen(context.Host.Terminal), new HistoryFormatter(context.Host), TerminalSymbols.ForTerminal(context.Host.Terminal));
        screen.AddLine(new StyledSpan($" {name} at {text.FormatTime(at)}"));
        if (unknown.Length > 0)
            screen.AddLine(
                3,
                new StyledSpan(
                    $" {symbols.Triangle} None of the queried nodes knew the resource's state at that time: {unknown}.",
                    TextStyle.Warning));
        if (past.Current is not { } current)
            screen.AddLine(new StyledSpan(
                $" {symbols.Bar} No record for that time: the history of {nodes} starts later, or the resource was not configured."));
        else
        {
            var state = past is { IsDownUnnoticed: true, Next: { } noticed }
                ? $"{name} is down, which the cluster noticed at {text.FormatTime(noticed.At)}{FormatReason(noticed)}."
                : $"{HistoryFormatter.FormatEvent(current)}, since {text.FormatTime(current.At)}"
                    + $"{(current.Event.LearnedLate ? " or earlier" : "")}{FormatReason(current)}.";
            screen.AddLine(3, new StyledSpan($" {symbols.Bar} {(unknown.Length > 0 ? "Last known state: " : "")}{state}"));
            if (past.Outage is { } outage) screen.AddLine(3, new StyledSpan($" {symbols.Bar} {DescribeOutage(outage, text)}"));
            var next = past.Next is { } change
                ? $"Next change at {text.FormatTime(change.At)}: {change.Event.Text}."
                : "No change has been recorded since then.";
            screen.AddLine(3, new StyledSpan($" {symbols.Bar} {next}", TextStyle.Dim));
        }

        if (causes is { Events.Count: > 0 })
        {
            screen.AddLine();
            screen.AddLine(new StyledSpan(
                causes.Events.Count > ShownEventsMax ? $" the last {ShownEventsMax} preceding events:" : " preceding events:"));
            text.AddTo(screen, causes.Latest(ShownEventsMax));
        }

        foreach (var warning in reader.Warnings) screen.AddLine(3, new StyledSpan($" {symbols.Triangle} {warning}", TextStyle.Warning));
        return screen;
    }

    private static string DescribeOutage(PastResourceState.OutagePeriod outage, HistoryFormatter text) => outage.Until is { } until
        ? $"The outage lasted {HistoryFormatter.FormatLength((long)(until - outage.Since).TotalMilliseconds)}, "
            + $"from {text.FormatTime(outage.Since)} to {text.FormatTime(until)}."
        : $"The outage began at {text.FormatTime(outage.Since)}, and no end is recorded.";

    private static string FormatReason(MergedHistory.MergedEvent change) =>
        change.Event.Reason.Length > 0 ? $": {change.Event.Reason.TrimEnd('.')}" : "";
}
