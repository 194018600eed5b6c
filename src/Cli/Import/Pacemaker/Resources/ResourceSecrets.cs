using System.Text.RegularExpressions;

namespace Membership.Cli.Import.Pacemaker.Resources;

/// <summary>Recognizes the parameters of resource agents that must be kept out of the world-readable configuration file.</summary>
internal static partial class ResourceSecrets
{
    /// <summary>Returns whether a parameter is a secret, or a list of options or a URL that contains one.</summary>
    public static bool IsSecret(string name, string value) =>
        FenceDeviceBuilder.IsSecret(name, value) || SecretNamePattern().IsMatch(name) || EmbeddedSecretPattern().IsMatch(value);

    /// <summary>Returns whether the file contains a substitute for the real value.</summary>
    public static bool IsMasked(string name, string value) => IsSecret(name, value)
        ? TemplatePlaceholderDetector.IsMaskedOrPlaceholder(value, isSecret: true)
        : value == "lrm://" || (value.Length >= 4 && value.All(static letter => letter == '*'));

    [GeneratedRegex(@"(^|[_.-])(pass|pw|pwd)\z", RegexOptions.IgnoreCase | RegexOptions.CultureInvariant)]
    private static partial Regex SecretNamePattern();

    [GeneratedRegex("(pass|passwd|password|secret|token)=", RegexOptions.IgnoreCase | RegexOptions.CultureInvariant)]
    private static partial Regex EmbeddedSecretPattern();
}
