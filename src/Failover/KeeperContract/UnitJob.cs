using System.Globalization;

namespace Membership.KeeperContract;

/// <summary>The job that systemd is currently running on this process's unit.</summary>
public enum UnitJob
{
    /// <summary>This process is not a systemd unit's main process. Something else started it.</summary>
    NoUnit,

    /// <summary>The unit has no job, so the signal did not come from systemd.</summary>
    None,

    /// <summary>systemd is stopping this process and will start a new one immediately.</summary>
    Restart,

    /// <summary>systemd is stopping this process permanently, either alone or as part of a host shutdown.</summary>
    Stop,

    /// <summary>systemd did not respond.</summary>
    Unknown,
}

/// <summary>Queries systemd for why this process received SIGTERM, because a stop and a restart look the same to the process.</summary>
public static class UnitJobQuery
{
    private const string SystemctlPath = "/usr/bin/systemctl";

    /// <summary>How long to retry a failed query. systemd is briefly unresponsive while it re-executes itself during an upgrade.</summary>
    private static readonly TimeSpan RetryDuration = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan RetryInterval = TimeSpan.FromMilliseconds(100);

    /// <summary>The timeout of one command. On a busy host, <c>systemctl</c> can take seconds.</summary>
    public static TimeSpan CommandTimeout { get; } = TimeSpan.FromSeconds(10);

    /// <summary>
    /// Whether this process runs in a unit and <c>systemctl</c> is installed. If so, a query without a response should be retried.
    /// </summary>
    public static bool CanQuery => FindOwnUnit() is not null && File.Exists(SystemctlPath);

    /// <summary>
    /// Returns the current job of this process's unit. A failed command is retried for two seconds, and a slow one is awaited.
    /// </summary>
    /// <param name="run">Runs a command and returns its output, or null if it fails or exceeds <see cref="CommandTimeout"/>.</param>
    /// <param name="time">The clock for the retries, or null for the system's.</param>
    public static async Task<UnitJob> QueryAsync(Func<IReadOnlyList<string>, Task<string?>> run, TimeProvider? time = null)
    {
        time ??= TimeProvider.System;
        if (FindOwnUnit() is not { } unit || !File.Exists(SystemctlPath)) return UnitJob.NoUnit;
        var systemctl = GetSystemctlCommand();
        for (var since = time.GetTimestamp(); ; await Task.Delay(RetryInterval, time))
        {
            if (await run([.. systemctl, "show", "--property=MainPID,Job", "--", unit]) is { } output)
            {
                // A process started from a shell or script inside a unit is not that unit's main process.
                if (GetProperty(output, "MainPID") != Environment.ProcessId.ToString(CultureInfo.InvariantCulture)) return UnitJob.NoUnit;
                if (GetProperty(output, "Job") is null or "" or "0") return UnitJob.None;
                if (await run(GetJobsCommand()) is { } jobs && FindJobType(unit, jobs) is { } type)
                    return type == "stop" ? UnitJob.Stop : UnitJob.Restart;
            }

            if (time.GetElapsedTime(since) > RetryDuration) return UnitJob.Unknown;
        }
    }

    /// <summary>
    /// Queries one property of this process's unit, without retrying. Returns null if there is no unit or systemd does not respond.
    /// </summary>
    /// <param name="run">Runs a command and returns its output, as for <see cref="QueryAsync"/>.</param>
    public static async Task<string?> QueryPropertyAsync(string name, Func<IReadOnlyList<string>, Task<string?>> run) =>
        FindOwnUnit() is { } unit && File.Exists(SystemctlPath)
            && await run([.. GetSystemctlCommand(), "show", $"--property={name}", "--", unit]) is { } output
            ? GetProperty(output, name)
            : null;

    /// <summary>Lets a unit's pending start or restart ignore the order of units. A unit without such a job is not started.</summary>
    /// <remarks>systemd merges the request into the pending job. If it does not respond, the job keeps its place.</remarks>
    /// <param name="run">Runs a command and returns its output, as for <see cref="QueryAsync"/>.</param>
    public static async Task ExpediteStartAsync(string unit, Func<IReadOnlyList<string>, Task<string?>> run)
    {
        var time = TimeProvider.System;
        for (var since = time.GetTimestamp(); time.GetElapsedTime(since) < RetryDuration; await Task.Delay(RetryInterval, time))
        {
            if (await run(GetJobsCommand()) is not { } jobs) continue;
            if (FindJobType(unit, jobs) is not ("start" or "restart")) return;
            if (await run([.. GetSystemctlCommand(), "start", "--no-block", "--job-mode=ignore-dependencies", "--", unit]) is not null)
                return;
        }
    }

    private static string[] GetJobsCommand() => [.. GetSystemctlCommand(), "list-jobs", "--no-legend", "--plain", "--full"];

    private static string[] GetSystemctlCommand() =>
        Environment.GetEnvironmentVariable("MANAGERPID") is null ? [SystemctlPath] : [SystemctlPath, "--user"];

    private static string? FindOwnUnit() => FindUnit(File.ReadLines("/proc/self/cgroup"));

    /// <summary>
    /// Returns the service unit that a process belongs to, from its cgroup paths. Nested cgroups count too, because the keeper enters one
    /// while it starts a program.
    /// </summary>
    /// <param name="groups">The lines of <c>/proc/PID/cgroup</c>.</param>
    public static string? FindUnit(IEnumerable<string> groups) =>
        groups.Select(static line => line.Split('/').LastOrDefault(static name => name.EndsWith(".service", StringComparison.Ordinal)))
            .FirstOrDefault(static unit => unit is not null);

    private static string? GetProperty(string output, string property) =>
        output.Split('\n')
            .FirstOrDefault(line => line.StartsWith($"{property}=", StringComparison.Ordinal))?[(property.Length + 1)..].Trim();

    /// <summary>Finds a job's type in the output of <c>systemctl list-jobs</c>, whose columns are job ID, unit, type and state.</summary>
    private static string? FindJobType(string unit, string jobs) =>
        jobs.Split('\n')
            .Select(static line => line.Split(' ', StringSplitOptions.RemoveEmptyEntries))
            .FirstOrDefault(fields => fields.Length > 2 && fields[1] == unit)?[2];
}
