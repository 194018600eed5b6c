using System.Collections;
using System.Globalization;
using System.Net.Sockets;
using System.Runtime.InteropServices;
using Membership.Keeper.Addresses;
using Membership.Keeper.Alerts;
using Membership.Keeper.Balancing;
using Membership.Keeper.Commands;
using Membership.Keeper.Fencing;
using Membership.Keeper.Processes;
using Membership.Keeper.Readiness;
using Membership.Keeper.Resources;
using Membership.Keeper.Routers;
using Membership.Keeper.Watchdog;
using Membership.KeeperContract;
using Membership.Linux;

namespace Membership.Keeper;

/// <summary>
/// The keeper's main routine: locks the directory, adopts the resources recorded there, serves the daemon, and shuts down. Running
/// resources are left for the next keeper, unless systemd is stopping the unit permanently.
/// </summary>
internal static class KeeperProcess
{
    private const UnixFileMode OwnerOnlyDirectoryMode = UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute;
    private const UnixFileMode OwnerOnlyFileMode = UnixFileMode.UserRead | UnixFileMode.UserWrite;
    private const UnixFileMode WorldWritableFileMode = OwnerOnlyFileMode | UnixFileMode.GroupRead | UnixFileMode.GroupWrite
        | UnixFileMode.OtherRead | UnixFileMode.OtherWrite;
    private const string LockFileName = "lock";
    private const string StateFileName = "held.json";
    private const string WatchdogFileName = "watchdog.json";
    private const int Backlog = 16;

    private static readonly TimeSpan IdleTimeout = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan IdlePollInterval = TimeSpan.FromSeconds(1);

    /// <summary>How long the shutdown waits for the daemon to read the last events.</summary>
    private static readonly TimeSpan FinalFlushTimeout = TimeSpan.FromSeconds(1);

    /// <summary>Runs the keeper until it shuts down, and returns the process exit code.</summary>
    /// <param name="watchdogs">Opens the watchdog devices that can reset this host.</param>
    /// <param name="time">The clock for delays and timeouts. The lease and the core are on the kernel's clock instead.</param>
    /// <exception cref="KeeperStartException">The keeper cannot use its directory.</exception>
    public static async Task<int> RunAsync(KeeperCommandLine options, IWatchdogProvider watchdogs, TimeProvider time)
    {
        // Mark inherited file descriptors close-on-exec, so that they do not leak into child processes.
        foreach (var path in Directory.EnumerateFiles("/proc/self/fd"))
        {
            if (int.Parse(Path.GetFileName(path), CultureInfo.InvariantCulture) is > 2 and var descriptor)
                FileCalls.SetCloseOnExec(descriptor);
        }

        var log = new KeeperLog(Console.Error);
        if (!ProcessCalls.TryBecomeSubreaper())
            log.WriteLine(
                $"cannot become a child subreaper, so orphaned processes of resources may not be found: {Libc.Describe(Libc.Errno)}");
        var fatal = new TaskCompletionSource<int>(TaskCreationOptions.RunContinuationsAsynchronously);
        using var failures = BackgroundTasks.SubscribeToFailures(failure =>
        {
            var outcome = failure.IsFatal ? "the keeper exits, and the next keeper adopts its resources" : "the keeper keeps running";
            log.WriteLine(
                $"{failure.TaskDescription} failed with an unexpected exception; {outcome}. Please report this: {failure.Exception}");
            if (failure.IsFatal) fatal.TrySetResult(ExitCode.InternalError);
        });
        try
        {
            Directory.CreateDirectory(options.RuntimeDirectory, OwnerOnlyDirectoryMode);
            // The directory lock and the lease page are never disposed: background threads use them until the process exits.
            var directoryLock = LockDirectory(options.RuntimeDirectory);
            var page = LeasePage.Create(KeeperDirectory.GetLeasePath(options.RuntimeDirectory));
            var code = await await Task.WhenAny(ServeAsync(options, page, watchdogs, log, time), fatal.Task);
            GC.KeepAlive(directoryLock);
            return code;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or SocketException or ArgumentException)
        {
            throw new KeeperStartException(
                ExitCode.IoError, $"membership-keeper: cannot use directory {options.RuntimeDirectory}: {e.Message}");
        }
        finally
        {
            log.Close();
        }
    }

    private static async Task<int> ServeAsync(
        KeeperCommandLine options, LeasePage page, IWatchdogProvider watchdogs, KeeperLog log, TimeProvider time)
    {
        using var shutdown = new CancellationTokenSource();
        var stopRequested = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        void OnStopSignal(PosixSignalContext signal)
        {
            signal.Cancel = true;
            stopRequested.TrySetResult();
        }

        using var terminated = PosixSignalRegistration.Create(PosixSignal.SIGTERM, OnStopSignal);
        using var interrupted = PosixSignalRegistration.Create(PosixSignal.SIGINT, OnStopSignal);
        var manager = SystemdNotifier.FromEnvironment((state, reason) => log.WriteLine($"cannot send {state} to systemd: {reason}"));
        // Started first: adopting resources may take longer than systemd's watchdog timeout.
        var feeding = FeedSystemdWatchdogAsync(manager, time, shutdown.Token);
        feeding.StopProcessOnFailure("feeding the service manager's watchdog");
        var stateFile = Path.Combine(options.RuntimeDirectory, StateFileName);
        var previousState = RunFile.Read(stateFile);
        var lease = new LeaseMonitor(page, previousState.Breaks);
        var children = new ChildProcesses(time);
        var interfaces = new InterfaceMonitor(new InterfaceMemory(options.RuntimeDirectory, log.WriteLine));
        var hostQueries = new HostQueries(Path.Combine(options.RuntimeDirectory, "watchdog.answer"), children);
        var watchdog = new WatchdogController(
            watchdogs, new SystemdDescriptorStore(manager, hostQueries.CountStoredDescriptorsAsync, time),
            hostQueries.DetectHypervisorAsync, Path.Combine(options.RuntimeDirectory, WatchdogFileName), log, time);
        var services = new KeeperServices(options.RuntimeDirectory, page, lease, log, time)
        {
            Children = children,
            Interfaces = interfaces,
            Routers = new VirtualRouters(options.RuntimeDirectory, interfaces, log.WriteLine, time),
        };
        var types = RegisteredTypes.Create(services);
        var balancers = types.OfType<BalancerType>().Single();
        var resources = new HeldResources(stateFile, services, types, watchdog);

        // With an unlimited lease an operator has pinned the resources here. No other node takes them over, so no reset is needed.
        watchdog.Start(
            SystemdDescriptorStore.GetInheritedDescriptor(), () => resources.MayFeedWatchdog,
            () => !resources.HasExclusiveResource || lease.IsUnlimited);
        var fencing = new FenceExecutor(options.RuntimeDirectory, lease, children, log, time);
        await fencing.KillOrphanedAgentsAsync();
        await resources.AdoptAsync(previousState.Runs);
        lease.Start(() => !resources.IsEmpty || fencing.DependsOnLease, resources.Tick);
        await resources.WaitForKillsAsync();

        using var listener = Listen(KeeperDirectory.GetSocketPath(options.RuntimeDirectory), OwnerOnlyFileMode);
        // Not disposed: the server's thread uses the socket until the process exits.
        if (TryListenForLockCommands(KeeperDirectory.GetLockCommandSocketPath(options.RuntimeDirectory), log) is { } commands)
            new LockCommandServer(commands, log, time).Start();
        log.WriteLine($"listening in {options.RuntimeDirectory}");
        var server = new DaemonCommandServer(
            listener, resources, new ProbeRunner(children, () => services.Node.Cluster.Node, log.WriteLine, time), fencing,
            new PrerequisiteChecker(types, new StateFileCheck(options.RuntimeDirectory, resources.CanSaveState)), log,
            new AlertCommandRunner(options.RuntimeDirectory, children), new SettingsTrials(services), services.Addresses, time);
        var serving = server.RunAsync(shutdown.Token);
        var idle = options.ExitWhenIdle
            ? WaitUntilIdleAsync(() => resources.IsEmpty && !fencing.DependsOnLease && !server.IsConnected, time, shutdown.Token)
            : Task.Delay(Timeout.InfiniteTimeSpan, time, shutdown.Token);
        idle.StopProcessOnFailure("waiting for the keeper to become idle");
        if (await Task.WhenAny(serving, idle, stopRequested.Task) == serving) await serving;
        var isPermanent = stopRequested.Task.IsCompleted
            && await QueryUnitJobAsync(options.RuntimeDirectory, children, time) == UnitJob.Stop;
        if (isPermanent)
        {
            log.WriteLine("stopping: resources are being handed over to other nodes");
            await manager.ExtendStopTimeoutDuringAsync(resources.HandOverForShutdownAsync(), resources.HasStopInProgress, time);
            await resources.RestoreHostAsync();
        }

        await balancers.Settled;
        await fencing.ShutDownAsync();
        await watchdog.ShutDownAsync(isPermanent);
        await shutdown.CancelAsync();
        await Task.WhenAny(serving, Task.Delay(FinalFlushTimeout, time));
        await feeding;
        log.WriteLine(
            resources.IsEmpty ? "exiting; no resources are held" : "exiting; resources keep running and the next keeper adopts them");
        return ExitCode.Ok;
    }

    /// <summary>
    /// Sends keep-alive notifications to systemd. If the keeper freezes or its thread pool starves, systemd kills it and the next keeper
    /// adopts the resources.
    /// </summary>
    private static async Task FeedSystemdWatchdogAsync(SystemdNotifier manager, TimeProvider time, CancellationToken cancellationToken)
    {
        if (manager.WatchdogFeedInterval is not { } interval) return;
        using var timer = new PeriodicTimer(interval, time);
        try
        {
            do manager.NotifyAlive();
            while (await timer.WaitForNextTickAsync(cancellationToken));
        }
        catch (OperationCanceledException)
        {
            // The keeper is shutting down.
        }
    }

    /// <summary>
    /// Queries whether systemd is stopping or restarting the keeper. If the query fails (for example, /run is full), resources keep
    /// running.
    /// </summary>
    private static async Task<UnitJob> QueryUnitJobAsync(string directory, ChildProcesses children, TimeProvider time)
    {
        string[] environment =
        [
            .. Environment.GetEnvironmentVariables().Cast<DictionaryEntry>().Select(static variable => $"{variable.Key}={variable.Value}"),
        ];
        try
        {
            using var outputPipe = new CommandOutputPipe(Path.Combine(directory, "systemd.answer"));
            return await UnitJobQuery.QueryAsync(async command =>
                await outputPipe.RunAsync(children, new SpawnRequest(command, "/", environment), UnitJobQuery.CommandTimeout)
                    is ({ IsSuccess: true }, var text)
                    ? text
                    : null, time);
        }
        catch (ResourceException)
        {
            return UnitJob.Unknown;
        }
    }

    /// <summary>Takes the exclusive lock on the keeper's directory. The kernel releases it when the process exits.</summary>
    private static FileStream LockDirectory(string directory)
    {
        var path = Path.Combine(directory, LockFileName);
        try
        {
            return new FileStream(path, FileMode.OpenOrCreate, FileAccess.ReadWrite, FileShare.None);
        }
        catch (IOException e) when (File.Exists(path))
        {
            throw new KeeperStartException(
                ExitCode.DirectoryInUse, $"membership-keeper: another keeper is already using {directory}: {e.Message}");
        }
    }

    /// <summary>
    /// Opens the socket for <c>mbr lock run</c> commands, or returns null. Without it, those commands lose the keeper as one of their
    /// safeguards.
    /// </summary>
    private static Socket? TryListenForLockCommands(string path, KeeperLog log)
    {
        try
        {
            return Listen(path, WorldWritableFileMode);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or SocketException or ArgumentException)
        {
            log.WriteLine($"cannot supervise mbr lock run commands: cannot listen on {path}: {e.Message}");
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

    /// <summary>Completes when the keeper has been idle for <see cref="IdleTimeout"/>.</summary>
    private static async Task WaitUntilIdleAsync(Func<bool> isIdle, TimeProvider time, CancellationToken cancellationToken)
    {
        var since = time.GetTimestamp();
        while (time.GetElapsedTime(since) < IdleTimeout)
        {
            await Task.Delay(IdlePollInterval, time, cancellationToken);
            if (!isIdle()) since = time.GetTimestamp();
        }
    }
}
