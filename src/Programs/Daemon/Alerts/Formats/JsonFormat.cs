using System.Text.Json.Nodes;

namespace Membership.Daemon.Alerts.Formats;

/// <summary>Formats a message for a command, or for a webhook without another format.</summary>
internal static class JsonFormat
{
    /// <summary>Returns one line of JSON, with its line feed.</summary>
    public static string Format(AlertMessage message) => new JsonObject
    {
        ["cluster"] = message.Cluster,
        ["sender"] = message.Sender,
        ["quorate"] = message.IsQuorate,
        ["text"] = message.Summary,
        ["events"] = new JsonArray([.. message.Events.Select(alert => Format(message, alert))]),
    }.ToJsonString() + "\n";

    private static JsonObject Format(AlertMessage message, AlertEvent alert) => new()
    {
        ["id"] = alert.GetId(message.Cluster),
        ["kind"] = alert.Kind,
        ["time"] = AlertMessage.FormatTime(alert.At),
        ["about"] = alert.About,
        ["text"] = Printable.Escape(alert.Text, AlertMessage.TextLengthMax),
        ["detail"] = alert.PrintableDetail,
        ["node"] = alert.Node,
        ["from"] = alert.From,
        ["problem"] = alert.Problem,
        ["level"] = alert.Level,
        ["incident"] = alert.Incident,
        ["url"] = message.FindLink(alert),
    };
}
