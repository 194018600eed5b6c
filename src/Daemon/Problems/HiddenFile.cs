using Google.Protobuf;
using Membership.V1;

namespace Membership.Daemon.Problems;

/// <summary>Stores the list of hidden problems in the state directory, so that it survives a restart of all daemons. Older daemon versions ignore the file.</summary>
/// <param name="directory">The state directory.</param>
/// <param name="failed">Called when a write fails. The hidden problems then reappear after a restart of all daemons.</param>
internal sealed class HiddenFile(string directory, Action failed)
{
    /// <summary>The name of the file in the state directory.</summary>
    public const string Name = "hidden-problems";

    private string _written = "";

    private string Path => System.IO.Path.Combine(directory, Name);

    /// <summary>Reads the entries that an earlier daemon run saved. Returns an empty list if the file is missing or unreadable.</summary>
    public IReadOnlyList<HiddenProblem> Read()
    {
        try
        {
            IReadOnlyList<HiddenProblem> words = File.Exists(Path) ? ProblemReport.Parser.ParseFrom(File.ReadAllBytes(Path)).Hidden : [];
            _written = Text(words);
            return words;
        }
        catch (Exception unreadable) when (unreadable is IOException or UnauthorizedAccessException or InvalidProtocolBufferException)
        {
            return [];   // all problems reappear, and the next change rewrites the file
        }
    }

    /// <summary>Saves the entries if they have changed since the last read or write.</summary>
    public void Keep(IReadOnlyList<HiddenProblem> words)
    {
        var text = Text(words);
        if (text == _written) return;
        _written = text;
        try
        {
            File.WriteAllBytes($"{Path}.new", new ProblemReport { Hidden = { words } }.ToByteArray());
            File.SetUnixFileMode($"{Path}.new", UnixFileMode.UserRead | UnixFileMode.UserWrite);
            File.Move($"{Path}.new", Path, overwrite: true);
        }
        catch (Exception unwritable) when (unwritable is IOException or UnauthorizedAccessException)
        {
            failed();
        }
    }

    private static string Text(IEnumerable<HiddenProblem> words) => string.Join('\n', words.OrderBy(static word => word.Id, StringComparer.Ordinal).Select(static word => $"{word.Id} {word.SaidUnixMs}"));
}
