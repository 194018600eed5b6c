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
    public static bool IsSecretOption(string? argument) => argument is ['-', ..] && IsSecretName(argument);

    /// <summary>Returns true if the text has a secret after its name, or a URL with a password.</summary>
    public static bool ContainsSecret(string text) =>
        OcfParameters.IsSecret("", text) || NameBeforeValuePattern().Matches(text).Any(static name => IsSecretName(name.Value));

    /// <summary>Hides the credentials of HTTP URLs, or the whole value if it contains another secret.</summary>
    public static string Redact(string value) => UrlRedactor.Redact(value) is var rest && !ContainsSecret(rest) ? rest : Placeholder;

    [GeneratedRegex(@"(pass|[_-]key|credentials?|authorization)\z", RegexOptions.IgnoreCase | RegexOptions.CultureInvariant)]
    private static partial Regex OtherSecretNamePattern();

    /// <summary>Matches the name in <c>name=value</c>, <c>name: value</c> and <c>--name value</c>.</summary>
    [GeneratedRegex("""(?<![\w-])(?:(?>[\w-]+)(?=["']?\s*[:=])|-(?>[\w-]+)(?=["']?[\s,]))""")]
    private static partial Regex NameBeforeValuePattern();
}
