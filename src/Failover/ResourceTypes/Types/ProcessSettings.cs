using System.Text.Json.Serialization;

namespace Membership.ResourceTypes;

/// <summary>The settings of a <c>process</c> resource.</summary>
/// <param name="Command">The absolute path of the program, followed by its arguments. No shell interprets them.</param>
/// <param name="ConfiguredDirectory">The working directory of the program and its health check.</param>
/// <param name="Environment">Environment variables in addition to those inherited from the keeper.</param>
/// <param name="Check">The health check command, which exits with code 0 while the resource is healthy. Null for none.</param>
/// <param name="ConfiguredCheckIntervalMs">The interval between health checks in milliseconds.</param>
/// <param name="ConfiguredCheckTimeoutMs">The time in milliseconds after which a health check counts as failed.</param>
/// <param name="ConfiguredStartTimeoutMs">The time in milliseconds within which a health check must pass for the start to succeed.</param>
/// <param name="Health">See <see cref="ResourceCommonSettings"/>, also for the user and the group.</param>
public sealed record ProcessSettings(
    IReadOnlyList<string> Command,
    [property: JsonPropertyName("directory")] string? ConfiguredDirectory = null,
    IReadOnlyDictionary<string, string>? Environment = null,
    IReadOnlyList<string>? Check = null,
    [property: JsonPropertyName("check_interval_ms")] int? ConfiguredCheckIntervalMs = null,
    [property: JsonPropertyName("check_timeout_ms")] int? ConfiguredCheckTimeoutMs = null,
    string? User = null,
    string? Group = null,
    [property: JsonPropertyName("start_timeout_ms")] int? ConfiguredStartTimeoutMs = null,
    HealthSettings? Health = null) : IServiceTimeouts
{
    private static readonly SettingsReader Reader = new("process");

    [JsonIgnore]
    public string Directory => ConfiguredDirectory ?? "/";

    [JsonIgnore]
    public int CheckIntervalMs => ConfiguredCheckIntervalMs ?? ResourceDefaults.CheckIntervalMs;

    [JsonIgnore]
    public int CheckTimeoutMs => ConfiguredCheckTimeoutMs ?? ResourceDefaults.CheckIntervalMs;

    [JsonIgnore]
    public int StartTimeoutMs => ConfiguredStartTimeoutMs ?? ResourceDefaults.StartTimeoutMs;

    /// <summary>Parses and validates the settings from JSON.</summary>
    /// <exception cref="ResourceException">The settings are invalid. The message describes the first error.</exception>
    public static ProcessSettings Parse(string text)
    {
        var settings = Reader.Read<ProcessSettings>(text);
        Reader.Require(settings.Command is [['/', ..], ..], "command must begin with the absolute path of a program");
        Reader.Require(settings.Check is null or [['/', ..], ..], "check must begin with the absolute path of a program");
        Reader.Require(settings.Directory is ['/', ..], "directory must be an absolute path");
        Reader.RequirePositive(settings);
        Reader.RequireValidForExec(settings.Environment, settings.Command.Concat(settings.Check ?? []).Append(settings.Directory));
        return settings;
    }
}
