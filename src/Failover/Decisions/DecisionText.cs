using System.Globalization;

namespace Membership.Failover;

/// <summary>Decisions in words that can be compared.</summary>
internal static class DecisionText
{
    public static string Of(bool isQuorate, ulong votes, ulong needed) => string.Create(CultureInfo.InvariantCulture, $"{(isQuorate ? "quorate" : "not quorate")}, {votes} votes of {needed} that are needed");

    /// <summary>What has changed since this was called last with the same dictionary.</summary>
    public static List<KeyValuePair<string, string>> Changes(Dictionary<string, string> before, FailoverState state)
    {
        List<KeyValuePair<string, string>> changes = [];
        foreach (var resource in state.Resources)
        {
            var text = Of(resource);
            if (before.GetValueOrDefault(resource.Spec.Name) != text) changes.Add(KeyValuePair.Create(resource.Spec.Name, text));
        }

        changes.AddRange(before.Keys.Except(state.Resources.Select(static resource => resource.Spec.Name)).Select(static gone => KeyValuePair.Create(gone, "")));
        Take(before, changes);
        return changes;
    }

    /// <summary>Changes a dictionary accordingly.</summary>
    public static void Take(Dictionary<string, string> before, IEnumerable<KeyValuePair<string, string>> changes)
    {
        foreach (var (name, text) in changes)
        {
            if (text.Length == 0) before.Remove(name);
            else before[name] = text;
        }
    }

    private static string Of(ResourceStatus resource)
    {
        var owner = resource.Owner is { } at ? $" on node {at}" : "";
        return resource.Wanted == resource.Owner ? $"{resource.State}{owner}" : $"{resource.State}{owner}, wanted {(resource.Wanted is { } wanted ? $"on node {wanted}" : "nowhere")}";
    }
}
