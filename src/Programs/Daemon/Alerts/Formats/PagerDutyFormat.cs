using System.Text.Json.Nodes;
using Membership.Configuration;

namespace Membership.Daemon.Alerts.Formats;

/// <summary>Formats the bodies for <c>POST /v2/enqueue</c>, which takes one event a request.</summary>
/// <remarks>
/// The requests bring each incident of the message to its present state. An event that is delivered late or twice therefore neither
/// pages for an incident that is over, nor resolves a newer one.
/// </remarks>
internal static class PagerDutyFormat
{
    private const int DedupKeyLengthMax = 255;

    public static IEnumerable<string> Format(AlertMessage message, string routingKey)
    {
        foreach (var events in message.Events.GroupBy(static each => each.Incident ?? $"test:{each.Key}"))
        {
            var (open, key) = (message.FindOpen(events.Key), Printable.Escape($"{message.Cluster}/{events.Key}", DedupKeyLengthMax - 16));
            List<AlertEvent> news = [.. events.Where(each => open.Count > 0 ? !AlertKinds.IsEnd(each.Kind) : each.Incident is null)];
            if (news.Count > 0)
                yield return Finish(CreateTrigger(message, AlertMessage.SelectHeadline(open.Concat(news))), "trigger", key);
            if (open.Count == 0) yield return Finish([], "resolve", key);
        }

        string Finish(JsonObject body, string action, string key)
        {
            (body["routing_key"], body["event_action"], body["dedup_key"]) = (routingKey, action, key);
            return body.ToJsonString() + "\n";
        }
    }

    private static JsonObject CreateTrigger(AlertMessage message, AlertEvent alert)
    {
        var body = new JsonObject
        {
            ["client"] = "Membership",
            ["payload"] = new JsonObject
            {
                ["summary"] = message.Summarize([alert]),
                ["severity"] = alert.Severity,
                ["source"] = message.Cluster,
                ["timestamp"] = AlertMessage.FormatTime(alert.At),
                ["component"] = Printable.Escape(alert.About, AlertMessage.TextLengthMax),
                ["class"] = alert.Problem is { } id ? ProblemKind.GetKindName(id) : alert.Kind,
                ["custom_details"] = new JsonObject { ["detail"] = alert.PrintableDetail, ["sender"] = message.Sender },
            },
        };
        if (message.FindLink(alert) is { } link) body["client_url"] = link;
        return body;
    }
}
