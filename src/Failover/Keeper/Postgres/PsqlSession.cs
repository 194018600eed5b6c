using System.Globalization;
using System.IO.Pipes;
using System.Text;
using Membership.Keeper.Processes;
using Membership.Linux;

namespace Membership.Keeper.Postgres;

/// <summary>
/// One lasting connection, which keeps working when clients have used up all others. It is a <c>psql</c> process, so that it
/// authenticates as the database's account does. That process ends with the keeper.
/// </summary>
internal sealed class PsqlSession : IDisposable
{
    /// <summary>Follows the output of each statement, with <c>true</c> if it has failed.</summary>
    private const string EndMark = "membership-end-of-statement ";

    private readonly AnonymousPipeServerStream _input = new(PipeDirection.Out);
    private readonly AnonymousPipeServerStream _output = new(PipeDirection.In);
    private readonly StreamReader _reader;
    private readonly ProcessKey _process;
    private Task<Answer>? _pending;

    /// <param name="Error">Null if the statement has succeeded.</param>
    private sealed record Answer(List<string> Lines, string? Error);

    /// <exception cref="ResourceException">psql cannot be started.</exception>
    public PsqlSession(SpawnRequest psql, ChildProcesses children)
    {
        _reader = new StreamReader(_output, Encoding.UTF8);
        try
        {
            _process = children.Start(psql with
            {
                Input = (int)_input.ClientSafePipeHandle.DangerousGetHandle(),
                Output = string.Create(CultureInfo.InvariantCulture, $"/proc/self/fd/{_output.ClientSafePipeHandle.DangerousGetHandle()}"),
            }).Process;
        }
        catch (ResourceException)
        {
            Dispose();
            throw;
        }

        _input.DisposeLocalCopyOfClientHandle();
        _output.DisposeLocalCopyOfClientHandle();
    }

    /// <summary>psql has exited, because it could not connect or has lost its connection.</summary>
    public bool HasEnded { get; private set; }

    /// <summary>Runs one statement, after an earlier one whose caller has stopped waiting. Returns its rows with their columns.</summary>
    /// <exception cref="ResourceException">The statement has failed, or the connection has ended.</exception>
    public async Task<string[][]> QueryAsync(string statement, CancellationToken cancellationToken)
    {
        if (_pending is not null) await _pending.WaitAsync(cancellationToken);
        _pending = ExchangeAsync(statement);
        var answer = await _pending.WaitAsync(cancellationToken);
        return answer.Error is { } error
            ? throw new ResourceException(ProgramOutput.Quote(error))
            : [.. answer.Lines.Select(static line => line.Split('|'))];
    }

    public void Dispose()
    {
        if (_process != default) ProcessFamily.Signal([_process], ProcessCalls.SignalKill);
        _input.Dispose();
        _reader.Dispose();
        _output.Dispose();
    }

    private async Task<Answer> ExchangeAsync(string statement)
    {
        List<string> lines = [];
        try
        {
            await _input.WriteAsync(Encoding.UTF8.GetBytes($"{statement};\n\\echo {EndMark}:ERROR\n"));
            while (await _reader.ReadLineAsync() is { } line)
            {
                if (line.StartsWith(EndMark, StringComparison.Ordinal))
                    return new Answer(lines, line == $"{EndMark}false" ? null : lines.FirstOrDefault(line));
                if (line.Length > 0) lines.Add(line);
            }
        }
        catch (Exception e) when (e is IOException or ObjectDisposedException)
        {
            // psql has exited, or the session was closed. Both are reported below.
        }

        HasEnded = true;
        return new Answer([], lines.FirstOrDefault("the connection has ended"));
    }
}
