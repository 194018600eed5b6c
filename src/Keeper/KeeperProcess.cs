using System.Collections;
using System.Globalization;
using System.Net.Sockets;
using System.Runtime.InteropServices;
using Membership.Keeper.Addresses;
using Membership.Keeper.Commands;
using Membership.Keeper.Power;
using Membership.Keeper.Processes;
using Membership.Keeper.Resources;
using Membership.Keeper.Watchdog;
using Membership.KeeperContract;

namespace Membership.Keeper;

/// <summary>The keeper's main routine: locks the directory, adopts the resources recorded there, serves the daemon, and shuts down. Running resources are left for the next keeper, unless systemd is stopping the unit permanently.</summary>
internal static class KeeperProcess
{
    private const UnixFileMode OwnerOnly = UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute;
    private const UnixFileMode OwnerFile = UnixFileMode.UserRead | UnixFileMode.UserWrite;
    private const UnixFileMode EverybodysFile = OwnerFile | UnixFileMode.GroupRead | UnixFileMode.GroupWrite | UnixFileMode.OtherRead | UnixFileMode.OtherWrite;
    private const string LockName = "lock";
    private const string StateName = "held.json";
    private const string WatchdogName = "watchdog.json";
    private const int Backlog = 16;

    private static readonly TimeSpan IdleLimit = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan IdleLook = TimeSpan.FromSeconds(1);

    /// <summary>How long the shutdown waits for the daemon to read the last events.</summary>
    private static readonly TimeSpan FarewellMax = TimeSpan.FromSeconds(1);

    /// <summary>Runs the keeper until it shuts down, and returns the process exit code.</summary>
    /// <param name="watchdogs">Opens the watchdog devices that can reset this host.</param>
    /// <exception cref="StartException">The keeper cannot use its directory.</exception>
    public static async Task<int> RunAsync(CommandLine line, IWatchdogs watchdogs)
    {
        // Mark inherited file descriptors close-on-exec, so that they do not leak into child processes.
        foreach (var path in Directory.EnumerateFiles("/proc/self/fd"))
        {
            if (int.Parse(Path.GetFileName(path), CultureInfo.InvariantCulture) is > 2 and var descriptor) Posix.KeepFromChildren(descriptor);
        }

        var log = new KeeperLog(Console.Error);
        if (!Posix.TryBecomeSubreaper()) log.Say($"cannot become a child subreaper, so orphaned processes of resources may not be found: {Posix.Describe(Posix.Errno)}");
        var fatal = new TaskCompletionSource<int>(TaskCreationOptions.RunContinuationsAsynchronously);
        using var failures = BackgroundTasks.Watch(failure =>
        {
            var outcome = failure.IsFatal ? "the keeper exits, and the next keeper adopts its resources" : "the keeper keeps running";
            log.Say($"{failure.Work} failed with an unexpected exception; {outcome}. Please report this: {failure.Exception}");
            if (failure.IsFatal) fatal.TrySetResult(ExitCode.Internal);
        });
        try
        {
            Directory.CreateDirectory(line.Directory, OwnerOnly);
            // The directory lock and the lease page are never disposed: background threads use them until the process exits.
            var taken = Take(line.Directory);
            var page = LeasePage.Create(KeeperDirectory.Lease(line.Directory));
            var code = await await Task.WhenAny(ServeAsync(line, page, watchdogs, log), fatal.Task);
            GC.KeepAlive(taken);
            return code;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or SocketException or ArgumentException)
        {
            throw new StartException(ExitCode.InputOutput, $"membership-keeper: cannot use directory {line.Directory}: {e.Message}");
        }
        finally
        {
            log.Close();
        }
    }

    private static async Task<int> ServeAsync(CommandLine line, LeasePage page, IWatchdogs watchdogs, KeeperLog log)
    {
        using var end = new CancellationTokenSource();
        var asked = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        void Leave(PosixSignalContext signal)
        {
            signal.Cancel = true;
            asked.TrySetResult();
        }

        using var terminated = PosixSignalRegistration.Create(PosixSignal.SIGTERM, Leave);
        using var interrupted = PosixSignalRegistration.Create(PosixSignal.SIGINT, Leave);
        var manager = ServiceManager.OfThisProcess((state, why) => log.Say($"cannot send {state} to systemd: {why}"));
        var feeding = FeedWatchdogAsync(manager, end.Token);   // Started first: adopting resources may take longer than systemd's watchdog timeout.
        feeding.StopOnFailure("feeding the service manager's watchdog");
        var stateFile = Path.Combine(line.Directory, StateName);
        var earlier = HoldFile.Read(stateFile);
        var lease = new LeaseWatch(page, earlier.Breaks);
        var children = new Children();
        var cards = new Cards();
        var questions = new MachineQuestions(Path.Combine(line.Directory, "watchdog.answer"), children);
        var guard = new MachineGuard(watchdogs, new DescriptorStore(manager, questions.KeptDescriptorsAsync), questions.PausedByAsync, Path.Combine(line.Directory, WatchdogName), log);
        var holdings = new Holdings(stateFile, lease, new ResourceTypes(line.Directory, page, lease, cards, children, log), new Lookout(line.Directory, cards, children, log), guard, log);
        // With an unlimited lease an operator has pinned the resources here. No other node takes them over, so no reset is needed.
        guard.Start(DescriptorStore.Take(), () => !lease.IsOver, () => !holdings.HasExclusive || lease.IsUnlimited);
        var power = new PowerOrders(line.Directory, lease, children, log);
        await power.EndEarlierAsync();
        await holdings.AdoptAsync(earlier.Holds);
        lease.Start(() => !holdings.IsEmpty || power.IsLeased, holdings.LetGo);

        using var listener = Listen(KeeperDirectory.Socket(line.Directory), OwnerFile);
        if (TryListen(KeeperDirectory.Commands(line.Directory), log) is { } commands) new CommandServer(commands, log).Start();   // Not disposed: the server's thread uses the socket until the process exits.
        log.Say($"listening in {line.Directory}");
        var server = new DaemonServer(listener, holdings, new ProbeRuns(children), power, log);
        var serving = server.RunAsync(end.Token);
        var idle = line.IdleExit ? IdleAsync(() => holdings.IsEmpty && !power.IsLeased && !server.IsConnected, end.Token) : Task.Delay(Timeout.Infinite, end.Token);
        idle.StopOnFailure("waiting for the keeper to become idle");
        if (await Task.WhenAny(serving, idle, asked.Task) == serving) await serving;
        var isForGood = asked.Task.IsCompleted && await JobAsync(line.Directory, children) == UnitJob.Stop;
        if (isForGood)
        {
            log.Say("stopping: resources are being handed over to other nodes");
            await holdings.GiveBackAsync();
            await holdings.LeaveSystemdAsync();
        }

        await power.EndAsync();
        await guard.LeaveAsync(isForGood);
        await end.CancelAsync();
        await Task.WhenAny(serving, Task.Delay(FarewellMax));
        await feeding;
        log.Say(holdings.IsEmpty ? "exiting; no resources are held" : "exiting; resources keep running and the next keeper adopts them");
        return ExitCode.Ok;
    }

    /// <summary>Sends keep-alive notifications to systemd. If the keeper freezes or its thread pool starves, systemd kills it and the next keeper adopts the resources.</summary>
    private static async Task FeedWatchdogAsync(ServiceManager manager, CancellationToken cancellationToken)
    {
        if (manager.WatchdogPace is not { } pace) return;
        using var timer = new PeriodicTimer(pace);
        try
        {
            do manager.Alive();
            while (await timer.WaitForNextTickAsync(cancellationToken));
        }
        catch (OperationCanceledException)
        {
            // The keeper is shutting down.
        }
    }

    /// <summary>Queries whether systemd is stopping or restarting the keeper. If the query fails (for example, /run is full), resources keep running.</summary>
    private static async Task<UnitJob> JobAsync(string directory, Children children)
    {
        string[] environment = [.. Environment.GetEnvironmentVariables().Cast<DictionaryEntry>().Select(static variable => $"{variable.Key}={variable.Value}")];
        try
        {
            using var answers = new AnswerPipe(Path.Combine(directory, "systemd.answer"));
            return await UnitJobs.AskAsync(async command => await answers.AskAsync(children, new ProgramStart(command, "/", environment), UnitJobs.CommandMax) is ({ IsSuccess: true }, var text) ? text : null);
        }
        catch (ResourceException)
        {
            return UnitJob.Unknown;
        }
    }

    /// <summary>Takes the exclusive lock on the keeper's directory. The kernel releases it when the process exits.</summary>
    private static FileStream Take(string directory)
    {
        var path = Path.Combine(directory, LockName);
        try
        {
            return new FileStream(path, FileMode.OpenOrCreate, FileAccess.ReadWrite, FileShare.None);
        }
        catch (IOException e) when (File.Exists(path))
        {
            throw new StartException(ExitCode.BadState, $"membership-keeper: another keeper is already using {directory}: {e.Message}");
        }
    }

    /// <summary>Opens the socket for <c>mbr lock run</c> commands, or returns null. Without it, those commands lose the keeper as one of their safeguards.</summary>
    private static Socket? TryListen(string path, KeeperLog log)
    {
        try
        {
            return Listen(path, EverybodysFile);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or SocketException or ArgumentException)
        {
            log.Say($"cannot supervise mbr lock run commands: cannot listen on {path}: {e.Message}");
            return null;
        }
    }

    private static Socket Listen(string path, UnixFileMode mode)
    {
        File.Delete(path);   // Remove a stale socket. The directory lock proves that no other keeper is running.
        var listener = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
        listener.Bind(new UnixDomainSocketEndPoint(path));
        File.SetUnixFileMode(path, mode);
        listener.Listen(Backlog);
        return listener;
    }

    /// <summary>Completes when the keeper has been idle for <see cref="IdleLimit"/>.</summary>
    private static async Task IdleAsync(Func<bool> isIdle, CancellationToken cancellationToken)
    {
        var since = TimeProvider.System.GetTimestamp();
        while (TimeProvider.System.GetElapsedTime(since) < IdleLimit)
        {
            await Task.Delay(IdleLook, cancellationToken);
            if (!isIdle()) since = TimeProvider.System.GetTimestamp();
        }
    }
}
