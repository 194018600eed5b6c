using Membership.Client;

namespace Membership.Testing;

/// <summary>Finds an <c>Apply</c> that is not deterministic, and a <c>Save</c> or <c>LoadAsync</c> that loses data.</summary>
public static class ReplicaAssert
{
    /// <summary>Synchronizes replicas, and compares them with each other and with a freshly loaded copy. Do not write meanwhile.</summary>
    /// <param name="describe">Formats everything that must be equal, independently of <c>Save</c>.</param>
    /// <param name="replicas">One or more replicas of the same state.</param>
    /// <exception cref="InvalidOperationException">Two descriptions differ.</exception>
    public static async Task AgreeAsync<TState, TResult>(Func<TState, string> describe, params Replica<TState, TResult>[] replicas)
        where TState : class, IReplicatedState<TState, TResult>, new()
    {
        ArgumentNullException.ThrowIfNull(describe);
        if (replicas is not [var first, ..]) throw new ArgumentException("at least one replica is needed", nameof(replicas));
        foreach (var replica in replicas) await replica.SynchronizeAsync().ConfigureAwait(false);
        string expected = first.Read(describe);
        foreach (var replica in replicas) Compare("another replica", replica.Read(describe));

        int format = first.Status.Format;
        using var saved = new MemoryStream();
        await first.Read(state => state.Save(format))(saved).ConfigureAwait(false);
        using var source = new MemoryStream(saved.ToArray());
        Compare("a copy made by Save and LoadAsync", describe(await TState.LoadAsync(source, format).ConfigureAwait(false)));

        void Compare(string other, string found)
        {
            if (found != expected)
                throw new InvalidOperationException($"The first replica of {first.Name} has \"{expected}\", but {other} has \"{found}\".");
        }
    }
}
