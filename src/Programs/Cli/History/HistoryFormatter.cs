using System.Globalization;

namespace Membership.Cli.History;

/// <summary>Formats history events as text.</summary>
/// <param name="host">Provides the user's time zone.</param>
internal sealed class HistoryFormatter(CliHost host)
{
    /// <summary>Adds one line per event to the screen, with a heading for each day.</summary>
    /// <param name="screen">The screen that receives the lines.</param>
    /// <param name="history">The events to show.</param>
    public void AddTo(Screen screen, MergedHistory history)
    {
        var day = "";
        foreach (var entry in history.Events)
        {
            var at = ToLocalTime(entry.At);
            if (at.ToString("yyyy-MM-dd", CultureInfo.InvariantCulture) is var date && date != day)
                screen.AddLine(new StyledSpan($" {day = date}, recorded by {string.Join(", ", history.Nodes)}", TextStyle.Dim));
            screen.AddLine(
                15, new StyledSpan($" {at.ToString("HH:mm:ss.fff", CultureInfo.InvariantCulture)}  ", TextStyle.Dim),
                new StyledSpan($"{FormatEvent(entry)}{(entry.Event.LearnedLate ? " (learned on joining)" : "")}{FormatRepeats(entry)}"),
                new StyledSpan(entry.Event.Reason.Length > 0 ? $": {entry.Event.Reason.TrimEnd('.')}" : "", TextStyle.Dim));
        }
    }

    /// <summary>Formats an event's text, followed by the downtime if there was any.</summary>
    public static string FormatEvent(MergedHistory.MergedEvent entry) =>
        entry.Event.SilentMs > 0 ? $"{entry.Event.Text} (downtime {FormatLength(entry.Event.SilentMs)})" : entry.Event.Text;

    /// <summary>Formats the length of an outage, such as <c>1.08s</c> or <c>5m10s</c>.</summary>
    public static string FormatLength(long milliseconds) => milliseconds < 60_000
        ? DurationAndSizeText.FormatDuration(TimeSpan.FromMilliseconds(milliseconds))
        : DurationAndSizeText.FormatAge(milliseconds);

    /// <summary>Formats a date and time in the user's time zone.</summary>
    public string FormatTime(DateTimeOffset at) => ToLocalTime(at).ToString("yyyy-MM-dd HH:mm:ss", CultureInfo.InvariantCulture);

    private string FormatRepeats(MergedHistory.MergedEvent entry) => entry.Event is { RepeatCount: > 0 } loop
        ? $" ({loop.RepeatCount} failures since {FormatTime(entry.At.AddMilliseconds(loop.FirstUnixMs - loop.UnixMs))})"
        : "";

    private DateTimeOffset ToLocalTime(DateTimeOffset at) => TimeZoneInfo.ConvertTime(at, host.Time.LocalTimeZone);
}
