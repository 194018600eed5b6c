using System.Text;
using System.Text.Json;

namespace Membership.Daemon.History;

/// <summary>
/// Stores the event history in the state directory, one JSON object per line. When the current file is full, it replaces the single rotated
/// file.
/// </summary>
/// <param name="directory">The state directory.</param>
/// <param name="onDiskError">Called when a read or write fails. Events from a failed write are missing from the history.</param>
internal sealed class HistoryFile(string directory, Action onDiskError)
{
    /// <summary>The name of the current file. The rotated file has the suffix <c>.1</c>.</summary>
    public const string FileName = "history";

    /// <summary>The maximum size of each of the two files, in bytes.</summary>
    public const int BytesMax = 4 * 1024 * 1024;

    private readonly Lock _gate = new();

    private string CurrentPath => Path.Combine(directory, FileName);

    private string RotatedPath => $"{CurrentPath}.1";

    /// <summary>Appends entries to the file. If a crash truncates a line, readers skip it.</summary>
    public void Append(IReadOnlyCollection<HistoryEntry> entries)
    {
        if (entries.Count == 0) return;
        var text = new StringBuilder();
        foreach (var entry in entries)
            text.Append(JsonSerializer.Serialize(entry with { Marked = true }, HistoryEntryJson.Default.HistoryEntry)).Append('\n');
        var bytes = Encoding.UTF8.GetBytes(text.ToString());
        lock (_gate)
        {
            try
            {
                if (new FileInfo(CurrentPath) is { Exists: true } file && file.Length + bytes.Length > BytesMax)
                    File.Move(CurrentPath, RotatedPath, overwrite: true);
                using var stream = new FileStream(
                    CurrentPath,
                    new FileStreamOptions
                    {
                        Mode = FileMode.Append,
                        Access = FileAccess.Write,
                        UnixCreateMode = UnixFileMode.UserRead | UnixFileMode.UserWrite,
                    });
                stream.Write(bytes);
            }
            catch (Exception unwritable) when (unwritable is IOException or UnauthorizedAccessException)
            {
                onDiskError();
            }
        }
    }

    /// <summary>Reads all stored entries, oldest first. Invalid lines are skipped.</summary>
    public IReadOnlyList<HistoryEntry> Read()
    {
        lock (_gate)
        {
            return [.. ReadLines(RotatedPath).Concat(ReadLines(CurrentPath)).Select(Parse).OfType<HistoryEntry>()];
        }
    }

    private string[] ReadLines(string file)
    {
        try
        {
            return File.Exists(file) ? File.ReadAllLines(file) : [];
        }
        catch (Exception unreadable) when (unreadable is IOException or UnauthorizedAccessException)
        {
            onDiskError();
            return [];
        }
    }

    private static HistoryEntry? Parse(string line)
    {
        try
        {
            // The deserializer allows null items in lists, and sets an absent optional key to null instead of its default.
            var read = JsonSerializer.Deserialize(line, HistoryEntryJson.Default.HistoryEntry);
            if (read is null || read.About.Concat(read.Members ?? []).Any(static name => name is null)) return null;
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
