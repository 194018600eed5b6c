using System.Diagnostics;
using Membership.Daemon.State;

namespace Membership.Daemon.Metrics;

/// <summary>A snapshot of the daemon's process-level measurements, taken outside the ring thread.</summary>
/// <param name="Clients">The client, audit and disk counters from <see cref="DaemonCounters"/>.</param>
/// <param name="Keys">The id and state of every loaded cluster key.</param>
/// <param name="KeyAge">The time since the key file was last modified, or null if the file cannot be read.</param>
/// <param name="CertificateTimeToExpiry">
/// The time until the TLS certificate for remote clients or one of its CA certificates expires. Null if remote clients are not served.
/// </param>
/// <param name="WitnessGranted">Whether the witness grants its votes to this node, or null if no witness is configured.</param>
/// <param name="StateFreeBytes">Free space on the file system of the state directory, or null if it cannot be determined.</param>
/// <param name="Cpu">The user and system CPU time of the process.</param>
/// <param name="ResidentBytes">The resident memory of the process, in bytes.</param>
/// <param name="StartTime">The start time of the process, in seconds since the Unix epoch.</param>
internal sealed record ProcessMetricsSnapshot(
    DaemonCountersSnapshot Clients,
    IReadOnlyList<(int Id, bool IsActive)> Keys,
    TimeSpan? KeyAge,
    TimeSpan? CertificateTimeToExpiry,
    bool? WitnessGranted,
    long? StateFreeBytes,
    TimeSpan Cpu,
    long ResidentBytes,
    double StartTime)
{
    private static readonly double ProcessStartTime = ReadProcessStartTime();

    /// <summary>Samples the current process.</summary>
    public static ProcessMetricsSnapshot Capture(
        DaemonCounters counters, string keyFile, string stateDirectory, DaemonGauges gauges = default) => new(
        counters.TakeSnapshot(gauges.Clients), counters.Keys, GetFileAge(keyFile), gauges.CertificateTimeToExpiry, gauges.WitnessGranted,
        DiskSpace.GetFreeBytes(stateDirectory), Environment.CpuUsage.TotalTime, Environment.WorkingSet, ProcessStartTime);

    private static TimeSpan? GetFileAge(string file)
    {
        var written = File.GetLastWriteTimeUtc(file);   // .NET returns the year 1601 if the file does not exist.
        return written.Year < 1970 ? null : TimeProvider.System.GetUtcNow() - written;
    }

    private static double ReadProcessStartTime()
    {
        using var self = Process.GetCurrentProcess();
        return new DateTimeOffset(self.StartTime.ToUniversalTime()).ToUnixTimeMilliseconds() / 1e3;
    }
}
