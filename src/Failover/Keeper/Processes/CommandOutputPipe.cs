using System.Text;
using Membership.Linux;

namespace Membership.Keeper.Processes;

/// <summary>
/// Runs short-lived commands one at a time and captures their output. It uses a named pipe, so that a full disk cannot affect the output.
/// </summary>
internal sealed class CommandOutputPipe : IDisposable
{
    /// <summary>The maximum captured output in bytes. If a command prints more, only the end is kept.</summary>
    private const int OutputBytesMax = 1 << 20;

    private const int ChunkBytes = 64 * 1024;

    private readonly int _pipe;
    private readonly List<byte> _output = [];

    /// <summary>Opens the named pipe, creating it if necessary.</summary>
    /// <exception cref="ResourceException">The pipe cannot be created.</exception>
    public CommandOutputPipe(string path) => (Path, _pipe) = (path, NamedPipe.Open(path));

    /// <summary>The path at which commands open the pipe.</summary>
    public string Path { get; }

    /// <summary>Whether the beginning of the last command's output was dropped.</summary>
    public bool WasTruncated { get; private set; }

    /// <summary>Called with each piece of output while a command runs, or null.</summary>
    public Action<string>? OnOutput { get; set; }

    /// <summary>
    /// Runs a command and returns its exit status and output. The status is null if the command was killed because of a timeout or
    /// cancellation.
    /// </summary>
    /// <param name="started">Called with the new process as soon as it has started.</param>
    /// <exception cref="ResourceException">The command cannot be executed.</exception>
    public async Task<(ExitStatus? How, string Text)> RunAsync(
        ChildProcesses children,
        SpawnRequest program,
        TimeSpan timeout,
        Action<ProcessKey>? started = null,
        CancellationToken cancellationToken = default)
    {
        _ = Drain();   // Discard output left by an earlier command that hung and was killed.
        _output.Clear();
        WasTruncated = false;
        var (process, exited) = children.Start(program with { Output = Path });
        started?.Invoke(process);
        ExitStatus? exitStatus = null;
        try
        {
            exitStatus = await PipeDrainer.WaitAsync(exited, Drain, timeout, children.Time, cancellationToken);
        }
        catch (Exception e) when (e is TimeoutException or OperationCanceledException)
        {
            _ = ProcessCalls.Kill(-process.Id, ProcessCalls.SignalKill);
        }

        _ = Drain();
        return (exitStatus, Encoding.UTF8.GetString([.. _output]));
    }

    /// <summary>Like <see cref="RunAsync"/>, but also kills the children that the command leaves behind in its process group.</summary>
    public async Task<(ExitStatus? How, string Text)> RunAndEndGroupAsync(
        ChildProcesses children, SpawnRequest program, TimeSpan timeout, CancellationToken cancellationToken = default)
    {
        ProcessKey? leader = null;
        var result = await RunAsync(children, program, timeout, process => leader = process, cancellationToken);
        // The kernel does not reuse the leader's ID while its group has members.
        if (leader is { Id: var id } && ProcessEntry.Read(id) is null) _ = ProcessCalls.Kill(-id, ProcessCalls.SignalKill);
        return result;
    }

    public void Dispose()
    {
        _ = Libc.Close(_pipe);
        File.Delete(Path);
    }

    /// <summary>Reads the output that is waiting in the pipe and returns the number of bytes read.</summary>
    private unsafe int Drain()
    {
        var chunk = stackalloc byte[ChunkBytes];
        var total = 0;
        while (total < OutputBytesMax && (int)Libc.Read(_pipe, chunk, ChunkBytes) is > 0 and var read)
        {
            _output.AddRange(new ReadOnlySpan<byte>(chunk, read));
            OnOutput?.Invoke(Encoding.UTF8.GetString(chunk, read));
            WasTruncated |= _output.Count > OutputBytesMax;
            if (_output.Count > OutputBytesMax) _output.RemoveRange(0, _output.Count - (OutputBytesMax / 2));
            total += read;
        }

        return total;
    }
}
