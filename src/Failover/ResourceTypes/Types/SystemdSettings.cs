using System.Text.Json.Serialization;

namespace Membership.ResourceTypes;

/// <summary>The settings of a <c>systemd</c> resource.</summary>
/// <param name="Unit">The unit name with its suffix, such as nginx.service.</param>
/// <param name="Health">See <see cref="ResourceCommonSettings"/>.</param>
public sealed record SystemdSettings(
    string Unit,
    int CheckIntervalMs = ResourceDefaults.CheckIntervalMs,
    int CheckTimeoutMs = ResourceDefaults.CheckIntervalMs,
    [property: JsonPropertyName("start_timeout_ms")] int? ConfiguredStartTimeoutMs = null,
    HealthSettings? Health = null) : IServiceTimeouts
{
    private static readonly SettingsReader Reader = new("service");

    [JsonIgnore]
    public int StartTimeoutMs => ConfiguredStartTimeoutMs ?? ResourceDefaults.StartTimeoutMs;

    /// <summary>Parses and validates the settings from JSON.</summary>
    /// <exception cref="ResourceException">The settings are invalid. The message describes the first error.</exception>
    public static SystemdSettings Parse(string text)
    {
        var settings = Reader.Read<SystemdSettings>(text);
        Reader.RequirePositive(settings);
        Reader.Require(
            settings.Unit.Length > 0 && settings.Unit[0] != '-' && !settings.Unit.Contains('\0'), "unit must be a valid systemd unit name");
        return settings;
    }
}
