using System.Text.Json.Nodes;
using Membership.Configuration;

namespace Membership.Daemon.Alerts.Formats;

/// <summary>Formats a message with one Adaptive Card, as the workflows of Microsoft Teams expect it.</summary>
/// <remarks>All text is in text runs, which unlike text blocks are not read as Markdown.</remarks>
internal static class TeamsFormat
{
    // Teams refuses a message of more than 28 KB, and JSON needs up to 6 bytes for a character.
    private const int EventsMax = 6;
    private const int TextLengthMax = 150;
    private const int DetailLengthMax = 400;

    public static string Format(AlertMessage message)
    {
        var color = message.Events.Any(static each => each.Kind == AlertKinds.ProblemBegan && each.Severity == AlertEvent.Critical)
            ? "attention"
            : message.Events.Any(static each => AlertKinds.IsEnd(each.Kind)) && message.Open.Count == 0 ? "good" : "default";
        List<JsonNode> body = [CreateText(message.Summary, ("weight", "bolder"), ("size", "medium"), ("color", color))];
        foreach (var alert in message.Events.Take(EventsMax))
        {
            body.Add(CreateText($"{alert.ShortTime} {Printable.Escape(alert.Text, TextLengthMax)}"));
            if (alert.Detail.Length > 0) body.Add(CreateText(Printable.Escape(alert.Detail, DetailLengthMax), ("size", "small")));
        }

        var more = message.Events.Count > EventsMax ? $"{Plural.Format(message.Events.Count - EventsMax, "more event")}. " : "";
        body.Add(CreateText($"{more}{message.Footer}", ("size", "small")));
        var card = new JsonObject { ["type"] = "AdaptiveCard", ["version"] = "1.4", ["body"] = new JsonArray([.. body]) };
        if (message.FindLink(message.Events.Count > 0 ? message.Events[0] : null) is { } link)
            card["actions"] = new JsonArray(new JsonObject { ["type"] = "Action.OpenUrl", ["title"] = "Open the page", ["url"] = link });
        var attachment = new JsonObject { ["contentType"] = "application/vnd.microsoft.card.adaptive", ["content"] = card };
        return new JsonObject { ["type"] = "message", ["attachments"] = new JsonArray(attachment) }.ToJsonString() + "\n";
    }

    private static JsonObject CreateText(string text, params (string Key, string Value)[] style)
    {
        // Even a text run evaluates {{DATE(...)}}.
        var run = new JsonObject { ["type"] = "TextRun", ["text"] = text.Replace("{{", "{\u200b{", StringComparison.Ordinal) };
        foreach (var (key, value) in style) run[key] = value;
        return new JsonObject { ["type"] = "RichTextBlock", ["inlines"] = new JsonArray(run) };
    }
}
