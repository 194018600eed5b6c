using System.Text.Json.Serialization;

namespace Membership.ResourceTypes;

/// <summary>The settings that a health check needs from a resource of any type. The type's own class validates the others.</summary>
/// <param name="Health">The health check, or null for none.</param>
/// <param name="Directory">The working directory of the resource's programs.</param>
/// <param name="Environment">Environment variables in addition to those inherited from the keeper.</param>
/// <param name="User">The user that the resource's programs run as, or null for the keeper's.</param>
/// <param name="Group">The group that they run as, or null for the user's primary group.</param>
/// <param name="StartTimeoutMs">The time in milliseconds within which the health check must pass, or the start has failed.</param>
/// <param name="CheckTimeoutMs">The timeout in milliseconds of the type's own check, or null for its default.</param>
[JsonUnmappedMemberHandling(JsonUnmappedMemberHandling.Skip)]
public sealed record ResourceCommonSettings(
    HealthSettings? Health = null,
    string Directory = "/",
    IReadOnlyDictionary<string, string>? Environment = null,
    string? User = null,
    string? Group = null,
    int StartTimeoutMs = ResourceDefaults.StartTimeoutMs,
    int? CheckTimeoutMs = null)
{
    private static readonly SettingsReader Reader = new("resource");

    /// <summary>Parses and validates the settings from the JSON of any resource type.</summary>
    /// <exception cref="ResourceException">The settings are invalid. The message describes the first error.</exception>
    public static ResourceCommonSettings Parse(string text)
    {
        var settings = Reader.Read<ResourceCommonSettings>(text);
        Reader.Require(settings.StartTimeoutMs > 0, "start_timeout_ms must be at least 1");
        Reader.RequireValidForExec(null, [settings.User ?? "", settings.Group ?? ""]);
        settings.Health?.Validate();
        return settings;
    }
}
