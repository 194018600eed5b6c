using System.Net.Sockets;

namespace Membership.Keeper.Commands;

/// <summary>
/// Accepts commands that run under a cluster lock (<c>mbr lock run</c>) for supervision. Any user may register one. The keeper can only
/// kill it, and only if that user could kill it too.
/// </summary>
/// <param name="listener">The listening socket, which every local user can connect to.</param>
internal sealed class LockCommandServer(Socket listener, KeeperLog log, TimeProvider time)
{
    /// <summary>The maximum number of commands supervised at once. A further command is protected only by its own guard process.</summary>
    private const int CommandsMax = 256;

    private const int StackBytes = 256 * 1024;

    private static readonly TimeSpan AcceptRetryInterval = TimeSpan.FromSeconds(1);

    private int _commandCount;

    /// <summary>Starts accepting connections on a background thread.</summary>
    public void Start() => new Thread(RunAcceptLoop) { IsBackground = true, Name = "commands" }.Start();

    private void RunAcceptLoop()
    {
        while (true)
        {
            try
            {
                var socket = listener.Accept();
                if (Interlocked.Increment(ref _commandCount) <= CommandsMax)
                    new Thread(() => SuperviseCommand(socket), StackBytes) { IsBackground = true, Name = "command" }.Start();
                else CloseConnection(socket);
            }
            catch (SocketException e) when (e.SocketErrorCode is SocketError.Interrupted)
            {
                // A signal interrupted the call. Another thread handles the signal.
            }
            catch (SocketException e)
            {
                log.WriteLine($"cannot accept new mbr lock run commands for supervision: {e.Message}");
                Thread.Sleep(AcceptRetryInterval);
            }
        }
    }

    /// <summary>
    /// Supervises one command on its own thread, because a descriptor passed by a user could block the thread that uses it.
    /// </summary>
    private void SuperviseCommand(Socket socket)
    {
        try
        {
            using var command = SupervisedLockCommand.ReceiveRegistration(socket);
            command?.WaitAndKill(log, time);
        }
        finally
        {
            CloseConnection(socket);
        }
    }

    private void CloseConnection(Socket socket)
    {
        socket.Dispose();
        Interlocked.Decrement(ref _commandCount);
    }
}
