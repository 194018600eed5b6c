using System.Globalization;
using Microsoft.Win32.SafeHandles;

namespace Membership.Daemon.History;

/// <summary>Reads the history's files from the end, block by block, so that a reader pays only for the lines that it looks at.</summary>
/// <param name="files">The open files, newest first.</param>
/// <param name="onDiskError">Called when a read fails. The older lines of that file are then missing.</param>
internal sealed class StoredLines(IReadOnlyList<SafeFileHandle> files, Action onDiskError) : IDisposable
{
    private const int BlockBytes = 16 * 1024;

    private readonly long[] _lengths = [.. files.Select(RandomAccess.GetLength)];

    public void Dispose()
    {
        foreach (var file in files) file.Dispose();
    }

    /// <summary>Returns the text by which a client names a line. The time tells in which file it is, after any rotations.</summary>
    public static string FormatPosition(StoredLine line, DateTimeOffset at) =>
        string.Create(CultureInfo.InvariantCulture, $"{line.End:x}-{at.UtcTicks:x}");

    /// <summary>Returns the file and the end of the line at a position, or null if there is no such line any more.</summary>
    public (int File, long End)? Locate(string position)
    {
        if (!long.TryParse(position.Split('-')[0], NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out var end)) return null;
        for (var file = 0; file < files.Count; file++)
        {
            if (end <= _lengths[file] && ReadFile(file, end).Take(1).Any(IsWanted)) return (file, end);
        }

        return null;

        bool IsWanted(StoredLine line) => line.ReadHeader() is { } header && FormatPosition(line, header.At) == position;
    }

    /// <summary>Returns all lines, newest first. Each is valid until the next is read.</summary>
    public IEnumerable<StoredLine> ReadBackwards() => ReadFiles(first: 0);

    /// <summary>Returns a located line and all before it.</summary>
    public IEnumerable<StoredLine> ReadBackwards((int File, long End) from) =>
        ReadFile(from.File, from.End).Concat(ReadFiles(from.File + 1));

    /// <summary>Returns a located line last, after the few that follow it in its file.</summary>
    public IEnumerable<StoredLine> ReadBackTo((int File, long End) to) =>
        ReadFile(to.File, Math.Min(_lengths[to.File], to.End + BlockBytes)).TakeWhile(line => line.End >= to.End);

    private IEnumerable<StoredLine> ReadFiles(int first) =>
        Enumerable.Range(first, files.Count - first).SelectMany(file => ReadFile(file, _lengths[file]));

    private IEnumerable<StoredLine> ReadFile(int file, long end)
    {
        for (var buffer = new byte[BlockBytes]; end > 0;)
        {
            var start = Math.Max(0, end - buffer.Length);
            var rest = buffer.AsMemory(0, (int)(end - start));
            if (!TryRead(files[file], rest, start)) yield break;
            for (int newline; (newline = rest.Span.LastIndexOf((byte)'\n')) >= 0; rest = rest[..newline])
            {
                if (newline + 1 < rest.Length) yield return new StoredLine(rest[(newline + 1)..], start + rest.Length);
            }

            if (start == 0 && rest.Length > 0) yield return new StoredLine(rest, rest.Length);
            end = start == 0 ? 0 : start + rest.Length;
            if (rest.Length == buffer.Length) buffer = new byte[2 * buffer.Length];   // the line is longer than the block
        }
    }

    private bool TryRead(SafeFileHandle file, Memory<byte> block, long offset)
    {
        try
        {
            if (RandomAccess.Read(file, block.Span, offset) == block.Length) return true;
        }
        catch (IOException)
        {
            // Reported below, like a file that has been truncated.
        }

        onDiskError();
        return false;
    }
}
