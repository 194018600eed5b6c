using System.Text.Json.Nodes;

namespace Membership.ResourceTypes;

/// <summary>Compares and exchanges the <c>health</c> key in the settings of a resource.</summary>
/// <remarks>All members must agree on <see cref="NeedsTrial"/>, so changing it needs a new protocol version.</remarks>
public static class HealthCheckChange
{
    private const string Key = "health";

    /// <summary>Returns true if a service that passes the earlier check could fail the later one. The schedule does not count.</summary>
    public static bool NeedsTrial(string earlier, string later) =>
        Read(later) is { } next
        && (Read(earlier) is not { } known || next.TimeoutMs < known.TimeoutMs || Identify(next) != Identify(known));

    /// <summary>Returns the settings with the check of others, or with none if those have none.</summary>
    public static string WithCheckOf(ResourceDescriptor type, string settings, string source)
    {
        if ((JsonNode.Parse(settings), JsonNode.Parse(source)) is not (JsonObject merged, JsonObject other)) return settings;
        merged[Key] = other[Key]?.DeepClone();
        return type.TakeChecks(settings, merged.ToJsonString());
    }

    /// <summary>Returns the check in the settings, or null.</summary>
    public static HealthSettings? Read(string settings) => SettingsJson.TryRead<ResourceCommonSettings>(settings)?.Health;

    private static string Identify(HealthSettings check) => SettingsJson.Write(check with
    {
        ConfiguredEveryMs = null,
        ConfiguredTimeoutMs = null,
        ConfiguredFall = null,
        ConfiguredRise = null,
        KillAfterMs = null,
    });
}
