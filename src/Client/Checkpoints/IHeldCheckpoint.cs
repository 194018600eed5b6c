namespace Membership.Client;

/// <summary>The checkpoint of a lock, opened by its holder. No earlier holder can change it any more.</summary>
/// <remarks>Await each change before starting the next. Failures throw <see cref="CheckpointException"/>.</remarks>
public interface IHeldCheckpoint
{
    /// <summary>The value that was found on opening, or last written successfully. Empty if there is none.</summary>
    ReadOnlyMemory<byte> Value { get; }

    /// <summary>Replaces the value, and returns once it is durable. After a failure or cancellation, it is safe to write again.</summary>
    /// <param name="value">The value, at most <see cref="Checkpoint.ValueBytesMax"/> bytes.</param>
    /// <param name="cancellationToken">Cancels the wait, but not the write.</param>
    Task WriteAsync(ReadOnlyMemory<byte> value, CancellationToken cancellationToken = default);

    /// <summary>Deletes the checkpoint. Open it again before any further write.</summary>
    Task DeleteAsync(CancellationToken cancellationToken = default);
}
