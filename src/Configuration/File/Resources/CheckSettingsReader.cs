using Membership.ResourceTypes;

namespace Membership.Configuration;

/// <summary>The values of the keys in <see cref="SharedKeys.Checks"/>. Times are in milliseconds.</summary>
/// <param name="StartTimeoutMs">Null unless the file sets it.</param>
internal sealed record CheckSettings(int IntervalMs, int TimeoutMs, int? StartTimeoutMs, HealthSettings? Health);

/// <summary>Parses the keys with which a resource is checked: <c>health</c>, <c>check_command</c> and their times.</summary>
internal static class CheckSettingsReader
{
    private const string CommandExample = "[/usr/bin/curl, -f, \"http://127.0.0.1/\"]";

    /// <summary>Parses them for a type that has its own status query, such as <c>systemd</c>.</summary>
    /// <param name="defaultTimeout">The default of <c>check_timeout</c>, if it is not the interval.</param>
    public static CheckSettings ReadForService(YamlMapBinder map, TimeSpan? defaultTimeout = null)
    {
        var (interval, timeout) = ReadTimes(map, defaultTimeout);
        var startTimeout = map.ReadMillisecondsIfSet("start_timeout");
        return new CheckSettings(interval, timeout, startTimeout, ReadHealthOrCommand(map, startTimeout, interval, timeout));
    }

    /// <summary>Parses <c>check</c> and <c>check_timeout</c>.</summary>
    public static (int IntervalMs, int TimeoutMs) ReadTimes(YamlMapBinder map, TimeSpan? defaultTimeout = null)
    {
        var interval = map.ReadDuration("check");
        return ((int)interval.TotalMilliseconds, map.ReadMilliseconds("check_timeout", defaultTimeout ?? interval));
    }

    /// <summary>Parses <c>start_timeout</c> for a type without a status query, where only a health check can delay a start.</summary>
    public static int? ReadStartTimeoutOfHealthCheck(YamlMapBinder map)
    {
        if (map.Find("health") is not null || HasCommand(map)) return map.ReadMillisecondsIfSet("start_timeout");
        if (map.Find("start_timeout") is not null)
            map.AddError(
                "start_timeout",
                "requires health; without a health check, the resource counts as started as soon as it runs. "
                + "Add health, or delete this line.");
        return null;
    }

    /// <summary>Reports a time of <c>check_command</c> that is set without the command, in a type without a status query.</summary>
    public static void RequireCommandFor(YamlMapBinder map, string key)
    {
        if (map.Find(key) is null || HasCommand(map)) return;
        map.AddError(key, key == "check"
            ? "requires check_command. The interval of health is set by its key every. Delete this line."
            : "requires check_command, the command that it limits. Add check_command, or delete this line.");
    }

    /// <summary>Returns the check under <c>health</c>, or the one that <c>check_command</c> stands for, or null.</summary>
    public static HealthSettings? ReadHealthOrCommand(YamlMapBinder map, int? startTimeoutMs, int intervalMs, int timeoutMs) =>
        map.Find("health") is null && ReadCommand(map) is { } command
            ? new HealthSettings(
                Command: command, ConfiguredEveryMs: intervalMs, ConfiguredTimeoutMs: timeoutMs, ConfiguredFall: 1, ConfiguredRise: 1)
            : ReadHealth(map, startTimeoutMs);

    /// <summary>Returns the check under <c>health</c>, or null.</summary>
    public static HealthSettings? ReadHealth(YamlMapBinder map, int? startTimeoutMs)
    {
        if (map.Find("health") is null) return null;
        if (!HasCommand(map))
            return HealthSettingsReader.Read(map, TimeSpan.FromMilliseconds(startTimeoutMs ?? ResourceDefaults.StartTimeoutMs));
        map.AddError("check_command", "conflicts with health: a resource has one health check. Delete one.");
        return null;
    }

    public static List<string>? ReadCommand(YamlMapBinder map) => SharedResourceKeys.ReadCommand(map, "check_command", CommandExample);

    private static bool HasCommand(YamlMapBinder map) => map.Find("check_command") is not null && map.Declares("check_command");
}
