namespace Membership.Cli.Import.Routers;

/// <summary>Reads a keepalived.conf and expands its <c>include</c> directives in place.</summary>
/// <param name="read">Reads the content of a file.</param>
/// <param name="notes">Receives the notes about missing files and too many includes.</param>
internal sealed class KeepalivedIncludes(Func<string, Task<byte[]>> read, List<ImportNote> notes)
{
    private const int FilesMax = 500;

    private int _includedFileCount;

    /// <summary>Returns all lines, including those of included files, in the order in which keepalived reads them.</summary>
    public async Task<IReadOnlyList<ImportSourceLine>> ReadAsync(string file, byte[] bytes)
    {
        var lines = new List<ImportSourceLine>();
        foreach (var line in KeepalivedFile.ReadLines(file, bytes))
            if (line.Text.Split([' ', '\t'], StringSplitOptions.RemoveEmptyEntries) is [var word, var pattern, ..]
                && word is "include" or "includer" or "includem" or "includew" or "includeb" or "includea")
                foreach (var includedFile in FindIncludedFiles(line, Path.Combine(Path.GetDirectoryName(file) ?? "", pattern.Trim('"'))))
                    lines.AddRange(await ReadAsync(includedFile, await read(includedFile)));
            else
                lines.Add(line);
        return lines;
    }

    // The last path component may contain wildcards, in which case no match is not an error. The file limit stops recursive includes.
    private string[] FindIncludedFiles(ImportSourceLine line, string path)
    {
        var (folder, name) = (Path.GetDirectoryName(path) is { Length: > 0 } parent ? parent : ".", Path.GetFileName(path));
        string[] found = name.Length > 0 && Directory.Exists(folder)
            ? [.. Directory.EnumerateFiles(folder, name).Order(StringComparer.Ordinal)]
            : [];
        _includedFileCount += found.Length;
        if (found.Length == 0)
            notes.Add(ImportNote.At(
                line, name.Contains('*', StringComparison.Ordinal) ? ImportNoteSeverity.Information : ImportNoteSeverity.Mistake,
                $"{line.Text}: file not found; copy the included file too, or delete the line"));
        if (_includedFileCount <= FilesMax)
            return found;
        notes.Add(ImportNote.At(
            line, ImportNoteSeverity.Mistake,
            $"{line.Text}: more than {FilesMax} files are included; check for a file that includes itself"));
        return [];
    }
}
