using System.Globalization;
using Membership.Client;
using Membership.Grpc.Unix;

namespace Membership.Cli.Run;

/// <summary>Opens connections to a daemon.</summary>
internal interface IDaemonConnector
{
    /// <summary>Connects to a daemon, or throws a <see cref="CliException"/> that explains why it cannot.</summary>
    Task<MembershipClient> ConnectAsync(MembershipClientOptions options, CancellationToken cancellationToken);

    /// <summary>Returns the ID of the process that listens on a socket, or null if the kernel does not report it.</summary>
    int? GetListenerProcessId(string socket);
}

/// <summary>Connects to a daemon over its Unix socket, or over mutual TLS if the options specify TLS files.</summary>
/// <param name="environment">
/// Reads <c>MBR_DAEMON_UID</c>, a user ID that the daemon may run as in addition to root and the current user.
/// </param>
internal sealed class DaemonConnector(Func<string, string?> environment) : IDaemonConnector
{
    public async Task<MembershipClient> ConnectAsync(MembershipClientOptions options, CancellationToken cancellationToken)
    {
        if (options.Tls is { } files)
        {
            // Of several daemons, some may be down.
            if (!options.Endpoint.Contains(',', StringComparison.Ordinal))
                await RemoteDaemonProbe.CheckAsync(new Uri(options.Endpoint), files, cancellationToken);
            return MembershipClient.Create(options);
        }
        var trusted = ReadTrustedUsers();
        var socket = options.Endpoint;
        await SocketProbe.ConnectAsync(
            socket, $"{Environment.UserName} (uid {UnixPeer.OwnUserId.ToString(CultureInfo.InvariantCulture)})", cancellationToken);
        return MembershipClient.Create(options with { Endpoint = DaemonSocket.ToEndpoint(socket), TrustedServerUsers = trusted });
    }

    public int? GetListenerProcessId(string socket) => RemoteDaemonProbe.IsRemote(socket) ? null : SocketProbe.GetListenerProcessId(socket);

    private IReadOnlyCollection<uint> ReadTrustedUsers()
    {
        try
        {
            return DaemonSocket.ReadTrustedUsers(environment);
        }
        catch (FormatException error)
        {
            throw new CliException(
                ErrorCatalogue.InvalidCommandLine, ("problem", error.Message), ("help", "id -u membershipd for the user ID"));
        }
    }
}
