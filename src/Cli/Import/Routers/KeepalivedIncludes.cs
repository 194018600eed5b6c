namespace Membership.Cli.Import.Routers;

/// <summary>Reads a keepalived.conf and expands its <c>include</c> directives in place.</summary>
/// <param name="read">Reads the content of a file.</param>
/// <param name="notes">Receives the notes about missing files and too many includes.</param>
internal sealed class KeepalivedIncludes(Func<string, Task<byte[]>> read, List<ImportNote> notes)
{
    private const int FilesMax = 500;

    private int _files;

    /// <summary>Returns all lines, including those of included files, in the order in which keepalived reads them.</summary>
    public async Task<IReadOnlyList<OriginalLine>> ReadAsync(string file, byte[] bytes)
    {
        var lines = new List<OriginalLine>();
        foreach (var line in KeepalivedFile.Lines(file, bytes))
            if (line.Text.Split([' ', '\t'], StringSplitOptions.RemoveEmptyEntries) is [var word, var what, ..] && word is "include" or "includer" or "includem" or "includew" or "includeb" or "includea")
                foreach (var named in Find(line, Path.Combine(Path.GetDirectoryName(file) ?? "", what.Trim('"'))))
                    lines.AddRange(await ReadAsync(named, await read(named)));
            else
                lines.Add(line);
        return lines;
    }

    // The last path component may contain wildcards, in which case no match is not an error. The file limit stops recursive includes.
    private string[] Find(OriginalLine line, string path)
    {
        var (folder, name) = (Path.GetDirectoryName(path) is { Length: > 0 } above ? above : ".", Path.GetFileName(path));
        string[] found = name.Length > 0 && Directory.Exists(folder) ? [.. Directory.EnumerateFiles(folder, name).Order(StringComparer.Ordinal)] : [];
        _files += found.Length;
        if (found.Length == 0)
            notes.Add(ImportNote.At(line, name.Contains('*', StringComparison.Ordinal) ? NoteKind.Information : NoteKind.Mistake, $"{line.Text}: file not found; copy the included file too, or delete the line"));
        if (_files <= FilesMax)
            return found;
        notes.Add(ImportNote.At(line, NoteKind.Mistake, $"{line.Text}: more than {FilesMax} files are included; check for a file that includes itself"));
        return [];
    }
}
