namespace Membership.Client;

/// <summary>The work of one shard, which runs in one process of the cluster at a time. Register it with <c>AddClusterShards</c>.</summary>
public interface IShardWorker
{
    /// <summary>Does the shard's work until canceled, and must then return promptly. The shard moves only after it has returned.</summary>
    /// <remarks>If the method returns or throws earlier, the lock is released, and this process requests it again after a delay.</remarks>
    /// <param name="shard">The shard and its lock.</param>
    /// <param name="cancellationToken">Canceled when the shard must move, its lock is lost or the host stops.</param>
    Task RunAsync(Shard shard, CancellationToken cancellationToken);
}
