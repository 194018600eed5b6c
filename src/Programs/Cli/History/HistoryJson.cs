using System.Globalization;
using System.Text.Json.Serialization.Metadata;

namespace Membership.Cli.History;

/// <summary>The output of <c>mbr history</c>.</summary>
internal sealed record HistoryJson(string SeenBy, IEnumerable<HistoryEventJson> Events, IEnumerable<string> Notes) : IJsonDocument
{
    JsonTypeInfo IJsonDocument.TypeInfo => HistoryJsonContext.Default.HistoryJson;
}

/// <summary>An event in the history, with the nodes that recorded it.</summary>
internal sealed record HistoryEventJson(
    string At, string Kind, string Text, string Reason, IEnumerable<string> About, long SilentMs, string Id, string Owner, string State,
    string Cause, long DownMs, bool LearnedLate, IEnumerable<string> Members, IEnumerable<string> SeenBy)
{
    public static HistoryEventJson From(MergedHistory.MergedEvent entry) => new(
        entry.At.ToString("O", CultureInfo.InvariantCulture), entry.Event.Kind, entry.Event.Text, entry.Event.Reason, entry.Event.About,
        entry.Event.SilentMs, entry.Event.Id, entry.Event.Owner, entry.Event.State, entry.Event.Cause, entry.Event.DownMs,
        entry.Event.LearnedLate, entry.Event.Members, entry.SeenBy);
}
