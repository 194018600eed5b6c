using System.Diagnostics;
using System.Runtime.InteropServices;
using System.Text;
using Membership.KeeperContract;
using Membership.Linux;
using Membership.Namespaces;

namespace Membership.Keeper.Tests;

/// <summary>
/// Runs a real keeper in a temporary directory. A test can kill and restart the keeper, and grants it a lease through the lease page.
/// </summary>
internal sealed class KeeperHarness : IAsyncDisposable
{
    // test.sh names the keeper that was compiled ahead of time, because it starts much faster.
    private static readonly string Program = Environment.GetEnvironmentVariable("MEMBERSHIP_KEEPER_ASSEMBLY")
        ?? Path.Combine(AppContext.BaseDirectory, "membership-keeper.dll");

    private static readonly string FakeWatchdogProgram = Path.Combine(AppContext.BaseDirectory, "membership-watched-keeper.dll");
    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(20);

    private static ulong _count;

    private readonly List<Process> _processes = [];
    private readonly StringBuilder _log = new();

    private readonly string[] _wrapperCommand;
    private readonly bool _usesTmpfs;
    private readonly string _program;

    private KeeperHarness(string[] wrapperCommand, string? tmpfsSize, bool useFakeWatchdog)
    {
        (_usesTmpfs, _program) = (tmpfsSize is not null, useFakeWatchdog ? FakeWatchdogProgram : Program);
        _wrapperCommand = Cgroup is null
            ? wrapperCommand
            : ["sh", "-c", "echo $$ >\"$0/cgroup.procs\" && exec \"$@\"", Cgroup.Path, .. wrapperCommand];
        Directory = System.IO.Directory.CreateTempSubdirectory("keeper").FullName;
        if (_usesTmpfs) ExternalCommand.Run("mount", "-t", "tmpfs", "-o", $"size={tmpfsSize},mode=0700", "tmpfs", Directory);
        Lease = LeasePage.Create(KeeperDirectory.GetLeasePath(Directory));
    }

    public string Directory { get; }

    public LeasePage Lease { get; }

    /// <summary>
    /// The cgroup in which the keeper runs, or null if none can be created. In a shared cgroup, a starting keeper would remove the empty
    /// cgroups of another test's dead keeper.
    /// </summary>
    public ControlGroup? Cgroup { get; } = ControlGroup.TryCreate("keeper-of-a-test-", Interlocked.Increment(ref _count));

    /// <summary>Unexpected exceptions in the keeper's log. Disposing throws for those that the test has not declared.</summary>
    public UnexpectedErrorCollector Errors { get; } = new();

    /// <summary>The process id of the most recently started keeper.</summary>
    public int ProcessId => _processes[^1].Id;

    public string Log
    {
        get
        {
            lock (_log) return _log.ToString();
        }
    }

    /// <summary>Starts a keeper with a one-minute lease and waits until it listens.</summary>
    /// <param name="network">The network namespace for the keeper, or null for the test's own namespace.</param>
    /// <param name="wrapperCommand">A wrapper command that execs the keeper, such as <c>setpriv</c>.</param>
    /// <param name="tmpfsSize">The size of a tmpfs to mount on the keeper's directory, or null for an ordinary directory.</param>
    /// <param name="useFakeWatchdog">
    /// True to run the keeper variant whose watchdogs are plain files. If false, the keeper refuses to open any watchdog.
    /// </param>
    public static async Task<KeeperHarness> StartAsync(
        string? network = null, string[]? wrapperCommand = null, string? tmpfsSize = null, bool useFakeWatchdog = false)
    {
        // "ip netns exec" execs the program, so the process id is the keeper's.
        var harness = new KeeperHarness(
            [.. network is null ? [] : new[] { "ip", "netns", "exec", network }, .. wrapperCommand ?? []], tmpfsSize, useFakeWatchdog);
        harness.GrantLease(TimeSpan.FromMinutes(1));
        await harness.StartKeeperAsync();
        return harness;
    }

    /// <summary>The command line that starts a keeper in this directory.</summary>
    public string CommandLine => string.Join(' ', BuildCommand(_program, ["--dir", Directory]));

    /// <summary>Runs the keeper executable with the given arguments and waits for it to exit.</summary>
    public static async Task<(int Code, string Output)> RunKeeperToExitAsync(params string[] arguments)
    {
        using var process = Process.Start(CreateStartInfo([], Program, arguments))!;   // never null: Process.Start throws on failure
        var error = process.StandardError.ReadToEndAsync();
        var output = await process.StandardOutput.ReadToEndAsync();
        using var limit = new CancellationTokenSource(WaitTimeout);
        await process.WaitForExitAsync(limit.Token);
        return (process.ExitCode, output + await error);
    }

    /// <summary>Sets the lease to expire after the given time from now.</summary>
    public void GrantLease(TimeSpan time) => Lease.WriteDeadline(LeasePage.MonotonicNowNs + (long)time.TotalNanoseconds);

    /// <summary>Waits until the kernel's clock, on which leases run, has passed a deadline.</summary>
    public static Task WaitForDeadlineAsync(long deadlineNs) =>
        Eventually.HoldsAsync("the deadline pass", WaitTimeout, () => LeasePage.MonotonicNowNs > deadlineNs);

    /// <summary>Keeps renewing the lease for the given duration, as a daemon does, until the result is disposed.</summary>
    public IAsyncDisposable KeepRenewingLease(TimeSpan time)
    {
        GrantLease(time);
        return new Timer(_ => GrantLease(time), null, time / 10, time / 10);
    }

    /// <summary>Starts a keeper on the directory and waits until it listens.</summary>
    public async Task StartKeeperAsync(params string[] arguments)
    {
        var process = new Process { StartInfo = CreateStartInfo(_wrapperCommand, _program, ["--dir", Directory, .. arguments]) };
        process.ErrorDataReceived += (_, line) =>
        {
            if (line.Data is not null) Errors.InspectLogLine(line.Data);
            lock (_log) _log.AppendLine(line.Data);
        };
        process.Start();
        process.BeginErrorReadLine();
        _processes.Add(process);
        await Eventually.HoldsAsync("the keeper listen", WaitTimeout, async () =>
        {
            try
            {
                await using var link = await KeeperConnection.ConnectAsync(Directory, CancellationToken.None);
                return true;
            }
            catch (System.Net.Sockets.SocketException)
            {
                return false;
            }
        }, () => Log);
    }

    /// <summary>Writes an executable file into the keeper's directory and returns its path.</summary>
    public async Task<string> WriteExecutableAsync(string name, string text)
    {
        var path = Path.Combine(Directory, name);
        await Task.Run(() => ExecutableFile.Write(path, text));
        return path;
    }

    /// <summary>Kills the keeper to simulate a crash.</summary>
    public Task KillKeeperAsync()
    {
        _processes[^1].Kill();
        return WaitForExitAsync();
    }

    /// <summary>Sends SIGTERM to the keeper process only, and returns its exit code.</summary>
    public Task<int> TerminateKeeperAsync()
    {
        _ = ProcessCalls.Kill(ProcessId, ProcessCalls.SignalTerminate);
        return WaitForExitAsync();
    }

    public async Task<int> WaitForExitAsync()
    {
        using var limit = new CancellationTokenSource(WaitTimeout);
        await _processes[^1].WaitForExitAsync(limit.Token);
        return _processes[^1].ExitCode;
    }

    /// <summary>Connects as a daemon, sends the hello message and waits for the keeper's inventory.</summary>
    public async Task<FakeDaemonConnection> ConnectDaemonAsync()
    {
        var daemon = new FakeDaemonConnection(await KeeperConnection.ConnectAsync(Directory, CancellationToken.None));
        await daemon.Connection.SendAsync(new KeeperCommand.Hello("n1", "test", KeeperHandshake.OldestRelease), CancellationToken.None);
        await daemon.WaitForEventAsync<KeeperEvent.Inventory>();
        return daemon;
    }

    /// <summary>Connects as a daemon to a keeper that was started externally, retrying until the keeper listens.</summary>
    public async Task<FakeDaemonConnection> ConnectDaemonWhenListeningAsync()
    {
        FakeDaemonConnection? daemon = null;
        await Eventually.HoldsAsync("the keeper listen", WaitTimeout, async () =>
        {
            try
            {
                daemon = await ConnectDaemonAsync();
                return true;
            }
            catch (System.Net.Sockets.SocketException)
            {
                return false;
            }
        });
        return daemon!;   // set, because the wait succeeded
    }

    /// <summary>Waits until all processes started by this directory's keepers have exited.</summary>
    public Task WaitForNoResourceProcessesAsync() =>
        Eventually.HoldsAsync("all resource processes exit", WaitTimeout, () => ListResourceProcesses().Count == 0, () =>
            string.Join(' ', ListResourceProcesses()));

    /// <summary>Waits for a text in the log, which can arrive later than the event that it describes.</summary>
    public Task WaitForLogAsync(string text) =>
        Eventually.HoldsAsync($"the keeper log \"{text}\"", WaitTimeout, () => Log.Contains(text, StringComparison.Ordinal), () => Log);

    /// <summary>Lists the live processes started by this directory's keepers, identified by the marker in their environment.</summary>
    public IReadOnlyList<int> ListResourceProcesses()
    {
        var marker = Encoding.UTF8.GetBytes($"@{Directory}\0");
        return
        [
            .. ProcessEntry.EnumerateAll()
                .Where(entry => !entry.IsZombie && ProcessMarker.HasMarker(entry, marker))
                .Select(static entry => entry.Key.Id),
        ];
    }

    /// <summary>Expires the lease, which stops all resources, and then kills the keeper.</summary>
    public async ValueTask DisposeAsync()
    {
        if (_processes[^1].HasExited && ListResourceProcesses().Count > 0) await StartKeeperAsync();
        Lease.WriteDeadline(0);
        await WaitForNoResourceProcessesAsync();
        foreach (var process in _processes)
        {
            if (!process.HasExited) process.Kill();
            await process.WaitForExitAsync();
            process.Dispose();
        }

        if (File.Exists(Cgroup?.KillFilePath)) await File.WriteAllTextAsync(Cgroup.KillFilePath, "1");   // probes outlive their keeper
        Cgroup?.Remove();
        Lease.Dispose();
        File.Delete(KeeperDirectory.GetLockCommandSocketPath(Directory));

        // A child that another test has just forked still has this process's mapping of the lease.
        if (_usesTmpfs) ExternalCommand.Run("umount", "--lazy", Directory);
        System.IO.Directory.Delete(Directory, recursive: true);
        Errors.ThrowIfAny();
    }

    private static string[] BuildCommand(string program, string[] arguments)
    {
        // ROOT/shared/NAME/VERSION.
        var runtime = new DirectoryInfo(RuntimeEnvironment.GetRuntimeDirectory()).Parent!.Parent!.Parent!.FullName;
        return [Path.Combine(runtime, "dotnet"), program, .. arguments];
    }

    private static ProcessStartInfo CreateStartInfo(string[] wrapperCommand, string program, string[] arguments)
    {
        string[] command = [.. wrapperCommand, .. BuildCommand(program, arguments)];
        return new ProcessStartInfo(command[0], command[1..])
        {
            RedirectStandardError = true,
            RedirectStandardOutput = true,
        };
    }
}
