using System.Globalization;

namespace Membership.Configuration;

/// <summary>A configuration error, with its source location.</summary>
/// <param name="File">The path of the file as the operator gave it.</param>
/// <param name="Line">The 1-based line number, or 0 if the error has no source location.</param>
/// <param name="Column">The 1-based column number, or 0 if the error has no source location.</param>
/// <param name="Path">The key path, such as <c>nodes[1].links[0]</c>; empty if the error concerns the whole file.</param>
/// <param name="Text">The message: the invalid value, the limit and the remedy.</param>
public record ConfigurationError(string File, int Line, int Column, string Path, string Text)
{
    /// <summary>True if the file is valid, and only has an edit that a reload must not take.</summary>
    public bool IsPendingEdit { get; private init; }

    /// <summary>Creates the refusal of a file on a managed node that differs from the installed version.</summary>
    public static ConfigurationError ForPendingEdit(string file, ulong version) => new(
        file, 0, 0, "",
        $"the file was edited after version {version} was installed. "
        + "Run mbr config apply on this node to bring the change, or a local rollback, to all nodes.")
    { IsPendingEdit = true };

    /// <summary>A shorter location for a summary: the file, the line and the key path, or only the file if the line is unknown.</summary>
    public string Location => Line > 0 ? string.Create(CultureInfo.InvariantCulture, $"{File}:{Line}: {Path}") : File;

    /// <summary>
    /// Formats the error as <c>file:line:column: path text</c>. The result is one line, regardless of the file's content.
    /// </summary>
    public sealed override string ToString()
    {
        var location = Line == 0 ? File : string.Create(CultureInfo.InvariantCulture, $"{File}:{Line}:{Column}");
        return Path.Length == 0 ? $"{location}: {Text}" : $"{location}: {Path} {Text}";
    }
}

/// <summary>A setting that is valid, but may not have the intended effect.</summary>
public sealed record ConfigurationWarning(WarningKind Kind, string File, int Line, int Column, string Path, string Text)
    : ConfigurationError(File, Line, Column, Path, Text)
{
    /// <summary>The path of the secret file whose absence causes the warning, or null.</summary>
    public string? MissingSecret { get; init; }
}

/// <summary>Collects the errors and warnings of one file. Errors are returned in file order.</summary>
public sealed class ConfigurationErrorList(string file)
{
    /// <summary>The maximum number of errors that are listed. Further errors are only counted.</summary>
    public const int MaxListedErrors = 100;

    private readonly List<ConfigurationError> _errors = [];
    private readonly List<ConfigurationWarning> _warnings = [];
    private int _unlistedErrorCount;

    /// <summary>The path of the file as the operator gave it.</summary>
    public string File { get; } = file;

    /// <summary>True if there are no errors. There may still be warnings.</summary>
    public bool HasNoErrors => _errors.Count == 0;

    /// <summary>The errors, sorted by source location.</summary>
    public IReadOnlyList<ConfigurationError> Errors
    {
        get
        {
            List<ConfigurationError> sorted = [.. _errors.OrderBy(m => m.Line).ThenBy(m => m.Column)];
            if (_unlistedErrorCount > 0)
                sorted.Add(new ConfigurationError(
                    File, 0, 0, "",
                    $"{(_unlistedErrorCount == 1 ? "1 more error is" : $"{_unlistedErrorCount} more errors are")} not listed. "
                    + $"Correct the errors above first."));
            return sorted;
        }
    }

    /// <summary>The warnings, in the order in which they were added.</summary>
    public IReadOnlyList<ConfigurationWarning> Warnings => _warnings;

    /// <summary>Adds an error at a source location. <paramref name="text"/> has the form "is VALUE, LIMIT. REMEDY".</summary>
    public void Add(YamlNode at, string path, string text) => Add(new ConfigurationError(File, at.Line, at.Column, path, text));

    /// <summary>
    /// Adds an error like <see cref="Add(YamlNode, string, string)"/>, for a message that is expensive to build. The message is not built
    /// if the error is only counted.
    /// </summary>
    public void Add(YamlNode at, string path, Func<string> text)
    {
        if (_errors.Count < MaxListedErrors) Add(at, path, text());
        else _unlistedErrorCount++;
    }

    /// <summary>Adds an error for a line. Allocates nothing, not even the message, if the error is only counted.</summary>
    public void Add<T>(int line, in T state, Func<T, string> text)
    {
        if (_errors.Count < MaxListedErrors) Add(new ConfigurationError(File, line, 1, "", text(state)));
        else _unlistedErrorCount++;
    }

    /// <summary>Adds an error, or only counts it if the list is full.</summary>
    public void Add(ConfigurationError error)
    {
        if (_errors.Count < MaxListedErrors) _errors.Add(error);
        else _unlistedErrorCount++;
    }

    /// <summary>Adds a warning at a source location.</summary>
    public void AddWarning(WarningKind kind, YamlNode at, string path, string text, string? missingSecret = null) =>
        _warnings.Add(new ConfigurationWarning(kind, File, at.Line, at.Column, path, text) { MissingSecret = missingSecret });
}
