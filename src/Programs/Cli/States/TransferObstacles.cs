using Membership.Client;
using Membership.Client.Replicas;

namespace Membership.Cli.States;

/// <summary>Learns from the heartbeats of unlisted replicas why they cannot load a state.</summary>
internal static class TransferObstacles
{
    /// <summary>An unlisted replica sends a heartbeat at every tick.</summary>
    private static readonly TimeSpan ListeningTime = 3 * ReplicaLimits.Tick;

    public static async Task<IEnumerable<string>> ListenAsync(MembershipClient daemon, string group, CancellationToken cancellationToken)
    {
        var obstacles = new SortedSet<string>(StringComparer.Ordinal);
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        limit.CancelAfter(ListeningTime);
        try
        {
            await foreach (var update in daemon.WatchGroupAsync(group, null, limit.Token))
            {
                if (TryDecode(update) is ReplicaMessage.Heartbeat { Obstacle.Length: > 0 } heartbeat)
                    obstacles.Add($"The last transfer to {heartbeat.Sender.Process} has failed. {heartbeat.Obstacle}");
            }
        }
        catch (Exception ended) when (ended is OperationCanceledException or MembershipException)
        {
            // The time is over, or this caller may not watch groups. The rest of the report does not depend on it.
            cancellationToken.ThrowIfCancellationRequested();
        }
        return obstacles;
    }

    public static ReplicaMessage? TryDecode(GroupUpdate update)
    {
        try
        {
            return update is GroupUpdate.Message message ? ReplicaMessage.Decode(message.Payload.Span, default).Message : null;
        }
        catch (InvalidDataException)
        {
            return null;   // Any client can send to the group.
        }
    }
}
