using System.Text;

namespace Membership.Daemon.Alerts.Formats;

/// <summary>Formats the input for sendmail, which adds the sender's address, the date and the message id.</summary>
internal static class MailFormat
{
    /// <summary>In characters of up to 4 bytes. Mail agents refuse a line of more than 998 bytes.</summary>
    private const int LineLengthMax = 200;

    public static string Format(AlertMessage message, IReadOnlyList<string> recipients)
    {
        var mail = new StringBuilder().AppendJoin(
            '\n', $"To: {string.Join(",\n ", recipients)}", $"Subject: {message.Summary}", "Auto-Submitted: auto-generated",
            "MIME-Version: 1.0", "Content-Type: text/plain; charset=utf-8", "Content-Transfer-Encoding: 8bit", "\n");
        foreach (var alert in message.Events)
        {
            mail.Append(alert.ShortTime).Append('\n');
            string[] texts =
            [
                Printable.Escape(alert.Text, AlertMessage.TextLengthMax), alert.PrintableDetail, message.FindLink(alert) ?? "",
                $"id {alert.GetId(message.Cluster)}",
            ];
            foreach (var line in texts.SelectMany(static text => text.EnumerateRunes().Chunk(LineLengthMax)))
                mail.Append("    ").AppendJoin("", line).Append('\n');
            mail.Append('\n');
        }

        return mail.Append(message.Footer).Append('\n').ToString();
    }
}
