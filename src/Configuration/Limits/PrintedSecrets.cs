using System.Text.RegularExpressions;

namespace Membership.Settings;

/// <summary>Recognizes passwords in a program's output by their surroundings. They may come from the program's own configuration.</summary>
public static partial class PrintedSecrets
{
    /// <summary>Returns the values after the name of a secret or an authorization scheme, and the passwords in URLs.</summary>
    public static IEnumerable<string> List(string text) =>
        from match in NamedValuePattern().Matches(text).Where(static each => IsSecret(each.Groups["name"].Value))
            .Concat(CredentialPattern().Matches(text))
        let value = match.Groups["value"].Value
        where value.Length >= RepeatedSecrets.LengthMin && !value.StartsWith(InlineSecrets.Placeholder[..^1], StringComparison.Ordinal)
        select value;

    private static bool IsSecret(string name) => name[0] == '-' ? InlineSecrets.IsSecretOption(name) : InlineSecrets.IsSecretName(name);

    /// <summary>Matches a name and its value as on a command line, in JSON or in YAML, but not <c>/path/name: error</c>.</summary>
    /// <remarks>The words with which an error message usually continues are not a value.</remarks>
    [GeneratedRegex("""
        (?<![\w-]) (?: (?<name>(?>[\w-]+)) ["']? [ ]? (?: = | (?<!/\S{0,256}): ) [ ]? | (?<name>-(?>[\w-]+)) [ ]+ )
        (?! (?<=:[ ]) (?i:permission[ ]denied|no[ ]such|expired|invalid|incorrect|missing|required) (?![^\s,;]) )
        (?= "(?<value>[^"\n]{1,256}) | '(?<value>[^'\n]{1,256}) | (?!(?:Basic|Bearer)[ ]) (?<value>[^\s"']{0,255}[^\s"'),;]) )
        """, RegexOptions.IgnorePatternWhitespace)]
    private static partial Regex NamedValuePattern();

    /// <summary>Matches a URL, also one whose end was cut off, a MySQL data source name, and an Authorization header.</summary>
    [GeneratedRegex("""
        ://[^\s"/:@\[]{0,256} : (?!\d+(?:/|\.\.\.)) (?: (?<value>[^\s"]{1,256})@ | (?<value>[^\s"@]{1,256})\.\.\. )
        | :(?<value>[^\s:]{1,256})@(?:tcp|unix)\(
        | (?i:authorization) ["']? [ ]? [=:] [ ]? ["']? (?:Basic|Bearer) [ ] (?<value>[^\s"']{1,2048})
        """, RegexOptions.IgnorePatternWhitespace)]
    private static partial Regex CredentialPattern();
}
