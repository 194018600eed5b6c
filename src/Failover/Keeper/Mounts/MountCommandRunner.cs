using Membership.Keeper.Processes;
using Membership.Linux;

namespace Membership.Keeper.Mounts;

/// <summary>
/// Runs system programs such as <c>mount</c> and <c>fsck</c>, one at a time. A program that is blocked in the kernel survives SIGKILL,
/// and no further one is started until it has exited.
/// </summary>
/// <remarks>
/// File systems are accessed by child processes, because a keeper with a thread that is blocked in the kernel could not be restarted.
/// </remarks>
/// <param name="marker">The environment variable (NAME=VALUE) that identifies the programs and their descendants.</param>
/// <param name="group">The cgroup for the programs, or null for the keeper's own.</param>
internal sealed class MountCommandRunner(
    ChildProcesses children, Func<CommandOutputPipe> openOutput, string marker, ControlGroup? group, TimeProvider time)
{
    private const string SystemPath = "/usr/sbin:/usr/bin:/sbin:/bin";

    /// <summary>A killed program counts as blocked only after this time, because it needs a moment to exit on a busy host.</summary>
    private static readonly TimeSpan ExitTime = TimeSpan.FromSeconds(2);

    private static readonly TimeSpan ExitPollInterval = TimeSpan.FromMilliseconds(10);

    /// <summary>The keeper's search path, followed by the system directories. <c>fsck</c> finds its checkers there too.</summary>
    private static readonly string SearchPath = $"{Environment.GetEnvironmentVariable("PATH")}:{SystemPath}";

    private readonly IReadOnlyList<string> _environment =
    [
        .. ProgramEnvironment.Build(new Dictionary<string, string> { ["PATH"] = SearchPath, ["LC_ALL"] = "C" }, marker),
        $"DOTNET_ROOT={Environment.GetEnvironmentVariable("DOTNET_ROOT")}",   // for a keeper that is not compiled to native code
    ];

    private (string Name, ProcessKey Process)? _last;
    private long _lastEndedAt;

    private bool IsLastRunning =>
        _last is var (_, process) && ProcessEntry.Read(process.Id) is { IsZombie: false } entry && entry.Key == process;

    /// <summary>Returns the path of a system program, or null if it is not installed.</summary>
    public static string? FindProgram(string name) =>
        SearchPath.Split(':').Where(Path.IsPathRooted).Select(directory => Path.Join(directory, name)).FirstOrDefault(File.Exists);

    /// <summary>Runs a program. It is killed with its process group after the timeout, or on cancellation.</summary>
    /// <param name="command">The name of a system program, or the keeper's own path, followed by the arguments.</param>
    /// <exception cref="ResourceException">The program cannot be executed.</exception>
    public async Task<MountCommandResult> RunAsync(string[] command, TimeSpan timeout, CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        await time.PollUntilAsync(() => !IsLastRunning, ExitPollInterval, ExitTime - time.GetElapsedTime(_lastEndedAt), cancellationToken);
        if (IsLastRunning && _last is var (name, process))
            return new MountCommandResult(null, $"{name} (process {process.Id}) is still blocked in the kernel", "");
        var isKeeper = Path.IsPathRooted(command[0]);
        var program = isKeeper ? command[0]
            : FindProgram(command[0]) ?? throw new ResourceException($"the program {command[0]} is not installed");
        var shown = isKeeper ? "the read test" : command[0];
        using var output = openOutput();
        var (exit, text) = await output.RunAsync(
            children, new SpawnRequest([program, .. command[1..]], "/", _environment, Group: group), timeout,
            started => _last = (shown, started), cancellationToken);
        _lastEndedAt = time.GetTimestamp();
        cancellationToken.ThrowIfCancellationRequested();
        return new MountCommandResult(
            exit, exit is null ? $"{shown} did not finish within {timeout.TotalSeconds:0.###} s" : $"{shown} {exit}", text);
    }
}

/// <summary>The outcome of a system program.</summary>
/// <param name="Exit">Null if the program did not finish.</param>
/// <param name="Summary">How the program ended, as a clause that names it.</param>
internal sealed record MountCommandResult(ExitStatus? Exit, string Summary, string Output)
{
    public bool IsSuccess => Exit is { IsSuccess: true };

    /// <summary>Returns the summary with the first line of the output, where these programs state the error.</summary>
    public override string ToString() =>
        Output.Split('\n', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries) is [var line, ..]
            ? $"{Summary}: {ProgramOutput.Quote(line)}"
            : Summary;
}
