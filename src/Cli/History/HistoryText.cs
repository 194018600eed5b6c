using System.Globalization;
using System.Text.Json;

namespace Membership.Cli.History;

/// <summary>Formats history events as text and JSON.</summary>
/// <param name="host">Provides the user's time zone.</param>
internal sealed class HistoryText(CliHost host)
{
    /// <summary>Adds one line per event to the screen, with a heading for each day.</summary>
    /// <param name="screen">The screen that receives the lines.</param>
    /// <param name="history">The events to show.</param>
    public void AddTo(Screen screen, JoinedHistory history)
    {
        var day = "";
        foreach (var happened in history.Events)
        {
            var at = Local(happened.At);
            if (at.ToString("yyyy-MM-dd", CultureInfo.InvariantCulture) is var date && date != day) screen.Line(new Span($" {day = date}, recorded by {string.Join(", ", history.Nodes)}", Tone.Dim));
            screen.Line(15, new Span($" {at.ToString("HH:mm:ss.fff", CultureInfo.InvariantCulture)}  ", Tone.Dim), new Span(Of(happened)), new Span(happened.What.Reason.Length > 0 ? $": {happened.What.Reason.TrimEnd('.')}" : "", Tone.Dim));
        }
    }

    /// <summary>Formats an event's text, followed by the downtime if there was any.</summary>
    public static string Of(JoinedHistory.SeenEvent happened) => happened.What.SilentMs > 0 ? $"{happened.What.Text} (downtime {Durations.Format(TimeSpan.FromMilliseconds(happened.What.SilentMs))})" : happened.What.Text;

    /// <summary>Formats a date and time in the user's time zone.</summary>
    public string When(DateTimeOffset at) => Local(at).ToString("yyyy-MM-dd HH:mm:ss", CultureInfo.InvariantCulture);

    private DateTimeOffset Local(DateTimeOffset at) => TimeZoneInfo.ConvertTime(at, host.Time.LocalTimeZone);

    /// <summary>Writes the JSON property <c>events</c>.</summary>
    public static void WriteEvents(Utf8JsonWriter json, JoinedHistory history) => json.WriteObjects("events", history.Events, happened =>
    {
        json.WriteString("at", happened.At.ToString("O", CultureInfo.InvariantCulture));
        json.WriteString("kind", happened.What.Kind);
        json.WriteString("text", happened.What.Text);
        json.WriteString("reason", happened.What.Reason);
        json.WriteArray("about", happened.What.About, json.WriteStringValue);
        json.WriteNumber("silent_ms", happened.What.SilentMs);
        json.WriteString("id", happened.What.Id);
        json.WriteString("owner", happened.What.Owner);
        json.WriteArray("members", happened.What.Members, json.WriteStringValue);
        json.WriteArray("seen_by", happened.SeenBy, json.WriteStringValue);
    });
}
