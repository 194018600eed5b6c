using System.Collections;

namespace Membership.Client;

/// <summary>
/// A handle to several locks acquired together, in request order. They are held until the handle is disposed or all are lost.
/// </summary>
public sealed class HeldLocks : IReadOnlyList<HeldLock>, IHeldLocks
{
    private readonly IReadOnlyList<HeldLock> _locks;
    private readonly Lazy<CancellationToken> _lost;

    internal HeldLocks(IReadOnlyList<HeldLock> locks)
    {
        _locks = locks;
        foreach (var held in locks.Skip(1)) held.JoinWorkOf(locks[0]);

        // Register with every lock, because one that is released individually no longer reports a loss.
        _lost = new Lazy<CancellationToken>(CreateLostToken);
    }

    /// <inheritdoc/>
    public int Count => _locks.Count;

    /// <summary>
    /// A token that is canceled when the locks are lost, which happens to all of them at once. See <see cref="HeldLock.Lost"/>.
    /// </summary>
    public CancellationToken Lost => _lost.Value;

    /// <inheritdoc/>
    public HeldLock this[int index] => _locks[index];

    /// <summary>Gets the lock with the given name.</summary>
    public HeldLock this[string name] =>
        _locks.FirstOrDefault(held => held.Name == name) ?? throw new KeyNotFoundException($"{name} is not one of these locks");

    IReadOnlyList<IHeldLock> IHeldLocks.Locks => _locks;

    IHeldLock IHeldLocks.this[string name] => this[name];

    /// <inheritdoc/>
    public IEnumerator<HeldLock> GetEnumerator() => _locks.GetEnumerator();

    /// <inheritdoc/>
    IEnumerator IEnumerable.GetEnumerator() => GetEnumerator();

    /// <summary>Releases all the locks and returns immediately.</summary>
    /// <inheritdoc cref="HeldLock.DisposeAsync" path="/exception"/>
    public ValueTask DisposeAsync()
    {
        HeldLock? lost = null;
        foreach (var held in _locks)
        {
            if (!held.Release()) lost ??= held;
        }

        return lost?.ReportUnhandledLoss() ?? ValueTask.CompletedTask;
    }

    private CancellationToken CreateLostToken()
    {
        var source = new CancellationTokenSource();
        return _locks.All(held => held.TryCancelOnLoss(source)) ? source.Token : new CancellationToken(canceled: true);
    }
}
