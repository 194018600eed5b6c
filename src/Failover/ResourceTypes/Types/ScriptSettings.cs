using System.Text.Json.Serialization;

namespace Membership.ResourceTypes;

/// <summary>The settings of a <c>script</c> resource.</summary>
/// <param name="Script">The script's absolute path, or a name to search for in the directories of init scripts.</param>
/// <param name="Arguments">The arguments to pass before the action.</param>
/// <param name="Environment">Environment variables in addition to those inherited from the keeper.</param>
/// <param name="StatusIsText">
/// If true, the status is read from the script's output, as in heartbeat. If false, it is the exit code, as for an init script.
/// </param>
/// <param name="ConfiguredMonitor">If false, the status action runs only around the start and the stop, as in heartbeat.</param>
/// <param name="ConfirmsStop">
/// Applies when <see cref="IsMonitored"/> is false. If true, the resource is exclusive, so an unconfirmed stop counts as failed.
/// </param>
/// <param name="Health">See <see cref="ResourceCommonSettings"/>, also for the user and the group.</param>
public sealed record ScriptSettings(
    string Script,
    IReadOnlyList<string>? Arguments = null,
    IReadOnlyDictionary<string, string>? Environment = null,
    bool StatusIsText = false,
    [property: JsonPropertyName("monitor")] bool? ConfiguredMonitor = null,
    bool ConfirmsStop = false,
    int CheckIntervalMs = ResourceDefaults.CheckIntervalMs,
    int CheckTimeoutMs = ResourceDefaults.CheckIntervalMs,
    [property: JsonPropertyName("start_timeout_ms")] int? ConfiguredStartTimeoutMs = null,
    string? User = null,
    string? Group = null,
    HealthSettings? Health = null) : IServiceTimeouts
{
    private static readonly SettingsReader Reader = new("service");

    [JsonIgnore]
    public bool IsMonitored => ConfiguredMonitor ?? true;

    [JsonIgnore]
    public int StartTimeoutMs => ConfiguredStartTimeoutMs ?? ResourceDefaults.StartTimeoutMs;

    /// <summary>Parses and validates the settings from JSON.</summary>
    /// <exception cref="ResourceException">The settings are invalid. The message describes the first error.</exception>
    public static ScriptSettings Parse(string text)
    {
        var settings = Reader.Read<ScriptSettings>(text);
        Reader.RequirePositive(settings);
        Reader.Require(
            settings.Script is ['/', ..] || (settings.Script.Length > 0 && !settings.Script.Contains('/')),
            "script must be an absolute path or a name without a slash");
        Reader.RequireValidForExec(settings.Environment, (settings.Arguments ?? []).Append(settings.Script));
        return settings;
    }
}
