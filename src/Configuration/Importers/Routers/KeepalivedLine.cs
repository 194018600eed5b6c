namespace Membership.Import.Routers;

/// <summary>A statement in keepalived.conf: its words, and the nested lines in the braces that follow it.</summary>
/// <remarks>A reader marks the words that it uses. <see cref="KeepalivedUnusedLines"/> lists all others.</remarks>
internal sealed class KeepalivedLine(ImportSourceLine origin, IReadOnlyList<string> words)
{
    // Each of thousands of real servers looks up the settings that it inherits from its section.
    private readonly Dictionary<string, int> _lastIndexByKey = new(StringComparer.Ordinal);
    private int _indexedCount;

    /// <summary>The statement's source location and display text.</summary>
    public ImportSourceLine Origin { get; } = origin;

    /// <summary>The statement's words. There is always at least one.</summary>
    public IReadOnlyList<string> Words { get; } = words;

    /// <summary>The lines nested in this statement's braces. Lines are only ever appended.</summary>
    public List<KeepalivedLine> Children { get; } = [];

    /// <summary>The statement's keyword, which is its first word.</summary>
    public string Key => Words[0];

    /// <summary>The statement's second word, or an empty string if it has none.</summary>
    public string Value => Words.Count > 1 ? Words[1] : "";

    /// <summary>Whether an option with an optional Boolean value is switched on.</summary>
    public bool IsEnabled => Value is not ("false" or "off" or "no");

    /// <summary>How many of the leading words were imported or have a note. Nested lines are tracked separately.</summary>
    public int UsedWordCount { get; private set; }

    /// <summary>Finds the last nested line with one of the keywords, which is the one that keepalived applies.</summary>
    public KeepalivedLine? FindLastChild(params string[] keys)
    {
        for (; _indexedCount < Children.Count; _indexedCount++) _lastIndexByKey[Children[_indexedCount].Key] = _indexedCount;
        return keys.Max(key => _lastIndexByKey.GetValueOrDefault(key, -1)) is >= 0 and var index ? Children[index] : null;
    }

    /// <summary>Like <see cref="FindLastChild"/>, but also marks the line's keyword and value as used.</summary>
    public KeepalivedLine? ConsumeLastChild(params string[] keys) => FindLastChild(keys)?.MarkUsed();

    /// <summary>Returns the entries of all nested sections with the keyword. Marks the sections as used, but not their entries.</summary>
    public List<KeepalivedLine> OpenSections(string key) =>
        [.. Children.Where(line => line.Key == key).SelectMany(static section => section.MarkUsed(1).Children)];

    /// <summary>Marks the leading words as used, by default the keyword and its value, and returns this line.</summary>
    public KeepalivedLine MarkUsed(int wordCount = 2)
    {
        UsedWordCount = Math.Max(UsedWordCount, wordCount);
        return this;
    }

    /// <summary>Marks all words as used and returns this line.</summary>
    public KeepalivedLine MarkAllUsed() => MarkUsed(Words.Count);

    /// <summary>Marks the nested lines as unused again, because the section that they describe is left out.</summary>
    public void ReleaseDescendants()
    {
        foreach (var line in ListDescendants()) line.UsedWordCount = 0;
    }

    /// <summary>Lists the nested lines at any depth, in file order.</summary>
    public IEnumerable<KeepalivedLine> ListDescendants() => Children.SelectMany(static line => line.ListDescendants().Prepend(line));

    /// <summary>Returns a note that begins with the line's text.</summary>
    public ImportNote CreateNote(ImportNoteSeverity kind, string text) => ImportNote.At(Origin, kind, $"{Origin.Text}: {text}");

    /// <summary>Returns a note that accounts for the whole line in place of importing it.</summary>
    public ImportNote Skip(ImportNoteSeverity kind, string consequence) => MarkAllUsed().CreateNote(kind, $"not imported; {consequence}");
}
