using System.Globalization;

namespace Membership.KeeperContract;

/// <summary>What systemd is doing with the unit of this process.</summary>
public enum UnitJob
{
    /// <summary>This process is no unit of systemd: somebody else started it.</summary>
    NoUnit,

    /// <summary>Nothing: a signal came from somebody else.</summary>
    None,

    /// <summary>It ends this process and starts the next one at once.</summary>
    Restart,

    /// <summary>It ends this process for good, alone or with the machine.</summary>
    Stop,

    /// <summary>It does not answer.</summary>
    Unknown,
}

/// <summary>Asks systemd why this process gets a SIGTERM: a stop and a restart look the same from inside.</summary>
public static class UnitJobs
{
    private const string Systemctl = "/usr/bin/systemctl";

    /// <summary>Systemd does not answer for a moment while it executes itself anew, as an upgrade of it does.</summary>
    private static readonly TimeSpan AnswerMax = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan AskAgain = TimeSpan.FromMilliseconds(100);

    /// <summary>How long one command may take. On a busy host <c>systemctl</c> needs seconds.</summary>
    public static TimeSpan CommandMax { get; } = TimeSpan.FromSeconds(10);

    /// <summary>Whether this process runs in a unit and <c>systemctl</c> is installed. If so, a missing answer means "ask again".</summary>
    public static bool CanAsk => OwnUnit() is not null && File.Exists(Systemctl);

    /// <summary>Asks. A command that fails is repeated for two seconds; a slow one is waited for.</summary>
    /// <param name="run">Runs a program for what it prints; null: it failed, or took longer than <see cref="CommandMax"/>.</param>
    public static async Task<UnitJob> AskAsync(Func<IReadOnlyList<string>, Task<string?>> run)
    {
        if (OwnUnit() is not { } unit || !File.Exists(Systemctl)) return UnitJob.NoUnit;
        var manager = Manager();
        for (var since = TimeProvider.System.GetTimestamp(); ; await Task.Delay(AskAgain))
        {
            if (await run([.. manager, "show", "--property=MainPID,Job", "--", unit]) is { } shown)
            {
                // What somebody started from a shell or a script below a unit is not that unit.
                if (Value(shown, "MainPID") != Environment.ProcessId.ToString(CultureInfo.InvariantCulture)) return UnitJob.NoUnit;
                if (Value(shown, "Job") is not { Length: > 0 } job || job == "0") return UnitJob.None;
                if (await run([.. manager, "list-jobs", "--no-legend", "--plain", "--full"]) is { } jobs && TypeOf(job, jobs) is { } type) return type == "stop" ? UnitJob.Stop : UnitJob.Restart;
            }

            if (TimeProvider.System.GetElapsedTime(since) > AnswerMax) return UnitJob.Unknown;
        }
    }

    /// <summary>Asks systemd once for a property of the unit of this process; null: it has none, or does not answer.</summary>
    /// <param name="run">As for <see cref="AskAsync"/>.</param>
    public static async Task<string?> PropertyAsync(string name, Func<IReadOnlyList<string>, Task<string?>> run) =>
        OwnUnit() is { } unit && File.Exists(Systemctl) && await run([.. Manager(), "show", $"--property={name}", "--", unit]) is { } shown ? Value(shown, name) : null;

    private static string[] Manager() => Environment.GetEnvironmentVariable("MANAGERPID") is null ? [Systemctl] : [Systemctl, "--user"];

    private static string? OwnUnit() => UnitOf(File.ReadLines("/proc/self/cgroup"));

    /// <summary>By the groups of the kernel in which a process is. Systemd has put it into that of its unit; the keeper goes to one below that while it starts a program.</summary>
    /// <param name="groups">Lines of <c>/proc/PID/cgroup</c>.</param>
    public static string? UnitOf(IEnumerable<string> groups) =>
        groups.Select(static line => line.Split('/').LastOrDefault(static name => name.EndsWith(".service", StringComparison.Ordinal))).FirstOrDefault(static unit => unit is not null);

    private static string? Value(string shown, string property) =>
        shown.Split('\n').FirstOrDefault(line => line.StartsWith($"{property}=", StringComparison.Ordinal))?[(property.Length + 1)..].Trim();

    /// <summary>Each line has the number of a job, its unit, its type and its state.</summary>
    private static string? TypeOf(string job, string jobs) =>
        jobs.Split('\n').Select(static line => line.Split(' ', StringSplitOptions.RemoveEmptyEntries)).FirstOrDefault(fields => fields.Length > 2 && fields[0] == job)?[2];
}
