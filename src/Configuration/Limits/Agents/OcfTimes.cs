namespace Membership.Settings.Agents;

/// <summary>The monitor interval and the timeouts of an OCF resource.</summary>
public sealed record OcfTimes(
    TimeSpan CheckInterval, TimeSpan CheckTimeout, TimeSpan StartTimeout, TimeSpan StopTimeout, TimeSpan ValidateTimeout)
{
    /// <summary>How long an agent may take to print its metadata.</summary>
    public static readonly TimeSpan MetadataTimeout = TimeSpan.FromSeconds(10);

    private static readonly TimeSpan DefaultInterval = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan DefaultTimeout = TimeSpan.FromSeconds(20);
    private static readonly TimeSpan AdviceMin = TimeSpan.FromSeconds(1);

    /// <summary>Returns the times that an agent advises, with defaults for those that it omits.</summary>
    /// <param name="metadata">The agent's metadata, or null if it is unavailable.</param>
    /// <param name="checkLevel">Selects among several monitor actions.</param>
    public static OcfTimes FromMetadata(AgentMetadata? metadata, int checkLevel = 0)
    {
        var actions = metadata?.Actions ?? [];
        var monitor = actions.Where(static action => action.Name == "monitor")
            .OrderBy(action => action.Depth != checkLevel)
            .ThenBy(static action => action.Role is "Promoted" or "Master")
            .ThenBy(static action => action.Role.Length > 0)
            .FirstOrDefault();
        var start = GetTimeout("start");
        // Validation often runs the service's own configuration check, for which many agents advise only 5 s.
        var validate = GetTimeout("validate-all");
        return new OcfTimes(
            Choose(monitor?.Interval, DefaultInterval), Choose(monitor?.Timeout, DefaultTimeout), start, GetTimeout("stop"),
            validate > start ? validate : start);

        TimeSpan GetTimeout(string name) => Choose(actions.FirstOrDefault(action => action.Name == name)?.Timeout, DefaultTimeout);
    }

    private static TimeSpan Choose(TimeSpan? advised, TimeSpan fallback) => advised < AdviceMin ? AdviceMin : advised ?? fallback;
}
