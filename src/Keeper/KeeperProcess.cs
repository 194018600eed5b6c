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

/// <summary>One run of the keeper: takes its directory, goes on with what is held there, serves, and leaves. The next keeper goes on with what runs, unless systemd wants none.</summary>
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

    /// <summary>A daemon that does not read is not waited for any longer.</summary>
    private static readonly TimeSpan FarewellMax = TimeSpan.FromSeconds(1);

    /// <summary>Returns the exit code.</summary>
    /// <param name="watchdogs">By which this machine may be reset.</param>
    /// <exception cref="StartException">It cannot serve the directory.</exception>
    public static async Task<int> RunAsync(CommandLine line, IWatchdogs watchdogs)
    {
        // Whoever started this program may have left it descriptors; programs started from here get none.
        foreach (var path in Directory.EnumerateFiles("/proc/self/fd"))
        {
            if (int.Parse(Path.GetFileName(path), CultureInfo.InvariantCulture) is > 2 and var descriptor) Posix.KeepFromChildren(descriptor);
        }

        var log = new KeeperLog(Console.Error);
        if (!Posix.TryBecomeSubreaper()) log.Say($"processes that leave their parents may not be found: {Posix.Describe(Posix.Errno)}");
        var fatal = new TaskCompletionSource<int>(TaskCreationOptions.RunContinuationsAsynchronously);
        using var failures = BackgroundTasks.Watch(failure =>
        {
            var outcome = failure.IsFatal ? "the keeper stops, and the next one takes over what is held" : "the keeper keeps running";
            log.Say($"{failure.Work} failed with an unexpected exception; {outcome}. Please report this: {failure.Exception}");
            if (failure.IsFatal) fatal.TrySetResult(ExitCode.Internal);
        });
        try
        {
            Directory.CreateDirectory(line.Directory, OwnerOnly);
            // Lock and page belong to the process until its very end: threads use them that nobody waits for.
            var taken = Take(line.Directory);
            var page = LeasePage.Create(KeeperDirectory.Lease(line.Directory));
            var code = await await Task.WhenAny(ServeAsync(line, page, watchdogs, log), fatal.Task);
            GC.KeepAlive(taken);
            return code;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or SocketException or ArgumentException)
        {
            throw new StartException(ExitCode.InputOutput, $"membership-keeper: cannot serve {line.Directory}: {e.Message}");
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
        var manager = ServiceManager.OfThisProcess((state, why) => log.Say($"the service manager does not hear {state}: {why}"));
        var feeding = FeedWatchdogAsync(manager, end.Token);   // to go on with what is held may take longer than it waits
        feeding.StopOnFailure("feeding the service manager's watchdog");
        var stateFile = Path.Combine(line.Directory, StateName);
        var earlier = HoldFile.Read(stateFile);
        var lease = new LeaseWatch(page, earlier.Breaks);
        var children = new Children();
        var cards = new Cards();
        var questions = new MachineQuestions(Path.Combine(line.Directory, "watchdog.answer"), children);
        var guard = new MachineGuard(watchdogs, new DescriptorStore(manager, questions.KeptDescriptorsAsync), questions.PausedByAsync, Path.Combine(line.Directory, WatchdogName), log);
        var holdings = new Holdings(stateFile, lease, new ResourceTypes(line.Directory, page, lease, cards, children, log), new Lookout(line.Directory, cards, children, log), guard, log);
        // What an operator holds without a daemon is for no other node, whoever guards this machine.
        guard.Start(DescriptorStore.Take(), () => !lease.IsOver, () => !holdings.HasExclusive || lease.IsUnlimited);
        var power = new PowerOrders(line.Directory, lease, children, log);
        await power.EndEarlierAsync();
        await holdings.AdoptAsync(earlier.Holds);
        lease.Start(() => !holdings.IsEmpty || power.IsLeased, holdings.LetGo);

        using var listener = Listen(KeeperDirectory.Socket(line.Directory), OwnerFile);
        if (TryListen(KeeperDirectory.Commands(line.Directory), log) is { } commands) new CommandServer(commands, log).Start();   // its thread uses the socket until the process ends
        log.Say($"serves {line.Directory}");
        var server = new DaemonServer(listener, holdings, new ProbeRuns(children), power, log);
        var serving = server.RunAsync(end.Token);
        var idle = line.IdleExit ? IdleAsync(() => holdings.IsEmpty && !power.IsLeased && !server.IsConnected, end.Token) : Task.Delay(Timeout.Infinite, end.Token);
        idle.StopOnFailure("waiting for the keeper to become idle");
        if (await Task.WhenAny(serving, idle, asked.Task) == serving) await serving;
        var isForGood = asked.Task.IsCompleted && await JobAsync(line.Directory, children) == UnitJob.Stop;
        if (isForGood)
        {
            log.Say("is stopped: what is held starts elsewhere");
            await holdings.GiveBackAsync();
            await holdings.LeaveSystemdAsync();
        }

        await power.EndAsync();
        await guard.LeaveAsync(isForGood);
        await end.CancelAsync();
        await Task.WhenAny(serving, Task.Delay(FarewellMax));
        await feeding;
        log.Say(holdings.IsEmpty ? "ends; nothing is held" : "ends; what is held goes on, and the next keeper takes it over");
        return ExitCode.Ok;
    }

    /// <summary>A keeper that is frozen, or has no thread left, is ended by the service manager; the next one takes over what runs.</summary>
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
            // The keeper ends.
        }
    }

    /// <summary>What systemd wants of this process. Where it cannot be asked, as with a full /run, what runs goes on.</summary>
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

    /// <summary>The lock of the directory; the kernel releases it with the process.</summary>
    private static FileStream Take(string directory)
    {
        var path = Path.Combine(directory, LockName);
        try
        {
            return new FileStream(path, FileMode.OpenOrCreate, FileAccess.ReadWrite, FileShare.None);
        }
        catch (IOException e) when (File.Exists(path))
        {
            throw new StartException(ExitCode.BadState, $"membership-keeper: another keeper serves {directory}: {e.Message}");
        }
    }

    /// <summary>Without it commands under a lock have one guard less.</summary>
    private static Socket? TryListen(string path, KeeperLog log)
    {
        try
        {
            return Listen(path, EverybodysFile);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or SocketException or ArgumentException)
        {
            log.Say($"commands under a lock are not watched over: {path}: {e.Message}");
            return null;
        }
    }

    private static Socket Listen(string path, UnixFileMode mode)
    {
        File.Delete(path);   // of a keeper that was killed: the lock says that none is there
        var listener = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
        listener.Bind(new UnixDomainSocketEndPoint(path));
        File.SetUnixFileMode(path, mode);
        listener.Listen(Backlog);
        return listener;
    }

    /// <summary>Returns when nothing has been to do for <see cref="IdleLimit"/>.</summary>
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
