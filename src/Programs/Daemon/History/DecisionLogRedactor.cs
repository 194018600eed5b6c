using System.Globalization;
using Membership.Configuration;
using Membership.Failover;

namespace Membership.Daemon.History;

/// <summary>Removes the secrets from a decision log, which contains the settings of all resources.</summary>
internal static class DecisionLogRedactor
{
    /// <summary>Returns steps that replay to the same decisions.</summary>
    /// <remarks>Each credential gets its own number, because a resource restarts when only its password changes.</remarks>
    public static IReadOnlyList<DecisionStep> Redact(IReadOnlyList<DecisionStep> steps)
    {
        Dictionary<string, int> numbers = new(StringComparer.Ordinal);
        return DecisionLogAnonymizer.ReplaceTexts(steps, text => SecretRedactor.RedactText(text, Replace));

        string Replace(string credential)
        {
            numbers.TryAdd(credential, numbers.Count + 1);
            return string.Create(CultureInfo.InvariantCulture, $"(hidden-{numbers[credential]})");
        }
    }
}
