using System.Collections;

namespace Membership.Client;

/// <summary>Several locks that this program has, in the order in which it asked for them, until it disposes this object or loses them all.</summary>
public sealed class HeldLocks : IReadOnlyList<HeldLock>, IAsyncDisposable
{
    private readonly IReadOnlyList<HeldLock> _locks;
    private readonly Lazy<CancellationToken> _lost;

    internal HeldLocks(IReadOnlyList<HeldLock> locks)
    {
        _locks = locks;

        // Of all: those that are given back one by one say nothing any more.
        _lost = new Lazy<CancellationToken>(CreateLost);
    }

    /// <inheritdoc/>
    public int Count => _locks.Count;

    /// <summary>Cancelled when the locks are lost: all at once, as <see cref="HeldLock.Lost"/>.</summary>
    public CancellationToken Lost => _lost.Value;

    /// <inheritdoc/>
    public HeldLock this[int index] => _locks[index];

    /// <summary>The lock of this name.</summary>
    public HeldLock this[string name] => _locks.FirstOrDefault(held => held.Name == name) ?? throw new KeyNotFoundException($"{name} is none of these locks");

    /// <inheritdoc/>
    public IEnumerator<HeldLock> GetEnumerator() => _locks.GetEnumerator();

    /// <inheritdoc/>
    IEnumerator IEnumerable.GetEnumerator() => GetEnumerator();

    /// <summary>Gives all of them back. Returns at once.</summary>
    public async ValueTask DisposeAsync()
    {
        foreach (var held in _locks) await held.DisposeAsync().ConfigureAwait(false);
    }

    private CancellationToken CreateLost()
    {
        var source = new CancellationTokenSource();
        return _locks.All(held => held.TryCancelOnLoss(source)) ? source.Token : new CancellationToken(canceled: true);
    }
}
