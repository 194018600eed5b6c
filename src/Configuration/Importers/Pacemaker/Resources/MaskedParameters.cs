using Membership.Settings.Agents;

namespace Membership.Import.Pacemaker.Resources;

/// <summary>Recognizes the parameters of resource agents whose values were removed before the file was shared.</summary>
internal static class MaskedParameters
{
    /// <summary>Returns whether the file contains a substitute for the real value.</summary>
    public static bool IsMasked(string name, string value) => OcfParameters.IsSecret(name, value)
        ? TemplatePlaceholderDetector.IsMaskedOrPlaceholder(value, isSecret: true)
        : value == "lrm://" || (value.Length >= 4 && value.All(static letter => letter == '*'));
}
