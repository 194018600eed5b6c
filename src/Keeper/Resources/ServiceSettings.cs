namespace Membership.Keeper.Resources;

/// <summary>When a service is asked how it is, and how long it may take; in milliseconds.</summary>
/// <remarks>Settable: the generated reader would write zeros into what can only be initialized and is not in the text.</remarks>
internal abstract record ServiceTimes
{
    /// <summary>Time between two questions.</summary>
    public int CheckIntervalMs { get; set; } = 10_000;

    /// <summary>Who has not answered by then has failed.</summary>
    public int CheckTimeoutMs { get; set; } = 10_000;

    /// <summary>Who does not run by then has failed to start.</summary>
    public int StartTimeoutMs { get; set; } = 60_000;

    /// <summary>Names the first mistake.</summary>
    /// <exception cref="ResourceException">There is one.</exception>
    public void Check() => Text.Expect(CheckIntervalMs > 0 && CheckTimeoutMs > 0 && StartTimeoutMs > 0, "check_interval_ms, check_timeout_ms and start_timeout_ms are 1 or more");

    protected static SettingsText Text { get; } = new("service");
}

/// <summary>Settings of the type <c>systemd</c>.</summary>
/// <param name="Unit">With its ending, as nginx.service.</param>
internal sealed record SystemdSettings(string Unit) : ServiceTimes
{
    /// <summary>Reads and checks them.</summary>
    /// <exception cref="ResourceException">Names the first mistake.</exception>
    public static SystemdSettings Parse(string text)
    {
        var settings = Text.Read(text, SettingsJsonContext.Default.SystemdSettings);
        settings.Check();
        Text.Expect(settings.Unit.Length > 0 && settings.Unit[0] != '-' && !settings.Unit.Contains('\0'), "unit is the name of a unit");
        return settings;
    }
}

/// <summary>Settings of the type <c>script</c>.</summary>
/// <param name="Script">Its absolute path, or a name that is looked for in <see cref="ScriptService.Places"/>.</param>
/// <param name="Arguments">Before the action.</param>
/// <param name="Environment">Variables beside those it gets from the keeper.</param>
/// <param name="StatusIsText">Its status is what it prints, as heartbeat understands it; false: its exit code, as of an init script.</param>
/// <param name="Monitor">False: its status is called only around its start and stop, as heartbeat does.</param>
/// <param name="ConfirmsStop">Without <paramref name="Monitor"/>: it is exclusive, so a doubtful stop counts as failed.</param>
internal sealed record ScriptSettings(
    string Script,
    IReadOnlyList<string>? Arguments = null,
    IReadOnlyDictionary<string, string>? Environment = null,
    bool StatusIsText = false,
    bool Monitor = true,
    bool ConfirmsStop = false) : ServiceTimes
{
    /// <summary>Reads and checks them.</summary>
    /// <exception cref="ResourceException">Names the first mistake.</exception>
    public static ScriptSettings Parse(string text)
    {
        var settings = Text.Read(text, SettingsJsonContext.Default.ScriptSettings);
        settings.Check();
        Text.Expect(settings.Script is ['/', ..] || (settings.Script.Length > 0 && !settings.Script.Contains('/')), "script is an absolute path, or a name without a slash");
        Text.ExpectPassable(settings.Environment, (settings.Arguments ?? []).Append(settings.Script));
        return settings;
    }
}
