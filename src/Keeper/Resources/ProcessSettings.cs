using System.Text.Json.Serialization;
using Membership.Keeper.HealthChecks;

namespace Membership.Keeper.Resources;

/// <summary>The settings of a <c>process</c> resource.</summary>
/// <param name="Command">The absolute path of the program, followed by its arguments. No shell interprets them.</param>
/// <param name="Directory">The working directory of the program and its health check.</param>
/// <param name="Environment">Environment variables in addition to those inherited from the keeper.</param>
/// <param name="Check">The health check command, which exits with code 0 while the resource is healthy. Null for none.</param>
/// <param name="CheckIntervalMs">The interval between health checks in milliseconds.</param>
/// <param name="CheckTimeoutMs">The time in milliseconds after which a health check counts as failed.</param>
/// <param name="StartTimeoutMs">The time in milliseconds within which a health check must succeed, or the start has failed.</param>
/// <param name="Health">See <see cref="ResourceCommonSettings"/>, also for the user and the group.</param>
internal sealed record ProcessSettings(
    IReadOnlyList<string> Command,
    string Directory = "/",
    IReadOnlyDictionary<string, string>? Environment = null,
    IReadOnlyList<string>? Check = null,
    int CheckIntervalMs = 10_000,
    int CheckTimeoutMs = 10_000,
    int StartTimeoutMs = 60_000,
    HealthSettings? Health = null,
    string? User = null,
    string? Group = null)
{
    private static readonly SettingsReader Reader = new("process");

    /// <summary>Parses and validates the settings from JSON.</summary>
    /// <exception cref="ResourceException">The settings are invalid. The message describes the first error.</exception>
    public static ProcessSettings Parse(string text)
    {
        var settings = Reader.Read(text, SettingsJsonContext.Default.ProcessSettings);
        Reader.Require(settings.Command is [['/', ..], ..], "command must begin with the absolute path of a program");
        Reader.Require(settings.Check is null or [['/', ..], ..], "check must begin with the absolute path of a program");
        Reader.Require(settings.Directory is ['/', ..], "directory must be an absolute path");
        Reader.Require(
            settings.CheckIntervalMs > 0 && settings.CheckTimeoutMs > 0 && settings.StartTimeoutMs > 0,
            "check_interval_ms, check_timeout_ms and start_timeout_ms must be at least 1");
        Reader.RequireValidForExec(settings.Environment, settings.Command.Concat(settings.Check ?? []).Append(settings.Directory));
        return settings;
    }
}

[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.SnakeCaseLower,
    UnmappedMemberHandling = JsonUnmappedMemberHandling.Disallow,
    RespectNullableAnnotations = true,
    RespectRequiredConstructorParameters = true)]
[JsonSerializable(typeof(ProcessSettings))]
[JsonSerializable(typeof(IpSettings))]
[JsonSerializable(typeof(Routes.RouteSettings))]
[JsonSerializable(typeof(SystemdSettings))]
[JsonSerializable(typeof(ScriptSettings))]
[JsonSerializable(typeof(HookSettings))]
[JsonSerializable(typeof(ResourceCommonSettings))]
[JsonSerializable(typeof(Mounts.MountSettings))]
[JsonSerializable(typeof(Mounts.MountClaim))]
[JsonSerializable(typeof(Postgres.PostgresSettings))]
[JsonSerializable(typeof(Postgres.CopyMarker))]
[JsonSerializable(typeof(Drbd.DrbdSettings))]
internal sealed partial class SettingsJsonContext : JsonSerializerContext;
