using Membership.Settings.Agents;

namespace Membership.Keeper.Ocf;

/// <summary>Derives from an agent's metadata which of its resources are the same service.</summary>
internal static class OcfClaims
{
    /// <summary>The placeholders that agents use for the resource name in the default value of a parameter.</summary>
    private static readonly string[] NamePlaceholders = ["OCF_RESOURCE_INSTANCE", "RESOURCE_ID", "undef"];

    /// <summary>Returns the claim on the unique parameters together with the required ones, or nothing if they identify nothing.</summary>
    /// <remarks>Agents mark parameters as unique too freely for one of them to prove a conflict: two exports may share an fsid.</remarks>
    public static IReadOnlyList<ResourceClaim> List(OcfSettings settings, AgentMetadata metadata)
    {
        var unique = metadata.Parameters.Where(static parameter => parameter.IsUnique).ToLookup(parameter => FindValue(parameter) is null);
        if (!unique[false].Any() || unique[true].Any(HasDefaultPerResource)) return [];
        var identity = metadata.Parameters.Where(static parameter => parameter.IsUnique || parameter.IsRequired)
            .Select(parameter => $"{parameter.Name}={FindValue(parameter) ?? parameter.Default}").Order(StringComparer.Ordinal);
        return [ResourceClaim.Of(ClaimKind.AgentParameters, identity.Prepend(settings.Agent))];

        string? FindValue(AgentParameter parameter) =>
            settings.Parameters?.GetValueOrDefault(parameter.Name) ?? settings.SecretFiles?.GetValueOrDefault(parameter.Name);
    }

    private static bool HasDefaultPerResource(AgentParameter parameter) =>
        NamePlaceholders.Any(placeholder => parameter.Default.Contains(placeholder, StringComparison.Ordinal));
}
