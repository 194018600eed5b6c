using Membership.V1;

namespace Membership.Cli.Resources;

/// <summary>Formats the result of a command on one resource, including the resources that moved or restarted with it.</summary>
/// <param name="text">Formats single resources.</param>
/// <param name="resources">The resource that the command named, followed by its companions.</param>
internal sealed class ResourceChangeFormatter(ResourceFormatter text, IReadOnlyList<ResourceStatus> resources)
{
    /// <summary>Returns a line such as <c>web is running on n3, and so is its group: web-ip</c>.</summary>
    public string FormatLine()
    {
        var (named, state) = (resources[0], text.FormatState(resources[0]));
        if (named.CopyOf.Length > 0) return string.Join("; ", resources.Select(each => $"{each.Name} is {text.FormatState(each)}"));
        var byAgreement = resources.Skip(1).ToLookup(companion => text.FormatState(companion) == state);
        var together = byAgreement[true].Select(static companion => companion.Name).ToList();
        return string.Join(
            "; ",
            byAgreement[false].Select(companion => $"{companion.Name} is {text.FormatState(companion)}")
                .Prepend($"{named.Name} is {state}{(together.Count > 0 ? $", and so is its group: {string.Join(", ", together)}" : "")}"));
    }

    /// <summary>Returns the named resource and its companions as a JSON document.</summary>
    public ResourceChangeJson ToJson() =>
        new(ResourceJson.From(resources[0], text), resources.Skip(1).Select(companion => ResourceJson.From(companion, text)));
}
