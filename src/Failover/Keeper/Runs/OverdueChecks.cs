namespace Membership.Keeper.Runs;

/// <summary>Decides when a check has lasted so far beyond its timeout that the resource is no longer monitored.</summary>
internal static class OverdueChecks
{
    /// <summary>One check may consist of this many commands or queries, each with the whole timeout.</summary>
    private const int StepsMax = 4;

    /// <summary>Stands for a timeout that the settings leave to the type or to an OCF agent.</summary>
    private const int UnknownTimeoutMs = 30_000;

    private static readonly TimeSpan Margin = TimeSpan.FromSeconds(30);

    /// <summary>Returns the text of the warning, or null if the check is not overdue.</summary>
    /// <param name="elapsed">How long the check has lasted.</param>
    /// <param name="settings">The JSON of the resource's settings.</param>
    public static string? Describe(TimeSpan elapsed, string settings)
    {
        if (elapsed <= Margin) return null;
        var common = SettingsJson.TryRead<ResourceCommonSettings>(settings);
        var timeoutMs = Math.Max(StepsMax * (long)(common?.CheckTimeoutMs ?? UnknownTimeoutMs), common?.Health?.TimeoutMs ?? 0);
        return elapsed > Margin + TimeSpan.FromMilliseconds(timeoutMs)
            ? $"a check has not finished after {(long)elapsed.TotalSeconds} s, so a failure would not be noticed"
            : null;
    }
}
