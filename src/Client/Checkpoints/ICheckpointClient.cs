namespace Membership.Client;

/// <summary>Reads and writes checkpoints: small named values that survive a power loss of all nodes.</summary>
/// <remarks>
/// All operations are linearizable. They are retried across view changes and lost connections until
/// <see cref="MembershipClientOptions.CallTimeout"/> has passed, and then throw <see cref="CheckpointException"/>. A canceled change may
/// still take effect. The holder of a lock uses <see cref="HeldLock.OpenCheckpointAsync"/> instead.
/// </remarks>
public interface ICheckpointClient
{
    /// <summary>Reads a checkpoint. Returns null if it does not exist.</summary>
    Task<Checkpoint?> GetAsync(string name, CancellationToken cancellationToken = default);

    /// <summary>Reads all checkpoints whose names start with the prefix, sorted by name.</summary>
    Task<IReadOnlyList<Checkpoint>> ListAsync(string prefix = "", CancellationToken cancellationToken = default);

    /// <summary>Creates or replaces a checkpoint, and returns it with its new version.</summary>
    /// <param name="name">The name, 1 to 255 bytes of UTF-8.</param>
    /// <param name="value">The value, at most <see cref="Checkpoint.ValueBytesMax"/> bytes.</param>
    /// <param name="expectedVersion">The current version, or 0 if the checkpoint must not exist.</param>
    /// <param name="token">A fencing token, which must be at least the stored one.</param>
    /// <param name="cancellationToken">Cancels the wait, but not the write.</param>
    Task<Checkpoint> PutAsync(
        string name, ReadOnlyMemory<byte> value, ulong expectedVersion, ulong token = 0, CancellationToken cancellationToken = default);

    /// <summary>Deletes a checkpoint. A holder with an earlier token cannot create it again.</summary>
    /// <param name="name">The name.</param>
    /// <param name="expectedVersion">The current version.</param>
    /// <param name="token">A fencing token, which must be at least the stored one.</param>
    /// <param name="cancellationToken">Cancels the wait, but not the deletion.</param>
    Task DeleteAsync(string name, ulong expectedVersion, ulong token = 0, CancellationToken cancellationToken = default);
}
