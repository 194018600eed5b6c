using System.Globalization;

namespace Membership.Cli.Bench;

/// <summary>Monitors the growth of a daemon's resident memory.</summary>
internal static class DaemonMemory
{
    private static readonly TimeSpan SampleInterval = TimeSpan.FromMilliseconds(200);

    /// <summary>
    /// Samples resident memory until cancelled. Returns the peak increase over the first sample in bytes, or null if it cannot be read.
    /// </summary>
    public static async Task<long?> MeasureGrowthAsync(int? processId, CancellationToken cancellationToken)
    {
        if (ReadResidentBytes(processId) is not { } first) return null;
        long growth = 0;
        using var timer = new PeriodicTimer(SampleInterval, TimeProvider.System);
        try
        {
            while (await timer.WaitForNextTickAsync(cancellationToken))
                growth = Math.Max(growth, (ReadResidentBytes(processId) ?? first) - first);
        }
        catch (OperationCanceledException)
        {
            // The measurement period has ended.
        }
        return growth;
    }

    // proc(5): the second number of /proc/PID/statm is the resident set, in pages.
    private static long? ReadResidentBytes(int? processId) =>
        DaemonUsageSample.ReadProcFile(processId, "statm") is { } sizes
            ? long.Parse(sizes.Split(' ')[1], CultureInfo.InvariantCulture) * Environment.SystemPageSize
            : null;
}
