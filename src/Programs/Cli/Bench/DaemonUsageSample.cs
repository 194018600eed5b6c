using System.Globalization;
using Membership.V1;

namespace Membership.Cli.Bench;

/// <summary>A daemon's cumulative CPU time and packet count.</summary>
/// <param name="CpuMicroseconds">User plus system time of the daemon process, or null if it cannot be read.</param>
/// <param name="Packets">The number of datagrams sent, or frames if the daemon does not count datagrams. Null if it counts neither.</param>
internal sealed record DaemonUsageSample(double? CpuMicroseconds, long? Packets)
{
    // proc(5): fields 14 (utime) and 15 (stime) of /proc/PID/stat. The indexes start after the command name, which can contain any
    // character.
    private const int UserTimeFieldIndex = 11;
    private const int SystemTimeFieldIndex = 12;

    /// <summary>Clock ticks per second in /proc (USER_HZ). The value is 100 on every Linux platform that .NET supports.</summary>
    private const double TicksPerSecond = 100;

    /// <summary>The number of benchmark messages that the daemon has delivered.</summary>
    public long DeliveredMessageCount { get; init; }

    /// <summary>Reads a daemon's current CPU time from /proc and its packet count from its status.</summary>
    public static DaemonUsageSample Read(int? processId, GetStatusResponse status) =>
        new(
            ReadProcFile(processId, "stat") is { } stat ? ParseCpuMicroseconds(stat) : null,
            SumCounters(status, "datagrams_sent") ?? SumCounters(status, "frames_sent"));

    /// <summary>Returns the usage since the <paramref name="earlier"/> sample.</summary>
    public DaemonUsageSample Since(DaemonUsageSample earlier) =>
        new(CpuMicroseconds - earlier.CpuMicroseconds, Packets - earlier.Packets)
        {
            DeliveredMessageCount = DeliveredMessageCount - earlier.DeliveredMessageCount,
        };

    /// <summary>
    /// Parses user plus system time, in microseconds, from the contents of /proc/PID/stat. Returns null if the text is malformed.
    /// </summary>
    public static double? ParseCpuMicroseconds(string stat)
    {
        var name = stat.LastIndexOf(')');
        if (name < 0)
            return null;
        var fields = stat[(name + 1)..].Split(' ', StringSplitOptions.RemoveEmptyEntries);
        return fields.Length > SystemTimeFieldIndex
            && long.TryParse(fields[UserTimeFieldIndex], NumberStyles.None, CultureInfo.InvariantCulture, out var user)
            && long.TryParse(fields[SystemTimeFieldIndex], NumberStyles.None, CultureInfo.InvariantCulture, out var system)
            ? (user + system) * (1e6 / TicksPerSecond)
            : null;
    }

    /// <summary>Reads a file in /proc/PID. Returns null if it cannot be read.</summary>
    public static string? ReadProcFile(int? processId, string file)
    {
        if (processId is not { } id)
            return null;
        try
        {
            return File.ReadAllText($"/proc/{id.ToString(CultureInfo.InvariantCulture)}/{file}");
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            return null; // The process is on another host or /proc is hidden. The report shows "not measured".
        }
    }

    // Counters can be per link, with the link as a name prefix, so match by suffix.
    private static long? SumCounters(GetStatusResponse status, string suffix)
    {
        var counters = status.Counters.Where(counter => counter.Key.EndsWith(suffix, StringComparison.Ordinal)).ToList();
        return counters.Count == 0 ? null : counters.Sum(static counter => counter.Value);
    }
}
