using System.Diagnostics;
using System.Globalization;
using System.Net.Sockets;
using Membership.Linux;
using Microsoft.Win32.SafeHandles;

namespace Membership.Cli.Locks;

/// <summary>A request to the guard process to run a command under a lock.</summary>
/// <param name="Lock">The name of the lock.</param>
/// <param name="ControlGroupPath">The directory of the command's <see cref="ControlGroup"/>, or null if it has none.</param>
/// <param name="CommandLine">The program and its arguments.</param>
internal sealed record GuardedCommandRequest(string Lock, ulong FencingToken, string? ControlGroupPath, IReadOnlyList<string> CommandLine);

/// <summary>The result of a command that ran under a lock.</summary>
/// <param name="ExitCode">The exit code, or 128 plus the signal number if a signal ended the command.</param>
/// <param name="DeadlineExpired">Whether the command was killed because its deadline expired.</param>
/// <param name="StartError">The reason why the command could not be started, or null if it was started.</param>
internal sealed record CommandOutcome(int ExitCode, bool DeadlineExpired = false, string? StartError = null);

/// <summary>
/// The socket connection between <c>mbr lock run</c> and the guard process (<see cref="LockedCommandGuard"/>) that supervises its command.
/// </summary>
/// <remarks>
/// <c>mbr</c> sends the descriptors of the shared deadline and of its connections, then the command, and optionally a termination request
/// later. The guard replies with the outcome. While the guard holds these connections open, the daemon does not release the lock even if
/// <c>mbr</c> dies.
/// </remarks>
internal sealed unsafe class CommandGuardConnection : IDisposable
{
    private const int UnixFamily = 1;
    private const int StreamSocket = 1;

    private const int SignalContinue = 18;

    private readonly Socket _socket;
    private readonly BinaryReader _reader;
    private readonly BinaryWriter _writer;

    /// <param name="descriptor">The file descriptor of one end of the connection. It is closed when this object is disposed.</param>
    public CommandGuardConnection(int descriptor)
    {
        FileCalls.SetCloseOnExec(descriptor);
        _socket = new Socket(new SafeSocketHandle(descriptor, ownsHandle: true));
        var stream = new NetworkStream(_socket);
        (_reader, _writer) = (new BinaryReader(stream), new BinaryWriter(stream));
    }

    /// <summary>The process id of the guard. Set only on the side that started the guard.</summary>
    public int GuardProcessId { get; private init; }

    /// <summary>A pidfd for the guard process, which stays safe to use even if the process id is reused.</summary>
    private int GuardPidfd { get; init; } = -1;

    private int Descriptor => (int)_socket.Handle;

    /// <summary>Starts the guard process, which then waits for a command.</summary>
    /// <param name="program">The path of the <c>mbr</c> executable.</param>
    /// <exception cref="IOException">The socket pair cannot be created.</exception>
    /// <exception cref="System.ComponentModel.Win32Exception">The guard process cannot be started.</exception>
    public static CommandGuardConnection Start(string program)
    {
        var ends = stackalloc int[2];
        if (Libc.SocketPair(UnixFamily, StreamSocket, 0, ends) != 0)
            throw new IOException($"cannot create a socket pair for the lock guard process: {Libc.Describe(Libc.Errno)}");
        FileCalls.SetCloseOnExec(ends[0]);
        try
        {
            // Null only with UseShellExecute.
            using var process = Process.Start(new ProcessStartInfo(
                program, [LockedCommandGuard.CommandName, ends[1].ToString(CultureInfo.InvariantCulture)])
            { UseShellExecute = false })!;
            return new CommandGuardConnection(ends[0]) { GuardProcessId = process.Id, GuardPidfd = ProcessCalls.OpenPidfd(process.Id) };
        }
        catch
        {
            _ = Libc.Close(ends[0]);
            throw;
        }
        finally
        {
            _ = Libc.Close(ends[1]);
        }
    }

    /// <summary>Returns the descriptors of all open sockets of this process, except the standard streams and this connection.</summary>
    public IReadOnlyList<int> ListOpenSockets()
    {
        var sockets = new List<int>();
        foreach (var path in Directory.EnumerateFiles("/proc/self/fd"))
        {
            var descriptor = int.Parse(Path.GetFileName(path.AsSpan()), NumberStyles.None, CultureInfo.InvariantCulture);
            if (descriptor > 2 && descriptor != Descriptor
                && new FileInfo(path).LinkTarget?.StartsWith("socket:", StringComparison.Ordinal) == true)
                sockets.Add(descriptor);
        }

        return sockets;
    }

    /// <summary>Asks the guard to start a command and to kill it when its deadline expires.</summary>
    /// <exception cref="IOException">The guard process has exited.</exception>
    public void SendRequest(GuardedCommandRequest request, CommandDeadline deadline)
    {
        DescriptorPassing.Send(Descriptor, [1], [deadline.Descriptor, .. ListOpenSockets()]);
        _writer.Write(request.Lock);
        _writer.Write(request.FencingToken);
        _writer.Write(request.ControlGroupPath ?? "");
        _writer.Write(request.CommandLine.Count);
        foreach (var argument in request.CommandLine) _writer.Write(argument);
    }

    /// <summary>
    /// Sends SIGCONT to the guard. If the guard was stopped and never resumed, it could not kill the command when needed.
    /// </summary>
    public void ResumeGuard()
    {
        if (GuardPidfd >= 0) ProcessCalls.SignalViaPidfd(GuardPidfd, SignalContinue);
    }

    /// <summary>Asks the guard to send SIGTERM to the command. Has no effect if the command has already exited.</summary>
    public void RequestTermination()
    {
        try
        {
            _writer.Write(true);
        }
        catch (IOException)
        {
            // The guard has already exited. ReadOutcome reports the result.
        }
    }

    /// <summary>Waits for the command to finish. Returns null if the guard exited without sending an outcome.</summary>
    public CommandOutcome? ReadOutcome()
    {
        try
        {
            var outcome = new CommandOutcome(_reader.ReadInt32(), _reader.ReadBoolean());
            return _reader.ReadString() is { Length: > 0 } startError ? outcome with { StartError = startError } : outcome;
        }
        catch (IOException)
        {
            return null;
        }
    }

    /// <summary>Waits in the guard for a command to run. Returns null if <c>mbr</c> closed the connection without sending one.</summary>
    public (GuardedCommandRequest Work, CommandDeadline Time)? ReadRequest()
    {
        var passed = new List<int>();   // The received connections stay open until this process exits.
        try
        {
            if (DescriptorPassing.Receive(Descriptor, stackalloc byte[1], passed) == 0) return null;
            var (name, token, group) = (_reader.ReadString(), _reader.ReadUInt64(), _reader.ReadString());
            var request = new GuardedCommandRequest(
                name, token, group.Length > 0 ? group : null,
                [.. Enumerable.Range(0, _reader.ReadInt32()).Select(_ => _reader.ReadString())]);
            return (request, new CommandDeadline(new SafeFileHandle(passed[0], ownsHandle: true)));
        }
        catch (IOException)
        {
            return null;
        }
    }

    /// <summary>
    /// Waits in the guard for a termination request (<see cref="RequestTermination"/>). Returns true if one arrived, null on timeout, and
    /// false if <c>mbr</c> has closed the connection.
    /// </summary>
    public bool? WaitForTerminationRequest(TimeSpan timeout)
    {
        try
        {
            return _socket.Poll(timeout > TimeSpan.Zero ? timeout : TimeSpan.Zero, SelectMode.SelectRead) ? _reader.ReadBoolean() : null;
        }
        catch (IOException)
        {
            return false;
        }
    }

    /// <summary>Sends the command's outcome from the guard to <c>mbr</c>.</summary>
    public void SendOutcome(CommandOutcome outcome)
    {
        try
        {
            _writer.Write(outcome.ExitCode);
            _writer.Write(outcome.DeadlineExpired);
            _writer.Write(outcome.StartError ?? "");
        }
        catch (IOException)
        {
            // mbr has exited, so there is no receiver for the outcome.
        }
    }

    public void Dispose()
    {
        _socket.Dispose();
        if (GuardPidfd >= 0) _ = Libc.Close(GuardPidfd);
    }
}
