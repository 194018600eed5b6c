using System.Text;

namespace Membership.Keeper.Processes;

/// <summary>Runs short-lived commands one at a time and captures their output. It uses a named pipe, so that a full disk cannot affect the output.</summary>
internal sealed class AnswerPipe : IDisposable
{
    /// <summary>The maximum captured output in bytes. If a command prints more, only the end is kept.</summary>
    private const int AnswerBytesMax = 1 << 20;

    private const int PieceBytes = 64 * 1024;

    private readonly int _pipe;
    private readonly List<byte> _answer = [];

    /// <summary>Opens the named pipe, creating it if necessary.</summary>
    /// <exception cref="ResourceException">The pipe cannot be created.</exception>
    public AnswerPipe(string path) => (Path, _pipe) = (path, NamedPipe.Open(path));

    /// <summary>The path at which commands open the pipe.</summary>
    public string Path { get; }

    /// <summary>Runs a command and returns its exit status and output. The status is null if the command was killed because of a timeout or cancellation.</summary>
    /// <param name="started">Called with the new process as soon as it has started.</param>
    /// <exception cref="ResourceException">The command cannot be executed.</exception>
    public async Task<(ExitStatus? How, string Text)> AskAsync(Children children, ProgramStart program, TimeSpan limit, Action<ProcessKey>? started = null, CancellationToken cancellationToken = default)
    {
        _ = Take();   // Discard output left by an earlier command that hung and was killed.
        _answer.Clear();
        var (process, ended) = children.Start(program with { Output = Path });
        started?.Invoke(process);
        ExitStatus? how = null;
        try
        {
            how = await Reading.WaitAsync(ended, Take, limit, cancellationToken);
        }
        catch (Exception late) when (late is TimeoutException or OperationCanceledException)
        {
            _ = Posix.Kill(-process.Id, Posix.SignalKill);
        }

        _ = Take();
        return (how, Encoding.UTF8.GetString([.. _answer]));
    }

    public void Dispose()
    {
        _ = Posix.Close(_pipe);
        File.Delete(Path);
    }

    /// <summary>Reads the output that is waiting in the pipe and returns the number of bytes read.</summary>
    private unsafe int Take()
    {
        var piece = stackalloc byte[PieceBytes];
        var total = 0;
        while (total < AnswerBytesMax && (int)Posix.Read(_pipe, piece, PieceBytes) is > 0 and var read)
        {
            _answer.AddRange(new ReadOnlySpan<byte>(piece, read));
            if (_answer.Count > AnswerBytesMax) _answer.RemoveRange(0, _answer.Count - (AnswerBytesMax / 2));
            total += read;
        }

        return total;
    }
}
