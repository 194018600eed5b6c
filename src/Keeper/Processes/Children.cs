namespace Membership.Keeper.Processes;

/// <summary>Spawns child processes and reaps every child that exits, including orphans reparented to the keeper.</summary>
internal sealed class Children
{
    private readonly Lock _gate = new();
    private readonly Dictionary<int, TaskCompletionSource<ExitStatus>> _started = [];
    private readonly Bell _some = new();
    private readonly DiskLooks _disks = new();

    public Children() => new Thread(Reap) { IsBackground = true, Name = "children" }.Start();

    /// <summary>Starts a child process.</summary>
    /// <returns>The process, and a task that completes with its exit status.</returns>
    /// <exception cref="ResourceException">The program cannot be executed.</exception>
    public (ProcessKey Process, Task<ExitStatus> Ended) Start(ProgramStart program)
    {
        var ended = new TaskCompletionSource<ExitStatus>(TaskCreationOptions.RunContinuationsAsynchronously);
        ProcessKey key;
        // Spawning blocks until the child calls exec, and no child is reaped meanwhile. So a hung file system must not be touched here.
        if (!_disks.Answer(program.Directory, program.Command[0])) program = program.Patient;
        lock (_gate)
        {
            // The lock prevents the child from being reaped before it is registered, so it is always visible in /proc.
            var errno = 0;
            var process = program.Group is { } group ? group.Start(() => program.Run(out errno)) : program.Run(out errno);
            if (process == 0) throw new ResourceException($"cannot start {program.Command[0]}: {Describe(program, errno)}");
            key = ProcessEntry.Of(process)?.Key ?? new ProcessKey(process, 0);
            _started.Add(process, ended);
        }

        _some.Ring();
        return (key, ended.Task);
    }

    private static string Describe(ProgramStart program, int errno) =>
        errno == Posix.Enoent && !Directory.Exists(program.Directory) ? $"directory {program.Directory} not found" : Posix.Describe(errno);

    private void Reap()
    {
        while (true)
        {
            var process = Posix.WaitForAnyChild();
            if (process == 0)
            {
                _some.Wait();
                continue;
            }

            TaskCompletionSource<ExitStatus>? ended;
            int status;
            lock (_gate)
            {
                status = Posix.Reap(process);
                _started.Remove(process, out ended);
            }

            ended?.SetResult(new ExitStatus(status));
        }
    }
}

/// <summary>A <c>waitpid</c> status. The low seven bits hold the terminating signal; if they are zero, the next byte holds the exit code.</summary>
internal readonly record struct ExitStatus(int Status)
{
    public bool IsSuccess => Status == 0;

    /// <summary>The exit code, or null if a signal killed the process.</summary>
    public int? ExitCode => (Status & 0x7F) == 0 ? (Status >> 8) & 0xFF : null;

    /// <summary>Formats the status as a predicate, for example <c>exited with code 1</c>.</summary>
    public override string ToString() => ExitCode is { } code ? $"exited with code {code}" : $"was killed by signal {Status & 0x7F}";
}
