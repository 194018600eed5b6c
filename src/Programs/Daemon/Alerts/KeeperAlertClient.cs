using System.Net.Sockets;
using Membership.KeeperContract;

namespace Membership.Daemon.Alerts;

/// <summary>Has the keeper run a receiver's program. Each request has its own connection, so it delays no resource command.</summary>
/// <param name="directory">The directory that contains the keeper's socket.</param>
/// <param name="launchKeeper">Called when no keeper is listening.</param>
internal sealed class KeeperAlertClient(string directory, Action launchKeeper, TimeProvider time)
{
    private static readonly TimeSpan ReconnectDelay = TimeSpan.FromMilliseconds(200);

    private readonly Lock _launching = new();

    /// <summary>Returns null if the program succeeded, or else the reason. Waits for a keeper until cancelled.</summary>
    public async Task<string?> RunAsync(KeeperCommand.Alert alert, CancellationToken cancellationToken)
    {
        try
        {
            await using var link = await ConnectAsync(cancellationToken);

            // The write blocks if the keeper is frozen.
            await link.SendAsync(alert, cancellationToken).AsTask().WaitAsync(cancellationToken);
            return await link.ReadAsync(cancellationToken).FirstOrDefaultAsync(cancellationToken) switch
            {
                KeeperEvent.AlertResult result => result.Error,
                null => "the keeper closed the connection before the program had finished",
                var other => other.DescribeAsError(),
            };
        }
        catch (ArgumentOutOfRangeException)
        {
            return $"{directory} is too long for a socket path. Choose another with --keeper-dir DIR";
        }
    }

    private async Task<KeeperConnection> ConnectAsync(CancellationToken cancellationToken)
    {
        while (true)
        {
            try
            {
                return await KeeperConnection.ConnectAsync(directory, cancellationToken);
            }
            catch (SocketException)
            {
                lock (_launching) launchKeeper();
                await Task.Delay(ReconnectDelay, time, cancellationToken);
            }
        }
    }
}
