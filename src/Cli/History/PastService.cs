using System.Globalization;
using Membership.V1;

namespace Membership.Cli.History;

/// <summary><c>mbr why NAME --at TIME</c>: shows where a resource was at a past time, since when, and which events led to that state.</summary>
/// <param name="context">The command context, which prints the result.</param>
/// <param name="reader">Reads the event history.</param>
internal sealed class PastService(CommandContext context, HistoryReader reader)
{
    /// <summary>How far before a resource's state change other events are considered possible causes.</summary>
    private static readonly TimeSpan Story = TimeSpan.FromMinutes(2);

    private const uint EventsMax = 10_000;

    /// <summary>Prints the resource's state at the given time. Returns false if no queried node has a record of it for that time.</summary>
    public async Task<bool> TellAsync(string name, long atUnixMs, CancellationToken cancellationToken)
    {
        var all = await reader.ReadAsync(new GetHistoryRequest { Last = EventsMax }, cancellationToken);
        var at = DateTimeOffset.FromUnixTimeMilliseconds(atUnixMs);
        var ways = all.Events.Where(happened => happened.What.Kind == "resource" && happened.What.About.Contains(name)).ToList();
        var (then, next) = (ways.LastOrDefault(way => way.At <= at), ways.FirstOrDefault(way => way.At > at));
        var blind = all.Nodes.Select(node => WhyBlind(all, node, at)).ToList();
        var unknown = blind.Contains(null) ? "" : string.Join("; ", blind);
        var causes = then is null ? null : all.Where(happened => happened != then && happened.At <= then.At && happened.At >= then.At - Story && (happened.What.Kind is "quorum" or "no-quorum" or "files" || happened.What.About.Intersect(then.What.About).Any()));
        context.Answer(
            json =>
            {
                json.WriteString("name", name);
                json.WriteString("at", at.ToString("O", CultureInfo.InvariantCulture));
                json.WriteString("since", then?.At.ToString("O", CultureInfo.InvariantCulture));
                json.WriteString("until", next?.At.ToString("O", CultureInfo.InvariantCulture));
                json.WriteString("text", then?.What.Text);
                json.WriteString("reason", then?.What.Reason);
                json.WriteString("unknown", unknown);
                if (causes is not null) HistoryText.WriteEvents(json, causes);
                json.WriteArray("notes", reader.Silent, json.WriteStringValue);
            },
            () => Draw(name, at, (then, next), unknown, causes, string.Join(", ", all.Nodes)));
        return then is not null;
    }

    /// <summary>Explains why a node did not know the resource states at the given time. Returns null if it did know them.</summary>
    private string? WhyBlind(JoinedHistory all, string node, DateTimeOffset at)
    {
        var seen = all.Events.Where(happened => happened.SeenBy.Contains(node)).ToList();
        var (last, next) = (seen.LastOrDefault(happened => happened.At <= at && IsOfSight(happened)), seen.Find(happened => happened.At > at));
        if (last is null) return $"{node} has no history for that time";
        if (next?.What.Kind == "start" && last.What.Kind != "stop") return $"the daemon on {node} was not running at that time, or stopped soon after";
        return last.What.Kind == "quorum" ? null : $"{last.What.Text} (since {new HistoryText(context.Host).When(last.At)})";

        bool IsOfSight(JoinedHistory.SeenEvent happened) => happened.What.Kind is "start" or "stop" or "quorum" or "no-quorum" && happened.What.About.Contains(node);
    }

    private Screen Draw(string name, DateTimeOffset at, (JoinedHistory.SeenEvent? Then, JoinedHistory.SeenEvent? Next) way, string unknown, JoinedHistory? causes, string nodes)
    {
        var (then, next) = way;
        var (screen, text, symbols) = (new Screen(context.Host.Terminal), new HistoryText(context.Host), Symbols.Of(context.Host.Terminal));
        screen.Line(new Span($" {name} at {text.When(at)}"));
        if (unknown.Length > 0) screen.Line(3, new Span($" {symbols.Triangle} None of the queried nodes knew the resource's state at that time: {unknown}.", Tone.Warning));
        if (then is null) screen.Line(new Span($" {symbols.Bar} No record for that time: the history of {nodes} starts later, or the resource was not configured."));
        else
        {
            screen.Line(3, new Span($" {symbols.Bar} {(unknown.Length > 0 ? "Last known state: " : "")}{HistoryText.Of(then)}, since {text.When(then.At)}{(then.What.Reason.Length > 0 ? $": {then.What.Reason.TrimEnd('.')}" : "")}."));
            screen.Line(3, new Span($" {symbols.Bar} {(next is null ? "No change has been recorded since then." : $"Next change at {text.When(next.At)}: {next.What.Text}.")}", Tone.Dim));
        }

        if (causes is { Events.Count: > 0 })
        {
            screen.Line();
            screen.Line(new Span(" preceding events:"));
            text.AddTo(screen, causes);
        }

        foreach (var silent in reader.Silent) screen.Line(3, new Span($" {symbols.Triangle} {silent}", Tone.Warning));
        return screen;
    }
}
