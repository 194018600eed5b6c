using System.Text;

namespace Membership.Import.Routers;

/// <summary>Something that keepalived tracks, as a command that ranks the nodes.</summary>
/// <param name="Origin">The entry of <c>track_script</c>, <c>track_interface</c> or <c>track_process</c>.</param>
/// <param name="Command">The program's absolute path and its arguments. It succeeds on the better node.</param>
/// <param name="Weight">By how much the result changes the priority, or 0 if a failure releases the addresses.</param>
internal sealed record ImportedProbe(ImportSourceLine Origin, IReadOnlyList<string> Command, int Weight)
{
    /// <summary>
    /// The entry of <c>probes</c>. That is split at spaces, so <c>env -S</c> passes arguments that are empty or contain one.
    /// </summary>
    public string Text => Command.Any(static word => word.Length == 0 || word.Contains(' ', StringComparison.Ordinal))
        ? $"/usr/bin/env -S {string.Join(@"\_", Command.Select(QuoteForEnv))}"
        : string.Join(' ', Command);

    private static string QuoteForEnv(string word)
    {
        if (word.Length > 0 && word.All(static letter => char.IsAsciiLetterOrDigit(letter) || letter is '/' or '-' or '.' or '_'))
            return word;
        var quoted = new StringBuilder("\"");
        foreach (var letter in word)
            quoted.Append(letter switch { ' ' => @"\_", '"' or '\\' or '$' => $"\\{letter}", _ => $"{letter}" });
        return quoted.Append('"').ToString();
    }
}
