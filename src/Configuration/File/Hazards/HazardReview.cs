using static Membership.Configuration.YamlLookup;

namespace Membership.Configuration;

/// <summary>Lists the hazards of a valid file for <c>config check</c>. They are warnings, because such a file starts a daemon.</summary>
internal static class HazardReview
{
    /// <summary>Returns the result with the findings added.</summary>
    /// <param name="file">The path of the file as the operator gave it.</param>
    /// <param name="ocfRoot">The value of <c>OCF_ROOT</c>.</param>
    public static async Task<ConfigurationResult> ReviewAsync(ConfigurationResult result, string file, string ocfRoot)
    {
        if (result.Configuration is not { } configuration) return result;
        var exposed = ExposedSecrets.List(configuration.Resources).Distinct()
            .Select(text => new ConfigurationWarning(WarningKind.ExposedSecret, file, 0, 0, "", text));
        result = result with { Warnings = [.. result.Warnings, .. exposed] };
        var hazards = SharedDiskHazards.Find(configuration.Resources, configuration.Nodes.Count)
            .Concat(await HostHazards.FindAsync([.. HostHazards.ListCandidates(configuration.Resources)], ocfRoot))
            .ToLookup(static hazard => hazard.Resource);
        if (hazards.Count == 0) return result;
        var errors = new ConfigurationErrorList(file);
        var items = (Find(YamlReader.Read(configuration.FileContent, errors), "resources") as YamlList)?.Items ?? [];
        foreach (var (index, item) in items.Index())
        {
            foreach (var hazard in hazards[(Find(item, "name") as YamlScalar)?.Text ?? ""])
                errors.AddWarning(WarningKind.ResourceUnsafe, item, $"resources[{index}]", $"{hazard.Text}. {hazard.Remedy}");
        }

        return result with { Warnings = [.. result.Warnings, .. errors.Warnings] };
    }
}
