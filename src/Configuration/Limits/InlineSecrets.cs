using System.Text.RegularExpressions;
using Membership.Settings.Agents;
using Membership.Text;

namespace Membership.Settings;

/// <summary>Recognizes the secrets that stand in a configuration itself, by the name that precedes them.</summary>
public static partial class InlineSecrets
{
    /// <summary>The text that is shown instead of a secret.</summary>
    public const string Placeholder = "(hidden)";

    /// <summary>Returns true if the value of this key, parameter or environment variable is a secret.</summary>
    public static bool IsSecretName(string name) => OcfParameters.IsSecret(name) || OtherSecretNamePattern().IsMatch(name);

    /// <summary>Returns true if the argument that follows this one on a command line is a secret.</summary>
    public static bool IsSecretOption(string? argument) =>
        argument is ['-', ..] && !argument.StartsWith("--no-", StringComparison.Ordinal) && IsSecretName(argument);

    /// <summary>Returns true if the text has a secret after its name, or a URL with a password.</summary>
    public static bool ContainsSecret(string text) =>
        OcfParameters.IsSecret("", text)
        || OtherCredentialPattern().IsMatch(text)
        || NameBeforeValuePattern().Matches(text).Any(
            static name => name.Value[0] == '-' ? IsSecretOption(name.Value) : IsSecretName(name.Value));

    /// <summary>Hides the credentials of HTTP URLs, or the whole value if it contains another secret.</summary>
    public static string Redact(string value) => UrlRedactor.Redact(value) is var rest && !ContainsSecret(rest) ? rest : Placeholder;

    /// <summary>Returns the named secrets in the text, and the password of each URL, whatever its scheme.</summary>
    public static IEnumerable<string> ListValues(string text) =>
        ListNamedValues(text).Concat(UrlPasswordPattern().Matches(text).Select(static url => url.Groups["password"].Value));

    /// <summary>Returns the value of each <c>name=value</c> and <c>--name value</c> in the text whose name is that of a secret.</summary>
    private static IEnumerable<string> ListNamedValues(string text) =>
        from pair in NamedValuePattern().Matches(text)
        let name = pair.Groups["name"].Value
        where name[0] == '-' ? IsSecretOption(name) : IsSecretName(name)
        select pair.Groups["value"].Value;

    [GeneratedRegex("""://[^\s"/:@\[]{0,256}:(?!\d+/)(?<password>[^\s"]{1,256})@""")]
    private static partial Regex UrlPasswordPattern();

    [GeneratedRegex(
        @"((?<!by)pass|(password|passwd|secret)[_-]?\d+|[_-](key|key_base|auth)|creds|credentials?|authorization)\z",
        RegexOptions.IgnoreCase | RegexOptions.CultureInvariant)]
    private static partial Regex OtherSecretNamePattern();

    /// <summary>Matches a URL whose user or password has unescaped delimiters, a MySQL data source name, and a path with a query.</summary>
    [GeneratedRegex(@"://[^\s/:]{0,256}:(?!\d+/)\S{1,256}@|:[^\s:]{1,256}@(tcp|unix)\(|\A/[^\s?]*\?\w+=")]
    private static partial Regex OtherCredentialPattern();

    [GeneratedRegex("""(?<![\w-])(?:(?<name>(?>[\w-]+))=|(?<name>-(?>[\w-]+)) +)(?=["']?(?<value>[^\s"']{1,256}))""")]
    private static partial Regex NamedValuePattern();

    /// <summary>Matches the name in <c>name=value</c>, <c>name: value</c> and <c>--name value</c>.</summary>
    [GeneratedRegex("""(?<![\w-])(?:(?>[\w-]+)(?=["']?\s*[:=])|-(?>[\w-]+)(?=["']?[\s,]))""")]
    private static partial Regex NameBeforeValuePattern();
}
