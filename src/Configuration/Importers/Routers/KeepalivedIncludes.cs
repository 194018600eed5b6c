using System.Text.RegularExpressions;

namespace Membership.Import.Routers;

/// <summary>Reads a keepalived.conf and expands its <c>include</c> directives in place.</summary>
/// <param name="read">Reads the content of a file.</param>
/// <param name="notes">Receives the notes about missing files and too many includes.</param>
internal sealed partial class KeepalivedIncludes(Func<string, Task<byte[]>> read, List<ImportNote> notes)
{
    private const int FilesMax = 500;

    private int _includedFileCount;

    /// <summary>Returns whether a line is an include directive.</summary>
    public static bool IsDirective(string text) => DirectivePattern().IsMatch(text);

    /// <summary>Returns all lines, including those of included files, in the order in which keepalived reads them.</summary>
    public async Task<IReadOnlyList<ImportSourceLine>> ReadAsync(string file, byte[] bytes)
    {
        var lines = new List<ImportSourceLine>();
        foreach (var line in KeepalivedFile.ReadLines(file, bytes))
            if (DirectivePattern().Match(line.Text) is { Success: true, Groups: var parts })
            {
                var path = Path.Combine(Path.GetDirectoryName(file) ?? "", parts["path"].Value.Trim('"'));
                // The condition of the directive applies to each included line.
                foreach (var includedFile in FindIncludedFiles(line, path))
                    lines.AddRange((await ReadAsync(includedFile, await read(includedFile)))
                        .Select(included => included with { Text = parts["condition"].Value + included.Text }));
            }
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

    // A line that ends with a backslash is part of a macro.
    [GeneratedRegex(@"^(?<condition>(@\S+\s+)*)include[rmwba]?\s+(?!.*\\$)(?<path>\S+)")]
    private static partial Regex DirectivePattern();
}
