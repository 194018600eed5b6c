using System.ComponentModel;
using System.Diagnostics;
using System.Globalization;
using System.Runtime.InteropServices;
using Membership.Keeper.Commands;
using Membership.Keeper.Processes;

namespace Membership.Cli.Locks;

/// <summary>The guard process of <c>mbr lock run</c>. Starts the command, and kills it with all its descendants if <c>mbr</c> does not confirm in time that the lock is still held.</summary>
/// <remarks>The guard holds copies of the daemon connections of <c>mbr</c> (see <see cref="GuardLink"/>). If <c>mbr</c> is killed, the lock is therefore released only when the guard exits, which is after the command has ended.</remarks>
internal sealed partial class CommandGuard
{
    /// <summary>The hidden subcommand with which <c>mbr</c> starts the guard. Its argument is a file descriptor number.</summary>
    public const string Verb = "lock-guard";

    /// <summary>The grace period between SIGTERM and SIGKILL for the command.</summary>
    public static readonly TimeSpan EndMax = TimeSpan.FromSeconds(10);

    /// <summary>The grace period between SIGTERM and SIGKILL for processes that the command leaves behind when it exits.</summary>
    public static readonly TimeSpan RemainsMax = TimeSpan.FromSeconds(2);

    /// <summary>The util-linux tool that makes the kernel kill the command when its parent thread dies. This covers the case that the guard and <c>mbr</c> are killed at the same time.</summary>
    private const string Setpriv = "/usr/bin/setpriv";

    /// <summary>The interval at which the guard reaps orphaned descendants that have exited.</summary>
    private static readonly TimeSpan OrphansPause = TimeSpan.FromSeconds(1);

    private static readonly PosixSignal[] NotForThis = [PosixSignal.SIGHUP, PosixSignal.SIGINT, PosixSignal.SIGQUIT, PosixSignal.SIGTERM];

    private readonly GuardLink _link;
    private readonly CommandTime _time;
    private readonly Process _process;
    private long _killAt = long.MaxValue;
    private volatile bool _isOver;

    private CommandGuard(GuardLink link, CommandTime time, Process process) => (_link, _time, _process) = (link, time, process);

    /// <summary>The entry point of the guard process. Returns its exit code.</summary>
    public static int Run(string descriptor)
    {
        using var link = new GuardLink(int.Parse(descriptor, CultureInfo.InvariantCulture));
        if (link.ReadWork() is not var (work, time)) return ExitCode.Ok;
        Descendants.Keep();
        var group = ControlGroup.Find(work.Group);
        Process process;
        try
        {
            Process Begin() => Process.Start(Start(work))!;   // Null only with UseShellExecute.
            process = group is null ? Begin() : group.Start(Begin);
        }
        catch (Win32Exception failure)
        {
            link.Answer(new CommandOutcome(0, Refusal: failure.Message));
            return ExitCode.Ok;
        }

        // Start a new session, so that terminal signals reach only the command and mbr. A new process group in the same session is not enough: the command's
        // parent would keep the command's group from being orphaned, and when the command exits, a stopped mbr and its shell would receive SIGHUP.
        _ = NewSession();
        var ignored = NotForThis.Select(static signal => PosixSignalRegistration.Create(signal, static context => context.Cancel = true)).ToList();
        var outcome = new CommandGuard(link, time, process).Guard();
        group?.Remove();
        link.Answer(outcome);
        GC.KeepAlive(ignored);
        return ExitCode.Ok;
    }

    /// <summary>Supervises the command. Returns when the command and all its descendants have exited.</summary>
    private CommandOutcome Guard()
    {
        new Thread(Watch) { IsBackground = true, Name = "time" }.Start();
        _process.WaitForExit();
        var killAt = CommandTime.After(RemainsMax);
        Descendants.End(asks: true, () => _isOver || CommandTime.Until(killAt) <= TimeSpan.Zero);
        return new CommandOutcome(_process.ExitCode, _isOver);
    }

    /// <summary>Kills the command when its deadline expires, when it outlives the grace period after SIGTERM, or when <c>mbr</c> has exited.</summary>
    private void Watch()
    {
        while (CommandTime.Until(Math.Min(_time.Read(), _killAt)) is var left && left > TimeSpan.Zero)
        {
            var asked = _link.IsAsked(left < OrphansPause ? left : OrphansPause);
            if (asked == false) break;
            if (asked == true) AskToEnd();
            _ = Descendants.AreLeft(except: _process.Id);
        }

        _isOver = CommandTime.Until(_killAt) > TimeSpan.Zero;
        Descendants.End(asks: false, static () => true, except: _process.Id);
    }

    private void AskToEnd()
    {
        _killAt = Math.Min(_killAt, CommandTime.After(EndMax));
        ProcessSignal.Terminate(_process);
    }

    private static ProcessStartInfo Start(LockedWork work)
    {
        string[] line = File.Exists(Setpriv) && Exists(work.Words[0]) ? [Setpriv, "--pdeathsig", "KILL", "--", .. work.Words] : [.. work.Words];
        var start = new ProcessStartInfo(line[0], line[1..]) { UseShellExecute = false };
        start.Environment["MBR_LOCK"] = work.Lock;
        start.Environment["MBR_LOCK_TOKEN"] = work.Token.ToString(CultureInfo.InvariantCulture);
        return start;
    }

    /// <summary>Checks whether the program exists. A missing program is started without setpriv, so that the .NET runtime reports the error.</summary>
    private static bool Exists(string program) =>
        program.Contains('/', StringComparison.Ordinal)
            ? File.Exists(program)
            : (Environment.GetEnvironmentVariable("PATH") ?? "").Split(':').Any(folder => File.Exists(Path.Combine(folder, program)));

    [LibraryImport("libc", EntryPoint = "setsid")]
    private static partial int NewSession();
}
