using Membership.Settings.Agents;

namespace Membership.Keeper.Ocf;

/// <summary>Validates the settings of an <c>ocf</c> resource by the rules for agents, and completes them from the metadata.</summary>
internal static class OcfSettingsRules
{
    private static readonly SettingsReader Reader = new("ocf");

    /// <summary>Parses and validates the settings from JSON.</summary>
    /// <exception cref="ResourceException">The settings are invalid. The message describes the first error.</exception>
    public static OcfSettings Parse(string text)
    {
        var settings = Reader.Read<OcfSettings>(text);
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
    public static OcfAgentName GetAgentName(this OcfSettings settings) =>
        OcfAgentName.TryParse(settings.Agent, out var name)
            ? name
            : throw new ResourceException("invalid ocf settings: agent must be PROVIDER:NAME");

    /// <exception cref="ResourceException">A shell could act on the value. The message does not quote it.</exception>
    public static void RequireSafeForShell(this OcfSettings settings, string parameter, string value)
    {
        if (OcfParameters.FindShellCharacter(value) is not null && settings.ShellParameters?.Contains(parameter) != true)
            throw new ResourceException(
                $"the value of parameter {parameter} contains a character that a shell acts on, and agents may pass it to one. "
                + $"Change the value, or allow it with shell_parameters: [{parameter}]");
    }

    /// <summary>
    /// Returns the time for <c>promote</c>, <c>demote</c> or <c>notify</c>: the agent's advice, or the configured start timeout.
    /// </summary>
    public static TimeSpan ResolveRoleTimeout(this OcfSettings settings, AgentMetadata? metadata, string action) =>
        settings.StartTimeoutMs is null && metadata?.Actions.FirstOrDefault(each => each.Name == action)?.Timeout is { } advice
            && advice > TimeSpan.Zero
            ? advice
            : settings.ResolveTimes(metadata).StartTimeout;

    /// <summary>Returns the configured times, and the agent's advice for the others.</summary>
    public static OcfTimes ResolveTimes(this OcfSettings settings, AgentMetadata? metadata)
    {
        var advised = OcfTimes.FromMetadata(metadata, settings.CheckLevel ?? 0);
        return new OcfTimes(
            Choose(settings.CheckIntervalMs, advised.CheckInterval), Choose(settings.CheckTimeoutMs, advised.CheckTimeout),
            Choose(settings.StartTimeoutMs, advised.StartTimeout), Choose(settings.StopTimeoutMs, advised.StopTimeout),
            Choose(settings.StartTimeoutMs, advised.ValidateTimeout));

        static TimeSpan Choose(int? configuredMs, TimeSpan advice) => configuredMs is { } ms ? TimeSpan.FromMilliseconds(ms) : advice;
    }
}
