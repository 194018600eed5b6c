using System.Text;
using System.Text.Json;

namespace Membership.Daemon.Chronicle;

/// <summary>What happened, in the state directory: one JSON object a line, in two files of which the older one is forgotten when the other is full.</summary>
/// <param name="directory">The state directory.</param>
/// <param name="failed">Told of a write that failed: what happened then is not in the history.</param>
internal sealed class ChronicleFile(string directory, Action failed)
{
    /// <summary>Name of the file; the older one has <c>.1</c> behind it.</summary>
    public const string Name = "history";

    /// <summary>Of each of the two.</summary>
    public const int BytesMax = 4 * 1024 * 1024;

    private readonly Lock _gate = new();

    private string Newer => Path.Combine(directory, Name);

    private string Older => $"{Newer}.1";

    /// <summary>Adds lines. A line that a crash has cut off is passed over by who reads.</summary>
    public void Append(IReadOnlyCollection<Happening> happenings)
    {
        if (happenings.Count == 0) return;
        var text = new StringBuilder();
        foreach (var happening in happenings) text.Append(JsonSerializer.Serialize(happening, HappeningJson.Default.Happening)).Append('\n');
        var bytes = Encoding.UTF8.GetBytes(text.ToString());
        lock (_gate)
        {
            try
            {
                if (new FileInfo(Newer) is { Exists: true } file && file.Length + bytes.Length > BytesMax) File.Move(Newer, Older, overwrite: true);
                using var stream = new FileStream(Newer, new FileStreamOptions { Mode = FileMode.Append, Access = FileAccess.Write, UnixCreateMode = UnixFileMode.UserRead | UnixFileMode.UserWrite });
                stream.Write(bytes);
            }
            catch (Exception unwritable) when (unwritable is IOException or UnauthorizedAccessException)
            {
                failed();
            }
        }
    }

    /// <summary>All that is kept, the oldest first. Lines that make no sense are passed over.</summary>
    public IReadOnlyList<Happening> Read()
    {
        lock (_gate)
        {
            return [.. Lines(Older).Concat(Lines(Newer)).Select(Parse).OfType<Happening>()];
        }
    }

    private string[] Lines(string file)
    {
        try
        {
            return File.Exists(file) ? File.ReadAllLines(file) : [];
        }
        catch (Exception unreadable) when (unreadable is IOException or UnauthorizedAccessException)
        {
            failed();
            return [];
        }
    }

    private static Happening? Parse(string line)
    {
        try
        {
            // The deserializer allows null items in lists, and sets an absent optional key to null instead of its default.
            var read = JsonSerializer.Deserialize(line, HappeningJson.Default.Happening);
            if (read is null || read.About.Concat(read.Members ?? []).Any(static name => name is null)) return null;
            return read with { Reason = read.Reason ?? "", Id = read.Id ?? "" };
        }
        catch (JsonException)
        {
            return null;   // cut off by a crash or a full disk
        }
    }
}
