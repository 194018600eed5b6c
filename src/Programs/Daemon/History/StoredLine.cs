using System.Text;
using System.Text.Json;

namespace Membership.Daemon.History;

/// <summary>The first fields of a <see cref="HistoryEntry"/>, by which most lines are passed over.</summary>
internal readonly record struct EntryHeader(DateTimeOffset At, string Kind, IReadOnlyList<string> About);

/// <summary>One line of the history, which is parsed only as far as a reader needs. A damaged line yields null.</summary>
/// <param name="End">The offset in its file after the line's last byte.</param>
internal readonly record struct StoredLine(ReadOnlyMemory<byte> Bytes, long End)
{
    // Inside a JSON string, every quotation mark is escaped, so these occur only as keys.
    private static ReadOnlySpan<byte> LoopKeyPrefix => "\"loop\":{\"key\":\""u8;

    /// <summary>The line has <see cref="HistoryEntry.Change"/>, and thus also <see cref="HistoryEntry.Follows"/> if that applies.</summary>
    public bool HasChange => Bytes.Span.LastIndexOf("\"change\":{"u8) >= 0;

    /// <summary>Returns <see cref="CrashLoop.Key"/> as it is stored, or null if the entry belongs to no crash loop.</summary>
    public string? FindLoopKey()
    {
        var start = Bytes.Span.IndexOf(LoopKeyPrefix);
        var rest = start < 0 ? [] : Bytes.Span[(start + LoopKeyPrefix.Length)..];
        return rest.IndexOf((byte)'"') is >= 0 and var length ? Encoding.UTF8.GetString(rest[..length]) : null;
    }

    public EntryHeader? ReadHeader()
    {
        var reader = new Utf8JsonReader(Bytes.Span);
        (DateTimeOffset? At, string? Kind, List<string>? About) read = default;
        try
        {
            if (!reader.Read() || reader.TokenType != JsonTokenType.StartObject) return null;
            while (reader.Read() && reader.TokenType == JsonTokenType.PropertyName)
            {
                if (reader.ValueTextEquals("at"u8) && reader.Read()) read.At = reader.GetDateTimeOffset();
                else if (reader.ValueTextEquals("kind"u8) && reader.Read()) read.Kind = reader.GetString();
                else if (reader.ValueTextEquals("about"u8) && reader.Read())
                {
                    read.About = [];
                    while (reader.Read() && reader.TokenType == JsonTokenType.String) read.About.Add(reader.GetString() ?? "");
                }
                else reader.Skip();

                if (read is ({ } at, { } kind, { } about)) return new EntryHeader(at, kind, about);
            }

            return null;
        }
        catch (Exception damaged) when (damaged is JsonException or InvalidOperationException or FormatException)
        {
            return null;   // the line was truncated by a crash or a full disk
        }
    }

    public HistoryEntry? Parse()
    {
        try
        {
            // The deserializer allows null items in lists, and sets an absent optional key to null instead of its default.
            if (JsonSerializer.Deserialize(Bytes.Span, HistoryEntryJson.Default.HistoryEntry) is not { } read) return null;
            IReadOnlyList<string>?[] lists = [read.About, read.Members, read.Change?.Members, read.Change?.Absent, read.Change?.Standby];
            if (Array.Exists(lists, static names => names?.Any(static name => name is null) == true)) return null;
            var reason = read.Reason ?? "";
            read = read with { Reason = read.Marked ? reason : ConfidentialText.Mark(reason), Id = read.Id ?? "", Marked = false };
            return read is { State: null, Kind: HistoryEntry.ResourceKind or HistoryEntry.TransitionKind }
                ? read with { State = FindStateInId(read.Id) }
                : read;
        }
        catch (JsonException)
        {
            return null;   // the line was truncated by a crash or a full disk
        }
    }

    /// <summary>An entry without <c>state</c> has its resource's state only in the id: "web 1f Running", or "web removed DIGEST".</summary>
    private static string? FindStateInId(string id) => id.Split(' ') switch
    {
        [_, "removed", _] => "removed",
        [_, _, var state] => state.ToLowerInvariant(),
        _ => null,
    };
}
