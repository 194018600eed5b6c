using System.Buffers;

namespace Membership.Settings.Agents;

/// <summary>The rules for the names and values of an OCF agent's parameters.</summary>
public static class OcfParameters
{
    /// <summary>The characters with which a value can end a quotation, start a command or redirect one.</summary>
    private static readonly SearchValues<char> ShellCharacters = SearchValues.Create("$`\\\"';&|<>()\n\r");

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

    /// <summary>Returns whether the name suggests that the value is a secret, such as a password.</summary>
    public static bool IsSecret(string name) =>
        FenceAgents.IsSecretParameter(name) || name.EndsWith("_pass", StringComparison.OrdinalIgnoreCase);
}
