using Membership.Keeper.Fencing;
using Membership.Linux;

namespace Membership.Keeper.Processes;

/// <summary>Spawns child processes and reaps every child that exits, including orphans reparented to the keeper.</summary>
internal sealed class ChildProcesses
{
    /// <summary>How long freezing waits for a program to be spawned in the same cgroup.</summary>
    private static readonly TimeSpan SpawnWaitMax = TimeSpan.FromMilliseconds(50);

    private readonly Lock _gate = new();
    private readonly Lock _freezeGate = new();
    private readonly Dictionary<int, TaskCompletionSource<ExitStatus>> _exitsByPid = [];
    private readonly WakeSignal _childStarted = new();
    private readonly FileSystemProber _fileSystemProber = new();
    private volatile string? _enteredCgroup;   // The keeper itself is in this cgroup while it spawns a program there.

    public ChildProcesses(TimeProvider time)
    {
        Time = time;
        new Thread(RunReaper) { IsBackground = true, Name = "children" }.Start();
    }

    /// <summary>The clock on which <see cref="CommandOutputPipe"/> measures the timeout of a command.</summary>
    public TimeProvider Time { get; }

    /// <summary>Starts a child process.</summary>
    /// <returns>The process, and a task that completes with its exit status.</returns>
    /// <exception cref="ResourceException">The program cannot be executed.</exception>
    public (ProcessKey Process, Task<ExitStatus> Ended) Start(SpawnRequest program)
    {
        var exited = new TaskCompletionSource<ExitStatus>(TaskCreationOptions.RunContinuationsAsynchronously);
        ProcessKey key;
        // Spawning blocks until the child calls exec, and no child is reaped meanwhile. So a hung file system must not be touched here.
        if (!_fileSystemProber.IsResponsive(program.Directory, program.Command[0])) program = program.WithNonBlockingWrapper;
        var withSecrets = program.IsLiteral ? program : program with
        {
            Command = [.. program.Command.Select(SecretFile.Expand)],
            Environment = [.. program.Environment.Select(SecretFile.Expand)],
        };
        lock (_gate)
        {
            // The lock prevents the child from being reaped before it is registered, so it is always visible in /proc.
            var errno = 0;
            var process = program.Group is { } group
                ? SpawnInside(group, () => withSecrets.Spawn(out errno))
                : withSecrets.Spawn(out errno);
            if (process == 0) throw new ResourceException($"cannot start {program.Command[0]}: {DescribeSpawnError(program, errno)}");
            key = ProcessEntry.Read(process)?.Key ?? new ProcessKey(process, 0);
            _exitsByPid.Add(process, exited);
        }

        _childStarted.Set();
        return (key, exited.Task);
    }

    /// <summary>Freezes a cgroup, unless that would freeze the keeper. Returns false if it is not frozen.</summary>
    public bool TryFreeze(ControlGroup group)
    {
        SpinWait.SpinUntil(() => _enteredCgroup != group.Path, SpawnWaitMax);
        lock (_freezeGate) return _enteredCgroup != group.Path && group.TrySetFrozen(true);
    }

    private int SpawnInside(ControlGroup group, Func<int> spawn)
    {
        lock (_freezeGate)
        {
            if (group.IsFrozen) throw new ResourceException("cannot start a program while the resource is frozen");
            _enteredCgroup = group.Path;
        }

        try
        {
            return group.SpawnInside(spawn);
        }
        finally
        {
            _enteredCgroup = null;
        }
    }

    private static string DescribeSpawnError(SpawnRequest program, int errno) =>
        errno == Libc.Enoent && !Directory.Exists(program.Directory) ? $"directory {program.Directory} not found" : Libc.Describe(errno);

    private void RunReaper()
    {
        while (true)
        {
            var process = ProcessCalls.WaitForAnyChild();
            if (process == 0)
            {
                _childStarted.Wait();
                continue;
            }

            TaskCompletionSource<ExitStatus>? exited;
            int status;
            lock (_gate)
            {
                status = ProcessCalls.Reap(process);
                _exitsByPid.Remove(process, out exited);
            }

            exited?.SetResult(new ExitStatus(status));
        }
    }
}

/// <summary>
/// A <c>waitpid</c> status. The low seven bits hold the terminating signal; if they are zero, the next byte holds the exit code.
/// </summary>
internal readonly record struct ExitStatus(int Status)
{
    public bool IsSuccess => Status == 0;

    /// <summary>The exit code, or null if a signal killed the process.</summary>
    public int? ExitCode => (Status & 0x7F) == 0 ? (Status >> 8) & 0xFF : null;

    /// <summary>Formats the status as a predicate, for example <c>exited with code 1</c>.</summary>
    public override string ToString() => ExitCode is { } code ? $"exited with code {code}" : $"was killed by signal {Status & 0x7F}";
}
