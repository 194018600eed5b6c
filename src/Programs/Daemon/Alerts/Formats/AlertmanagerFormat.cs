using System.Text.Json.Nodes;
using Membership.Configuration;

namespace Membership.Daemon.Alerts.Formats;

/// <summary>Formats the body for <c>POST /api/v2/alerts</c>: one firing alert for each open incident, and those that have ended.</summary>
/// <remarks>
/// A firing alert has no times, so that no difference between the clocks can hide it. Alertmanager resolves it if it is not repeated
/// within <c>resolve_timeout</c>. The severity is a label, for routing, so a rise ends the warning and fires another alert.
/// </remarks>
internal static class AlertmanagerFormat
{
    /// <summary>Longer than Alertmanager's usual wait before it notifies.</summary>
    private static readonly TimeSpan TestLifetime = TimeSpan.FromMinutes(2);

    public static string Format(AlertMessage message)
    {
        var firing = message.Open.GroupBy(static each => each.Incident).Select(AlertMessage.SelectHeadline);
        var ended = ListMentioned(message).DistinctBy(static each => (each.Alert.Incident, each.Severity))
            .Where(each => AlertMessage.GetSeverity(message.FindOpen(each.Alert.Incident)) != each.Severity);
        JsonNode[] alerts =
        [
            .. firing.Select(each => Create(message, each, each.Severity)),
            .. ended.Select(each => Create(message, each.Alert, each.Severity, endsAt: each.Alert.At)),
            .. message.Events.Where(static each => each.Kind == AlertKinds.Test)
                .Select(each => Create(message, each, each.Severity, endsAt: each.At + TestLifetime)),
        ];
        return new JsonArray(alerts).ToJsonString() + "\n";
    }

    /// <summary>Lists the severities that the incidents in this message have had, each with its latest event first.</summary>
    private static IEnumerable<(AlertEvent Alert, string Severity)> ListMentioned(AlertMessage message)
    {
        foreach (var alert in message.Events.Where(static each => each.Incident is not null).Reverse())
        {
            var open = message.FindOpen(alert.Incident);
            if (open.Count == 0) yield return (alert, alert.Severity);
            if (open.Append(alert).Any(static each => each.WasWarning || each.Severity == AlertEvent.Warning))
                yield return (alert, AlertEvent.Warning);
        }
    }

    private static JsonObject Create(AlertMessage message, AlertEvent alert, string severity, DateTimeOffset? endsAt = null)
    {
        var result = new JsonObject
        {
            ["labels"] = new JsonObject
            {
                ["alertname"] = alert.Incident is null ? "MembershipTest" : "MembershipIncident",
                ["cluster"] = message.Cluster,
                ["incident"] = Printable.Escape(alert.Incident ?? $"test:{alert.About}", AlertMessage.TextLengthMax),
                ["severity"] = severity,
            },
            ["annotations"] = new JsonObject { ["summary"] = message.Summarize([alert]), ["description"] = alert.PrintableDetail },
        };
        if (endsAt is { } end) (result["startsAt"], result["endsAt"]) = (AlertMessage.FormatTime(alert.At), AlertMessage.FormatTime(end));
        if (message.FindLink(alert) is { } link) result["generatorURL"] = link;
        return result;
    }
}
