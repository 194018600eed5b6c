using System.Text.Json.Serialization;
using Membership.Keeper.HealthChecks;
using Membership.Keeper.Resources;
using Membership.Settings.Agents;

namespace Membership.Keeper.Ocf;

/// <summary>The settings of an <c>ocf</c> resource. A time that is null defaults to the agent's metadata.</summary>
/// <param name="Agent">The agent, as <c>PROVIDER:TYPE</c>.</param>
/// <param name="SecretFiles">The files that contain the values of further parameters, by parameter name.</param>
/// <param name="ShellParameters">The parameters whose values may contain characters that a shell acts on.</param>
/// <param name="Environment">Environment variables in addition to those inherited from the keeper.</param>
/// <param name="CheckLevel">The <c>OCF_CHECK_LEVEL</c> of the recurring monitor action.</param>
/// <param name="Validate">Whether <c>validate-all</c> runs before each start.</param>
/// <param name="Copy">Present if the resource is one copy of a clone.</param>
/// <param name="Health">See <see cref="ResourceCommonSettings"/>.</param>
/// <param name="Roles">Whether one of the copies is promoted.</param>
internal sealed record OcfSettings(
    string Agent,
    IReadOnlyDictionary<string, string>? Parameters = null,
    IReadOnlyDictionary<string, string>? SecretFiles = null,
    IReadOnlyList<string>? ShellParameters = null,
    IReadOnlyDictionary<string, string>? Environment = null,
    int? CheckIntervalMs = null,
    int? CheckTimeoutMs = null,
    int? StartTimeoutMs = null,
    int? StopTimeoutMs = null,
    int? CheckLevel = null,
    bool Validate = true,
    OcfCopy? Copy = null,
    HealthSettings? Health = null,
    bool Roles = false)
{
    private static readonly SettingsReader Reader = new("ocf");

    /// <summary>Parses and validates the settings from JSON.</summary>
    /// <exception cref="ResourceException">The settings are invalid. The message describes the first error.</exception>
    public static OcfSettings Parse(string text)
    {
        var settings = Reader.Read(text, OcfJsonContext.Default.OcfSettings);
        var parameters = settings.Parameters ?? new Dictionary<string, string>();
        var files = settings.SecretFiles ?? new Dictionary<string, string>();
        _ = settings.GetAgentName();
        Reader.RequireValidForExec(settings.Environment, parameters.Values.Concat(files.Values));
        Reader.Require(parameters.Keys.Concat(files.Keys).All(OcfParameters.IsValidName), "a parameter has an invalid name");
        Reader.Require(files.Values.All(static path => path is ['/', ..]), "secret_files must be absolute paths");
        Reader.Require(
            !(settings.CheckIntervalMs < 1 || settings.CheckTimeoutMs < 1 || settings.StartTimeoutMs < 1 || settings.StopTimeoutMs < 1),
            "check_interval_ms, check_timeout_ms, start_timeout_ms and stop_timeout_ms must be at least 1");
        foreach (var (name, value) in parameters) settings.RequireSafeForShell(name, value);
        return settings;
    }

    /// <exception cref="ResourceException">The name is invalid.</exception>
    public OcfAgentName GetAgentName() =>
        OcfAgentName.TryParse(Agent, out var name)
            ? name
            : throw new ResourceException("invalid ocf settings: agent must be PROVIDER:NAME");

    /// <exception cref="ResourceException">A shell could act on the value. The message does not quote it.</exception>
    public void RequireSafeForShell(string parameter, string value)
    {
        if (OcfParameters.FindShellCharacter(value) is not null && ShellParameters?.Contains(parameter) != true)
            throw new ResourceException(
                $"the value of parameter {parameter} contains a character that a shell acts on, and agents may pass it to one. "
                + $"Change the value, or allow it with shell_parameters: [{parameter}]");
    }

    /// <summary>
    /// Returns the time for <c>promote</c>, <c>demote</c> or <c>notify</c>: the agent's advice, or the configured start timeout.
    /// </summary>
    public TimeSpan ResolveRoleTimeout(AgentMetadata? metadata, string action) =>
        StartTimeoutMs is null && metadata?.Actions.FirstOrDefault(each => each.Name == action)?.Timeout is { } advice
            && advice > TimeSpan.Zero
            ? advice
            : ResolveTimes(metadata).StartTimeout;

    /// <summary>Returns the configured times, and the agent's advice for the others.</summary>
    public OcfTimes ResolveTimes(AgentMetadata? metadata)
    {
        var advised = OcfTimes.FromMetadata(metadata, CheckLevel ?? 0);
        return new OcfTimes(
            Choose(CheckIntervalMs, advised.CheckInterval), Choose(CheckTimeoutMs, advised.CheckTimeout),
            Choose(StartTimeoutMs, advised.StartTimeout), Choose(StopTimeoutMs, advised.StopTimeout),
            Choose(StartTimeoutMs, advised.ValidateTimeout));

        static TimeSpan Choose(int? configuredMs, TimeSpan advice) => configuredMs is { } ms ? TimeSpan.FromMilliseconds(ms) : advice;
    }
}

/// <summary>The position of one copy among the copies of a clone.</summary>
internal sealed record OcfCopy(int Index, int Count);

[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.SnakeCaseLower,
    UnmappedMemberHandling = JsonUnmappedMemberHandling.Disallow,
    RespectNullableAnnotations = true,
    RespectRequiredConstructorParameters = true)]
[JsonSerializable(typeof(OcfSettings))]
internal sealed partial class OcfJsonContext : JsonSerializerContext;
