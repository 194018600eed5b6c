namespace Membership.Client;

/// <summary>Several locks acquired together: the mockable form of <see cref="HeldLocks"/>.</summary>
public interface IHeldLocks : IAsyncDisposable
{
    /// <summary>The locks, in request order.</summary>
    IReadOnlyList<IHeldLock> Locks { get; }

    /// <inheritdoc cref="HeldLocks.Lost"/>
    CancellationToken Lost { get; }

    /// <summary>Gets the lock with the given name.</summary>
    IHeldLock this[string name] { get; }
}
