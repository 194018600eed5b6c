namespace Membership.Client;

/// <summary>An acquired lock, released by disposing it: the mockable form of <see cref="HeldLock"/>.</summary>
public interface IHeldLock : IAsyncDisposable
{
    /// <inheritdoc cref="HeldLock.Name"/>
    string Name { get; }

    /// <inheritdoc cref="HeldLock.FencingToken"/>
    ulong FencingToken { get; }

    /// <inheritdoc cref="HeldLock.Lost"/>
    CancellationToken Lost { get; }

    /// <inheritdoc cref="HeldLock.IsHeld"/>
    bool IsHeld { get; }

    /// <inheritdoc cref="HeldLock.Value"/>
    ReadOnlyMemory<byte> Value { get; }

    /// <inheritdoc cref="HeldLock.IsValueInDoubt"/>
    bool IsValueInDoubt { get; }

    /// <inheritdoc cref="HeldLock.Write"/>
    void Write(ReadOnlyMemory<byte> value);   // Not a span, which mocking libraries cannot intercept.

    /// <inheritdoc cref="HeldLock.OpenCheckpointAsync"/>
    Task<IHeldCheckpoint> OpenCheckpointAsync(CancellationToken cancellationToken = default) =>
        throw new NotSupportedException($"{GetType().Name} does not implement {nameof(OpenCheckpointAsync)}");

    /// <inheritdoc cref="HeldLock.AcquireAlsoAsync(string, CancellationToken)"/>
    Task<IHeldLock> AcquireAlsoAsync(string name, CancellationToken cancellationToken = default);

    /// <inheritdoc cref="HeldLock.AcquireAlsoAsync(string, TimeSpan, CancellationToken)"/>
    Task<IHeldLock> AcquireAlsoAsync(string name, TimeSpan timeout, CancellationToken cancellationToken = default);
}
