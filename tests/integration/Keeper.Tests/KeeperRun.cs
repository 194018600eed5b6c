using System.Diagnostics;
using System.Runtime.InteropServices;
using System.Text;
using Membership.Keeper.Processes;
using Membership.KeeperContract;
using Membership.Namespaces;

namespace Membership.Keeper.Tests;

/// <summary>A directory with a keeper in it, which may be killed and started again, and the page through which the test gives it a lease.</summary>
internal sealed class KeeperRun : IAsyncDisposable
{
    private const string Program = "membership-keeper.dll";
    private const string WatchedProgram = "membership-watched-keeper.dll";

    private static readonly TimeSpan Deadline = TimeSpan.FromSeconds(20);

    private readonly List<Process> _processes = [];
    private readonly StringBuilder _log = new();

    private readonly string[] _through;
    private readonly bool _isSmall;
    private readonly string _program;

    private KeeperRun(string[] through, string? size, bool isWatched)
    {
        (_through, _isSmall, _program) = (through, size is not null, isWatched ? WatchedProgram : Program);
        Directory = System.IO.Directory.CreateTempSubdirectory("keeper").FullName;
        if (_isSmall) Command.Run("mount", "-t", "tmpfs", "-o", $"size={size},mode=0700", "tmpfs", Directory);
        Lease = LeasePage.Create(KeeperDirectory.GetLeasePath(Directory));
    }

    public string Directory { get; }

    public LeasePage Lease { get; }

    /// <summary>Unexpected exceptions in the keeper's log. Disposing throws for those that the test has not declared.</summary>
    public UnexpectedErrors Errors { get; } = new();

    /// <summary>Of the keeper started last.</summary>
    public int Id => _processes[^1].Id;

    public string Log
    {
        get
        {
            lock (_log) return _log.ToString();
        }
    }

    /// <summary>A keeper that listens, with a lease of a minute.</summary>
    /// <param name="network">Network namespace it lives in; null: that of the test.</param>
    /// <param name="through">A command that becomes the keeper, as <c>setpriv</c> does.</param>
    /// <param name="size">Its directory is a file system of this size in memory; null: an ordinary one.</param>
    /// <param name="isWatched">Its watchdogs are files; false: it refuses them all.</param>
    public static async Task<KeeperRun> StartAsync(string? network = null, string[]? through = null, string? size = null, bool isWatched = false)
    {
        // "ip netns exec" becomes the program, so the process id is the keeper's.
        var run = new KeeperRun([.. network is null ? [] : new[] { "ip", "netns", "exec", network }, .. through ?? []], size, isWatched);
        run.Grant(TimeSpan.FromMinutes(1));
        await run.StartKeeperAsync();
        return run;
    }

    /// <summary>The words that start a keeper on this directory.</summary>
    public string CommandLine => string.Join(' ', Words(_program, ["--dir", Directory]));

    /// <summary>Starts a program of the keeper and waits for its end.</summary>
    public static async Task<(int Code, string Output)> ExecuteAsync(params string[] arguments)
    {
        using var process = Process.Start(Start([], Program, arguments))!;   // starts or throws
        var error = process.StandardError.ReadToEndAsync();
        var output = await process.StandardOutput.ReadToEndAsync();
        using var limit = new CancellationTokenSource(Deadline);
        await process.WaitForExitAsync(limit.Token);
        return (process.ExitCode, output + await error);
    }

    /// <summary>This node may hold for so long from now on.</summary>
    public void Grant(TimeSpan time) => Lease.Write(LeasePage.Now + (long)time.TotalNanoseconds);

    /// <summary>This node may hold, for so long from any moment on, until the result is disposed of: as under a daemon.</summary>
    public IDisposable GrantAgainAndAgain(TimeSpan time)
    {
        Grant(time);
        return new Timer(_ => Grant(time), null, time / 10, time / 10);
    }

    /// <summary>Starts a keeper on the directory and waits until it listens.</summary>
    public async Task StartKeeperAsync(params string[] arguments)
    {
        var process = new Process { StartInfo = Start(_through, _program, ["--dir", Directory, .. arguments]) };
        process.ErrorDataReceived += (_, line) =>
        {
            if (line.Data is not null) Errors.Inspect(line.Data);
            lock (_log) _log.AppendLine(line.Data);
        };
        process.Start();
        process.BeginErrorReadLine();
        _processes.Add(process);
        await Eventually.HoldsAsync("the keeper listen", Deadline, async () =>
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

    /// <summary>Puts a program into the directory; returns its path.</summary>
    public async Task<string> WriteAsync(string name, string text)
    {
        var path = Path.Combine(Directory, name);
        await File.WriteAllTextAsync(path, text);
        File.SetUnixFileMode(path, UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute);
        return path;
    }

    /// <summary>Ends the keeper as a crash would.</summary>
    public Task KillKeeperAsync()
    {
        _processes[^1].Kill();
        return ExitAsync();
    }

    /// <summary>Sends SIGTERM to the keeper alone and returns its exit code.</summary>
    public Task<int> TerminateKeeperAsync()
    {
        _ = Posix.Kill(Id, Posix.SignalTerminate);
        return ExitAsync();
    }

    public async Task<int> ExitAsync()
    {
        using var limit = new CancellationTokenSource(Deadline);
        await _processes[^1].WaitForExitAsync(limit.Token);
        return _processes[^1].ExitCode;
    }

    /// <summary>Connects as a daemon and says hello.</summary>
    /// <param name="version">Null: as the first release does.</param>
    public async Task<TestDaemon> GreetAsync(string? version = "0.1.0")
    {
        var daemon = new TestDaemon(await KeeperConnection.ConnectAsync(Directory, CancellationToken.None));
        await daemon.Link.SendAsync(new KeeperCommand.Hello("n1", "test", version), CancellationToken.None);
        await daemon.SeeAsync<KeeperEvent.Inventory>();
        return daemon;
    }

    /// <summary>Says hello as soon as a keeper listens, which somebody else has started.</summary>
    public async Task<TestDaemon> ReachAsync()
    {
        TestDaemon? daemon = null;
        await Eventually.HoldsAsync("the keeper listen", Deadline, async () =>
        {
            try
            {
                daemon = await GreetAsync();
                return true;
            }
            catch (System.Net.Sockets.SocketException)
            {
                return false;
            }
        });
        return daemon!;   // it listens
    }

    /// <summary>Waits until no process of any start of this directory is left.</summary>
    public Task NothingRunsAsync() => Eventually.HoldsAsync("everything end", Deadline, () => Marked().Count == 0, () => string.Join(' ', Marked()));

    /// <summary>Processes that this keeper's starts have left on the machine.</summary>
    public IReadOnlyList<int> Marked()
    {
        var mark = Encoding.UTF8.GetBytes($"@{Directory}\0");
        return [.. ProcessEntry.All().Where(entry => !entry.IsZombie && ProcessMark.HasMarker(entry, mark)).Select(static entry => entry.Key.Id)];
    }

    /// <summary>Ends the lease, and with it all that was started; then the keeper.</summary>
    public async ValueTask DisposeAsync()
    {
        if (_processes[^1].HasExited && Marked().Count > 0) await StartKeeperAsync();
        Lease.Write(0);
        await NothingRunsAsync();
        foreach (var process in _processes)
        {
            if (!process.HasExited) process.Kill();
            await process.WaitForExitAsync();
            process.Dispose();
        }

        Lease.Dispose();
        File.Delete(KeeperDirectory.GetCommandSocketPath(Directory));
        if (_isSmall) Command.Run("umount", Directory);
        System.IO.Directory.Delete(Directory, recursive: true);
        Errors.ThrowIfAny();
    }

    private static string[] Words(string program, string[] arguments)
    {
        var runtime = new DirectoryInfo(RuntimeEnvironment.GetRuntimeDirectory()).Parent!.Parent!.Parent!.FullName;   // ROOT/shared/NAME/VERSION
        return [Path.Combine(runtime, "dotnet"), Path.Combine(AppContext.BaseDirectory, program), .. arguments];
    }

    private static ProcessStartInfo Start(string[] through, string program, string[] arguments)
    {
        string[] command = [.. through, .. Words(program, arguments)];
        return new ProcessStartInfo(command[0], command[1..])
        {
            RedirectStandardError = true,
            RedirectStandardOutput = true,
        };
    }
}
