using Membership.Keeper.HealthChecks;

namespace Membership.Keeper.Resources;

/// <summary>The health check interval and the timeouts of a service, in milliseconds.</summary>
/// <remarks>
/// The properties are settable because the generated JSON reader would overwrite the defaults of absent init-only properties with zero.
/// </remarks>
internal abstract record ServiceTimeouts
{
    /// <summary>The interval between status queries, in milliseconds.</summary>
    public int CheckIntervalMs { get; set; } = 10_000;

    /// <summary>The time in milliseconds after which a status query counts as failed.</summary>
    public int CheckTimeoutMs { get; set; } = 10_000;

    /// <summary>The time in milliseconds within which the service must be running, or the start has failed.</summary>
    public int StartTimeoutMs { get; set; } = 60_000;

    /// <summary>Checks that the interval and the timeouts are positive.</summary>
    /// <exception cref="ResourceException">A value is invalid.</exception>
    public void Validate() =>
        Reader.Require(
            CheckIntervalMs > 0 && CheckTimeoutMs > 0 && StartTimeoutMs > 0,
            "check_interval_ms, check_timeout_ms and start_timeout_ms must be at least 1");

    protected static SettingsReader Reader { get; } = new("service");
}

/// <summary>The settings of a <c>systemd</c> resource.</summary>
/// <param name="Unit">The unit name with its suffix, such as nginx.service.</param>
/// <param name="Health">See <see cref="ResourceCommonSettings"/>.</param>
internal sealed record SystemdSettings(string Unit, HealthSettings? Health = null) : ServiceTimeouts
{
    /// <summary>Parses and validates the settings from JSON.</summary>
    /// <exception cref="ResourceException">The settings are invalid. The message describes the first error.</exception>
    public static SystemdSettings Parse(string text)
    {
        var settings = Reader.Read(text, SettingsJsonContext.Default.SystemdSettings);
        settings.Validate();
        Reader.Require(
            settings.Unit.Length > 0 && settings.Unit[0] != '-' && !settings.Unit.Contains('\0'), "unit must be a valid systemd unit name");
        return settings;
    }
}

/// <summary>The settings of a <c>script</c> resource.</summary>
/// <param name="Script">The script's absolute path, or a name to search for in <see cref="ScriptService.SearchPaths"/>.</param>
/// <param name="Arguments">The arguments to pass before the action.</param>
/// <param name="Environment">Environment variables in addition to those inherited from the keeper.</param>
/// <param name="StatusIsText">
/// If true, the status is read from the script's output, as in heartbeat. If false, it is the exit code, as for an init script.
/// </param>
/// <param name="Monitor">If false, the status action runs only around the start and the stop, as in heartbeat.</param>
/// <param name="ConfirmsStop">
/// Applies when <paramref name="Monitor"/> is false. If true, the resource is exclusive, so an unconfirmed stop counts as failed.
/// </param>
/// <param name="Health">See <see cref="ResourceCommonSettings"/>, also for the user and the group.</param>
internal sealed record ScriptSettings(
    string Script,
    IReadOnlyList<string>? Arguments = null,
    IReadOnlyDictionary<string, string>? Environment = null,
    bool StatusIsText = false,
    bool Monitor = true,
    bool ConfirmsStop = false,
    HealthSettings? Health = null,
    string? User = null,
    string? Group = null) : ServiceTimeouts
{
    /// <summary>Parses and validates the settings from JSON.</summary>
    /// <exception cref="ResourceException">The settings are invalid. The message describes the first error.</exception>
    public static ScriptSettings Parse(string text)
    {
        var settings = Reader.Read(text, SettingsJsonContext.Default.ScriptSettings);
        settings.Validate();
        Reader.Require(
            settings.Script is ['/', ..] || (settings.Script.Length > 0 && !settings.Script.Contains('/')),
            "script must be an absolute path or a name without a slash");
        Reader.RequireValidForExec(settings.Environment, (settings.Arguments ?? []).Append(settings.Script));
        return settings;
    }
}
