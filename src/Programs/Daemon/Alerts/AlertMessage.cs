using System.Globalization;
using System.Text;
using System.Text.Json.Nodes;

namespace Membership.Daemon.Alerts;

/// <summary>A batch of events, formatted for a receiver. No name or program output can change the structure of the result.</summary>
/// <param name="Sender">The name of the node that sends the message.</param>
/// <param name="IsQuorate">Whether that node has quorum now.</param>
internal sealed record AlertMessage(string Cluster, string Sender, bool IsQuorate, IReadOnlyList<AlertEvent> Events)
{
    private const int SummarizedEventsMax = 3;
    private const int TextLengthMax = 300;
    private const int DetailLengthMax = 2000;

    /// <summary>In characters of up to 4 bytes. Mail agents refuse a line of more than 998 bytes.</summary>
    private const int MailLineLengthMax = 200;

    /// <summary>One line of plain ASCII for a subject or a chat. It has no program output, and no markup.</summary>
    private string Summary
    {
        get
        {
            var texts = string.Join("; ", Events.Take(SummarizedEventsMax).Select(static each => each.Text));
            var more = Events.Count > SummarizedEventsMax ? $"; and {Events.Count - SummarizedEventsMax} more" : "";
            var line = $"{Cluster}{(IsQuorate ? "" : " (no quorum)")}: {Printable.Escape(texts, TextLengthMax)}{more}";
            return string.Concat(line.Select(static each => char.IsAsciiLetterOrDigit(each) || " .,:;()/_-".Contains(each) ? each : '_'));
        }
    }

    /// <summary>Returns one line of JSON, with its line feed.</summary>
    public string ToJson() => new JsonObject
    {
        ["cluster"] = Cluster,
        ["sender"] = Sender,
        ["quorate"] = IsQuorate,
        ["text"] = Summary,
        ["events"] = new JsonArray([.. Events.Select(ToJson)]),
    }.ToJsonString() + "\n";

    /// <summary>Returns the input for sendmail, which adds the sender's address, the date and the message id.</summary>
    public string ToMail(IReadOnlyList<string> recipients)
    {
        var mail = new StringBuilder().AppendJoin(
            '\n', $"To: {string.Join(",\n ", recipients)}", $"Subject: {Summary}", "Auto-Submitted: auto-generated", "MIME-Version: 1.0",
            "Content-Type: text/plain; charset=utf-8", "Content-Transfer-Encoding: 8bit", "\n");
        foreach (var alert in Events)
        {
            mail.Append(CultureInfo.InvariantCulture, $"{alert.At.UtcDateTime:yyyy-MM-dd HH:mm:ss} UTC\n");
            var (sentence, detail) = (Printable.Escape(alert.Text, TextLengthMax), Printable.Escape(alert.Detail, DetailLengthMax));
            string[] texts = [sentence, detail, $"id {alert.GetId(Cluster)}"];
            foreach (var line in texts.SelectMany(static text => text.EnumerateRunes().Chunk(MailLineLengthMax)))
                mail.Append("    ").AppendJoin("", line).Append('\n');
            mail.Append('\n');
        }

        return mail.Append(CultureInfo.InvariantCulture, $"Sent by {Sender}. For the current state, run: mbr status\n").ToString();
    }

    private JsonObject ToJson(AlertEvent alert) => new()
    {
        ["id"] = alert.GetId(Cluster),
        ["kind"] = alert.Kind,
        ["time"] = alert.At.UtcDateTime.ToString("yyyy-MM-dd'T'HH:mm:ss.fff'Z'", CultureInfo.InvariantCulture),
        ["about"] = alert.About,
        ["text"] = Printable.Escape(alert.Text, TextLengthMax),
        ["detail"] = Printable.Escape(alert.Detail, DetailLengthMax),
        ["node"] = alert.Node,
        ["from"] = alert.From,
        ["problem"] = alert.Problem,
        ["level"] = alert.Level,
    };
}
