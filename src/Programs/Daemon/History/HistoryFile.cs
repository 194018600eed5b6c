using System.Text.Json;
using Membership.Daemon.Timeline;
using Microsoft.Win32.SafeHandles;

namespace Membership.Daemon.History;

/// <summary>
/// Stores the event history in the state directory, one JSON object per line. When the current file is full, it replaces the single rotated
/// file. Thread-safe.
/// </summary>
/// <remarks>
/// Each line has the change of the cluster's picture. The first line of a file and of a daemon run has the whole picture, and so do
/// further lines at intervals, so that the state at any event is found nearby.
/// </remarks>
/// <param name="directory">The state directory.</param>
/// <param name="onDiskError">Called when a read or write fails. Events from a failed write are missing from the history.</param>
internal sealed class HistoryFile(string directory, Action onDiskError)
{
    /// <summary>The name of the current file. The rotated file has the suffix <c>.1</c>.</summary>
    public const string FileName = "history";

    /// <summary>The maximum size of each of the two files, in bytes.</summary>
    public const int BytesMax = 4 * 1024 * 1024;

    /// <summary>Two whole pictures are this many times the size of one apart.</summary>
    private const int WholePictureSpacing = 16;

    private readonly Lock _gate = new();
    private DateTimeOffset? _latest;   // of all lines; null until the first write
    private (ClusterPicture Picture, long Length, long WholeDueAt)? _tail;   // null unless the last write is known to be complete

    private string CurrentPath => Path.Combine(directory, FileName);

    private string RotatedPath => $"{CurrentPath}.1";

    /// <summary>Appends entries to the file. If a crash truncates a line, readers skip it.</summary>
    public void Append(IReadOnlyCollection<HistoryEntry> entries)
    {
        if (entries.Count == 0) return;
        lock (_gate)
        {
            try
            {
                _latest ??= FindLatestTime();
                var length = new FileInfo(CurrentPath) is { Exists: true } file ? file.Length : 0;
                var bytes = Encode(entries, length);
                if (length > 0 && length + bytes.Length > BytesMax)
                {
                    File.Move(CurrentPath, RotatedPath, overwrite: true);
                    bytes = Encode(entries, 0);
                }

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
                _tail = null;
                onDiskError();
            }
        }
    }

    /// <summary>Opens the lines that are stored now. Later writes and rotations do not affect them.</summary>
    public StoredLines Open()
    {
        lock (_gate) return new StoredLines([.. new[] { CurrentPath, RotatedPath }.Select(TryOpen).OfType<SafeFileHandle>()], onDiskError);
    }

    /// <summary>Reads the stored entries one by one, newest first. Invalid lines are skipped.</summary>
    public IEnumerable<HistoryEntry> ReadBackwards()
    {
        using var lines = Open();
        foreach (var line in lines.ReadBackwards())
        {
            if (line.Parse() is { } entry) yield return entry;
        }
    }

    private DateTimeOffset FindLatestTime()
    {
        using var lines = Open();
        return lines.ReadBackwards().Max(static line => line.ReadHeader()?.At) ?? DateTimeOffset.MinValue;
    }

    /// <summary>Encodes entries for a file of the given length, and notes how the file then ends.</summary>
    private byte[] Encode(IEnumerable<HistoryEntry> entries, long length)
    {
        using var text = new MemoryStream();
        var (previous, wholeDueAt) = _tail is { } tail && tail.Length == length ? (tail.Picture, tail.WholeDueAt) : (null, 0L);
        if (previous is null && length > 0) text.WriteByte((byte)'\n');   // ends a line that may be truncated
        foreach (var entry in entries)
        {
            var start = length + text.Length;
            var change = PictureChange.Between(start >= wholeDueAt ? null : previous, entry.Picture);
            var stored = entry with { Marked = true, Change = change, Follows = _latest > entry.At ? _latest : null };
            JsonSerializer.Serialize(text, stored, HistoryEntryJson.Default.HistoryEntry);
            text.WriteByte((byte)'\n');
            if (change.Whole) wholeDueAt = start + (WholePictureSpacing * (length + text.Length - start));
            (previous, _latest) = (entry.Picture, stored.Follows ?? entry.At);
            _tail = (previous, length + text.Length, wholeDueAt);
        }

        return text.ToArray();
    }

    private SafeFileHandle? TryOpen(string path)
    {
        try
        {
            return File.Exists(path) ? File.OpenHandle(path, share: FileShare.ReadWrite | FileShare.Delete) : null;
        }
        catch (Exception unreadable) when (unreadable is IOException or UnauthorizedAccessException)
        {
            onDiskError();
            return null;
        }
    }
}
