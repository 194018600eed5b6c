using System.Buffers;
using System.Globalization;
using System.Text.RegularExpressions;

namespace Membership.Settings.Agents;

/// <summary>The rules for the names and values of an OCF agent's parameters.</summary>
public static partial class OcfParameters
{
    /// <summary>The characters with which a value can end a quotation, start a command or redirect one.</summary>
    private static readonly SearchValues<char> ShellCharacters = SearchValues.Create("$`\\\"';&|<>()\n\r");

    /// <summary>The spellings that agents understand. They take any other word as false.</summary>
    private static readonly string[] Booleans =
        ["true", "True", "TRUE", "yes", "YES", "on", "ON", "1", "false", "False", "FALSE", "no", "No", "NO", "off", "Off", "OFF", "0"];

    /// <summary>Returns whether an operator may set a parameter of this name. The cluster sets those that begin with CRM_meta_.</summary>
    public static bool IsValidName(string name) =>
        name.Length > 0 && name.All(static each => char.IsAsciiLetterOrDigit(each) || each is '_' or '-' or '.')
        && !name.StartsWith("CRM_meta_", StringComparison.Ordinal) && name != "crm_feature_set";

    /// <summary>
    /// Returns the first character that a shell would act on, or null if there is none. Many agents pass values to <c>eval</c> or
    /// <c>su -c</c> as root, so such a value is accepted only for a parameter that <c>shell_parameters</c> names.
    /// </summary>
    public static char? FindShellCharacter(string value) =>
        value.AsSpan().IndexOfAny(ShellCharacters) is >= 0 and var at ? value[at] : null;

    /// <summary>Returns whether a parameter looks like a secret, or like a list of options or a URL that contains one.</summary>
    public static bool IsSecret(string name, string value = "") =>
        FenceAgents.IsSecretParameter(name) || SecretNamePattern().IsMatch(name) || EmbeddedSecretPattern().IsMatch(value);

    /// <summary>Returns whether a value has the parameter's declared type. An empty value means "not set".</summary>
    public static bool HasDeclaredType(AgentParameter parameter, string value) =>
        HasType(parameter, value) || !HasType(parameter, parameter.Default);   // Some agents declare a type that their default lacks.

    /// <summary>Returns the parameters that the agent cannot do without, and that are not set under their own or a former name.</summary>
    public static IEnumerable<AgentParameter> FindMissing(AgentMetadata metadata, IReadOnlySet<string> configured) =>
        metadata.Parameters.Where(parameter =>
            MustBeSet(parameter) && !configured.Contains(parameter.Name) && !configured.Contains(parameter.Obsoletes)
            && !metadata.Parameters.Any(former => former.ReplacedWith == parameter.Name && configured.Contains(former.Name)));

    public static bool MustBeSet(AgentParameter parameter) => parameter is { IsRequired: true, IsDeprecated: false, Default: "" };

    private static bool HasType(AgentParameter parameter, string value) => value.Length == 0 || parameter.Type switch
    {
        "integer" => long.TryParse(value, NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture, out _),
        "boolean" => Booleans.Contains(value),
        "select" => parameter.Options.Count == 0 || parameter.Options.Contains(value),
        _ => true,
    };

    [GeneratedRegex(@"(^|[_.-])(pass|pw|pwd)\z", RegexOptions.IgnoreCase | RegexOptions.CultureInvariant)]
    private static partial Regex SecretNamePattern();

    [GeneratedRegex("(pass|passwd|password|secret|token)=|://[^/:@]*:[^/@]*@", RegexOptions.IgnoreCase | RegexOptions.CultureInvariant)]
    private static partial Regex EmbeddedSecretPattern();

    /// <summary>Returns true for an agent whose probe still reports "running" after a successful stop.</summary>
    /// <param name="agent">The agent, as <c>PROVIDER:TYPE</c>.</param>
    public static bool NeedsTrustStop(string agent) => agent == "heartbeat:aws-vpc-route53";
}
