using System.Globalization;

namespace Membership.Failover;

/// <summary>Formats decisions as text that can be compared. The text is stored in replay files and must not change.</summary>
internal static class DecisionText
{
    public static string Format(bool isQuorate, ulong votes, ulong needed) =>
        string.Create(CultureInfo.InvariantCulture,
            $"{(isQuorate ? "quorate" : "not quorate")}, {votes} votes of {needed} that are needed");

    /// <summary>Returns the decisions that differ from <paramref name="before"/>, and updates that dictionary.</summary>
    public static List<KeyValuePair<string, string>> TakeChanges(Dictionary<string, string> before, FailoverState state)
    {
        List<KeyValuePair<string, string>> changes = [];
        foreach (var resource in state.Resources)
        {
            var text = Format(resource);
            if (before.GetValueOrDefault(resource.Spec.Name) != text) changes.Add(KeyValuePair.Create(resource.Spec.Name, text));
        }


        changes.AddRange(
            before.Keys.Except(state.Resources.Select(static resource => resource.Spec.Name))
            .Select(static name => KeyValuePair.Create(name, "")));
        Apply(before, changes);
        return changes;
    }

    /// <summary>Applies changes to a dictionary of decisions. An empty text removes the entry.</summary>
    public static void Apply(Dictionary<string, string> before, IEnumerable<KeyValuePair<string, string>> changes)
    {
        foreach (var (name, text) in changes)
        {
            if (text.Length == 0) before.Remove(name);
            else before[name] = text;
        }
    }

    private static string Format(ResourceStatus resource)
    {
        var owner = resource.Owner is { } node ? $" on node {node}" : "";
        return resource.Wanted == resource.Owner
            ? $"{resource.State}{owner}"
            : $"{resource.State}{owner}, wanted {(resource.Wanted is { } wanted ? $"on node {wanted}" : "nowhere")}";
    }
}
