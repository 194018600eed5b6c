using System.ComponentModel;
using System.Diagnostics;
using System.Globalization;
using System.Runtime.InteropServices;
using Membership.Linux;

namespace Membership.Cli.Locks;

/// <summary>
/// The guard process of <c>mbr lock run</c>. Starts the command, and kills it with all its descendants if <c>mbr</c> does not confirm in
/// time that the lock is still held.
/// </summary>
/// <remarks>
/// The guard holds copies of the daemon connections of <c>mbr</c> (see <see cref="CommandGuardConnection"/>). If <c>mbr</c> is killed, the
/// lock is therefore released only when the guard exits, which is after the command has ended.
/// </remarks>
internal sealed class LockedCommandGuard
{
    /// <summary>The hidden subcommand with which <c>mbr</c> starts the guard. Its argument is a file descriptor number.</summary>
    public const string CommandName = "lock-guard";

    /// <summary>The grace period between SIGTERM and SIGKILL for the command.</summary>
    public static readonly TimeSpan TerminationGracePeriod = TimeSpan.FromSeconds(10);

    /// <summary>The grace period between SIGTERM and SIGKILL for processes that the command leaves behind when it exits.</summary>
    public static readonly TimeSpan DescendantGracePeriod = TimeSpan.FromSeconds(2);

    /// <summary>
    /// The util-linux tool that makes the kernel kill the command when its parent thread dies. This covers the case that the guard and
    /// <c>mbr</c> are killed at the same time.
    /// </summary>
    private const string SetprivPath = "/usr/bin/setpriv";

    /// <summary>The interval at which the guard reaps orphaned descendants that have exited.</summary>
    private static readonly TimeSpan ReapInterval = TimeSpan.FromSeconds(1);

    private static readonly PosixSignal[] IgnoredSignals =
        [PosixSignal.SIGHUP, PosixSignal.SIGINT, PosixSignal.SIGQUIT, PosixSignal.SIGTERM];

    private readonly CommandGuardConnection _connection;
    private readonly CommandDeadline _deadline;
    private readonly Process _process;
    private long _killAt = long.MaxValue;
    private volatile bool _hasExpired;

    private LockedCommandGuard(CommandGuardConnection link, CommandDeadline deadline, Process process) =>
        (_connection, _deadline, _process) = (link, deadline, process);

    /// <summary>The entry point of the guard process. Returns its exit code.</summary>
    public static int Run(string descriptor)
    {
        using var link = new CommandGuardConnection(int.Parse(descriptor, CultureInfo.InvariantCulture));
        if (link.ReadRequest() is not var (request, deadline)) return ExitCode.Ok;
        DescendantProcesses.BecomeSubreaper();
        var group = ControlGroup.Find(request.ControlGroupPath);
        Process process;
        try
        {
            Process StartProcess() => Process.Start(CreateStartInfo(request))!;   // Null only with UseShellExecute.
            process = group is null ? StartProcess() : group.SpawnInside(StartProcess);
        }
        catch (Win32Exception failure)
        {
            link.SendOutcome(new CommandOutcome(0, StartError: failure.Message));
            return ExitCode.Ok;
        }

        // Start a new session, so that terminal signals reach only the command and mbr. A new process group in the same session is not
        // enough: the command's parent would keep the command's group from being orphaned, and when the command exits, a stopped mbr and
        // its shell would receive SIGHUP.
        _ = ProcessCalls.StartSession();
        var ignored = IgnoredSignals
            .Select(static signal => PosixSignalRegistration.Create(signal, static context => context.Cancel = true))
            .ToList();
        var outcome = new LockedCommandGuard(link, deadline, process).Supervise();
        group?.Remove();
        link.SendOutcome(outcome);
        GC.KeepAlive(ignored);
        return ExitCode.Ok;
    }

    /// <summary>Supervises the command. Returns when the command and all its descendants have exited.</summary>
    private CommandOutcome Supervise()
    {
        new Thread(EnforceDeadline) { IsBackground = true, Name = "time" }.Start();
        _process.WaitForExit();
        var killAt = CommandDeadline.TimestampAfter(DescendantGracePeriod);
        DescendantProcesses.TerminateAll(sendSigterm: true, () => _hasExpired || CommandDeadline.TimeUntil(killAt) <= TimeSpan.Zero);
        return new CommandOutcome(_process.ExitCode, _hasExpired);
    }

    /// <summary>
    /// Kills the command when its deadline expires, when it outlives the grace period after SIGTERM, or when <c>mbr</c> has exited.
    /// </summary>
    private void EnforceDeadline()
    {
        while (CommandDeadline.TimeUntil(Math.Min(_deadline.Read(), _killAt)) is var remaining && remaining > TimeSpan.Zero)
        {
            var isTerminationRequested = _connection.WaitForTerminationRequest(remaining < ReapInterval ? remaining : ReapInterval);
            if (isTerminationRequested == false) break;
            if (isTerminationRequested == true) RequestTermination();
            _ = DescendantProcesses.ReapAndCheckRemaining(except: _process.Id);
        }

        _hasExpired = CommandDeadline.TimeUntil(_killAt) > TimeSpan.Zero;
        DescendantProcesses.TerminateAll(sendSigterm: false, static () => true, except: _process.Id);
    }

    private void RequestTermination()
    {
        _killAt = Math.Min(_killAt, CommandDeadline.TimestampAfter(TerminationGracePeriod));
        ProcessSignal.Terminate(_process);
    }

    private static ProcessStartInfo CreateStartInfo(GuardedCommandRequest request)
    {
        string[] commandLine = File.Exists(SetprivPath) && ProgramExists(request.CommandLine[0])
            ? [SetprivPath, "--pdeathsig", "KILL", "--", .. request.CommandLine]
            : [.. request.CommandLine];
        var start = new ProcessStartInfo(commandLine[0], commandLine[1..]) { UseShellExecute = false };
        start.Environment["MBR_LOCK"] = request.Lock;
        start.Environment["MBR_LOCK_TOKEN"] = request.FencingToken.ToString(CultureInfo.InvariantCulture);
        return start;
    }

    /// <summary>
    /// Checks whether the program exists. A missing program is started without setpriv, so that the .NET runtime reports the error.
    /// </summary>
    private static bool ProgramExists(string program) =>
        program.Contains('/', StringComparison.Ordinal)
            ? File.Exists(program)
            : (Environment.GetEnvironmentVariable("PATH") ?? "").Split(':').Any(folder => File.Exists(Path.Combine(folder, program)));
}
