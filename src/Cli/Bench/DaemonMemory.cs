using System.Globalization;

namespace Membership.Cli.Bench;

/// <summary>Monitors the growth of a daemon's resident memory.</summary>
internal static class DaemonMemory
{
    private static readonly TimeSpan Pace = TimeSpan.FromMilliseconds(200);

    /// <summary>Samples resident memory until cancelled. Returns the peak increase over the first sample in bytes, or null if it cannot be read.</summary>
    public static async Task<long?> GrowthAsync(int? processId, CancellationToken cancellationToken)
    {
        if (Resident(processId) is not { } first) return null;
        long growth = 0;
        using var pace = new PeriodicTimer(Pace, TimeProvider.System);
        try
        {
            while (await pace.WaitForNextTickAsync(cancellationToken))
                growth = Math.Max(growth, (Resident(processId) ?? first) - first);
        }
        catch (OperationCanceledException)
        {
            // The measurement period has ended.
        }
        return growth;
    }

    // proc(5): the second number of /proc/PID/statm is the resident set, in pages.
    private static long? Resident(int? processId) =>
        DaemonCost.ReadProcess(processId, "statm") is { } sizes ? long.Parse(sizes.Split(' ')[1], CultureInfo.InvariantCulture) * Environment.SystemPageSize : null;
}
