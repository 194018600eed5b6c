using System.Text.RegularExpressions;

namespace Membership.Settings;

/// <summary>
/// Finds and replaces <c>${secret_file:FILE}</c> in the settings of a resource. Only the keeper reads the file, each time that it uses the
/// value, so the secret is in no replicated state and in no output.
/// </summary>
public static partial class SecretReferences
{
    public static bool IsIn(string text) => text.Contains("secret_file:", StringComparison.Ordinal) && Pattern().IsMatch(text);

    /// <summary>Returns true if the text has a reference, or what was probably meant to be one.</summary>
    public static bool Resembles(string text) => ResemblancePattern().IsMatch(text);

    /// <summary>Returns true if the text is one reference and nothing else.</summary>
    public static bool IsWhole(string text) => IsIn(text) && Pattern().Match(text).Length == text.Length;

    public static IEnumerable<string> ListFiles(string text) => IsIn(text) ? Pattern().Matches(text).Select(GetFile) : [];

    /// <summary>Makes the paths absolute. They are percent-encoded, so that a reference stays valid in JSON and in a URL.</summary>
    public static string Resolve(string text, Func<string, string> resolvePath) =>
        Expand(text, file => $"${{secret_file:{Uri.EscapeDataString(resolvePath(file))}}}");

    /// <summary>Replaces each reference by the result of a function of its file.</summary>
    public static string Expand(string text, Func<string, string> read) =>
        IsIn(text) ? Pattern().Replace(text, match => read(GetFile(match))) : text;

    private static string GetFile(Match match) => Uri.UnescapeDataString(match.Groups[1].Value);

    [GeneratedRegex(@"\$\{secre[a-z_-]*: ?[\w/.]")]
    private static partial Regex ResemblancePattern();

    // A URL has its braces encoded. A name cannot begin like a modifier of the shell, as in ${secret_file:-default}.
    [GeneratedRegex(@"\$(?:\{|%7B)secret_file:([A-Za-z/%][A-Za-z0-9_./%~-]*?)(?:\}|%7D)")]
    private static partial Regex Pattern();
}
