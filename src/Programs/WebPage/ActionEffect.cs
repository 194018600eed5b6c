using System.Security.Cryptography;
using System.Text;
using Membership.V1;

namespace Membership.Web;

/// <summary>Identifies the predicted effect of an action, so that a server can compare two forecasts without storing one.</summary>
/// <remarks>
/// The digest travels in the forecast's <c>place</c>, which every version of the page sends back with the action. It grants no rights.
/// </remarks>
public static class ActionEffect
{
    private const int DigestBytes = 8;
    private const char Separator = '-';

    /// <summary>Returns a digest of the changes of resources. Sentences, estimated times and the log position do not count.</summary>
    public static string GetDigest(SimulateRequest scenario, SimulateResponse outcome)
    {
        // A crashing service is on a node at one moment and on none at the next. For its own stop, only the result counts.
        var stopped = scenario.Suppositions.Where(static each => each.Act?.Action == ResourceAction.Stop)
            .Select(static each => each.Act.Name).ToHashSet();
        var results = (outcome.Resources?.Resources ?? []).Where(each => stopped.Contains(each.Name) || stopped.Contains(each.CopyOf))
            .ToDictionary(static each => each.Name, static each => $"{each.Name} {each.Owner}");
        var changes = outcome.Changes.Where(each => !results.ContainsKey(each.Name))
            .Select(static each => $"{each.Name} {each.From} {each.To} {each.NeedsOperator}");
        string[] facts =
            [$"{outcome.Quorate} {outcome.Refusal.Length > 0}", .. changes.Concat(results.Values).Order(StringComparer.Ordinal)];
        return Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(string.Join('\n', facts))), 0, DigestBytes);
    }

    /// <summary>Returns the digest in the <c>place</c> of a forecast, or null if that is only a log position.</summary>
    public static string? FindDigest(string place) => place.Split(Separator) is [_, var digest] ? digest : null;

    internal static string FormatPlace(ulong place, string digest) => digest.Length == 0 ? $"{place}" : $"{place}{Separator}{digest}";
}
