using System.Net.Sockets;
using System.Text;
using Membership.Grpc.Unix;
using Membership.Linux;

namespace Membership.Cli.Locks;

/// <summary>
/// Registers a locked command with this node's keeper (the privileged resource executor). As an extra safeguard, the keeper kills the
/// command when its deadline expires or its supervising processes are gone.
/// </summary>
/// <remarks>
/// This works only for a command that has its own cgroup. The keeper's only access to the command is the open cgroup kill file.
/// </remarks>
internal sealed class KeeperCommandRegistration : IDisposable
{
    private readonly Socket _socket = new(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified) { Blocking = false };

    private KeeperCommandRegistration()
    {
    }

    /// <summary>Whether the keeper has exited or rejected the registration.</summary>
    // The keeper never writes, so a readable socket means that it was closed.
    public bool IsClosed => _socket.Poll(TimeSpan.Zero, SelectMode.SelectRead);

    /// <summary>
    /// Registers a cgroup with the keeper. Returns null if no keeper is listening, or if the listener runs as neither root nor the current
    /// user.
    /// </summary>
    /// <param name="path">The path of the keeper's socket.</param>
    /// <param name="connections">
    /// The daemon connections, which the keeper holds open until the cgroup is empty (see <see cref="CommandGuardConnection"/>).
    /// </param>
    public static KeeperCommandRegistration? TryRegister(
        string path, ControlGroup group, CommandDeadline deadline, IReadOnlyList<int> connections)
    {
        if (!File.Exists(path)) return null;
        var registration = new KeeperCommandRegistration();
        try
        {
            registration._socket.Connect(new UnixDomainSocketEndPoint(path));
            if (UnixPeer.Of(registration._socket)?.UserId is { } user && (user == 0 || user == UnixPeer.OwnUserId))
            {
                using var kill = group.OpenKillFile();
                DescriptorPassing.Send(
                    (int)registration._socket.Handle, Encoding.UTF8.GetBytes(group.RelativePath),
                    [(int)kill.DangerousGetHandle(), deadline.Descriptor, .. connections]);
                return registration;
            }
        }
        catch (Exception e) when (e is SocketException or IOException or UnauthorizedAccessException)
        {
            // The keeper is starting or stopping, or this kernel cannot kill a whole cgroup at once.
        }

        registration.Dispose();
        return null;
    }

    public void Dispose() => _socket.Dispose();
}
