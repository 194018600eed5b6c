using System.Text.RegularExpressions;

namespace Membership.Import.Balancers;

/// <summary>A <c>key=value</c> line of ldirectord.cf.</summary>
internal sealed class LdirectordSetting(ImportSourceLine origin, string key, string value)
{
    /// <summary>The line, without the value if that is a password.</summary>
    public ImportSourceLine Origin { get; } = origin;

    /// <summary>The key, without the 6 that marks IPv6.</summary>
    public string Key { get; } = key;

    /// <summary>The value, without enclosing quotes.</summary>
    public string Value { get; } = value;

    /// <summary>The indented lines that follow a <c>virtual</c> line.</summary>
    public List<LdirectordSetting> Children { get; } = [];
}

/// <summary>Parses the format of ldirectord(8).</summary>
internal static partial class LdirectordFile
{
    /// <summary>The usual name of the file.</summary>
    public const string FileName = "ldirectord.cf";

    /// <summary>Returns whether the text has a virtual service with a real server.</summary>
    public static bool Recognizes(string text) => VirtualPattern().IsMatch(text) && RealPattern().IsMatch(text);

    /// <summary>Returns the global settings and the services. Malformed lines are reported in <paramref name="notes"/>.</summary>
    public static IReadOnlyList<LdirectordSetting> Read(string file, string text, List<ImportNote> notes)
    {
        var settings = new List<LdirectordSetting>();
        foreach (var (index, raw) in text.Split('\n').Index())
        {
            var line = new ImportSourceLine(file, index + 1, BeforeCommentPattern().Match(raw).Value.Trim());
            if (line.Text.Length == 0) continue;
            notes.AddRange(TemplatePlaceholderDetector.Find([line]));
            if (line.Text.Split('=', 2, StringSplitOptions.TrimEntries) is not [var key, var value])
            {
                notes.Add(ImportNote.At(line, ImportNoteSeverity.Decision, "not imported: the line is not of the form key=value"));
                continue;
            }
            var setting = new LdirectordSetting(
                key is "passwd" or "secret" ? line with { Text = key } : line,
                key is "virtual6" or "real6" or "fallback6" ? key[..^1] : key,
                value is ['"', .. var quoted, '"'] ? quoted : value);
            if (char.IsWhiteSpace(raw[0]) && setting.Key != "virtual" && settings is [.., { Key: "virtual" } service])
                service.Children.Add(setting);
            else if (setting.Key == "real")
                notes.Add(ImportNote.At(line, ImportNoteSeverity.Mistake, $"{line.Text}: indent this line below its virtual line"));
            else settings.Add(setting);
        }
        return settings;
    }

    [GeneratedRegex(@"^virtual6?[ \t]*=", RegexOptions.Multiline)]
    private static partial Regex VirtualPattern();

    [GeneratedRegex(@"^[ \t]*real6?[ \t]*=", RegexOptions.Multiline)]
    private static partial Regex RealPattern();

    [GeneratedRegex("""^(?>[^#"]+|"[^"]*"?)*""")]
    private static partial Regex BeforeCommentPattern();
}
