using Membership.Client.Replicas;

namespace Membership.Client;

/// <summary>This process's copy of a replicated state. Thread-safe.</summary>
/// <remarks>An acknowledged write survives as long as any one listed replica runs, or has stopped cleanly.</remarks>
/// <example>
/// <code>
/// await using var replica = await client.ReplicateAsync&lt;Stock, int&gt;("stock");
/// int left = await replica.WriteAsync(command);
/// int count = replica.Read(stock => stock.Count);
/// </code>
/// </example>
public sealed class Replica<TState, TResult> : IReplica where TState : class, IReplicatedState<TState, TResult>, new()
{
    private readonly StateDriver<TState, TResult> _driver;

    internal Replica(MembershipClient client, string name, ReplicaOptions? options, bool awaitsDaemon)
    {
        _driver = new StateDriver<TState, TResult>(client, name, options, awaitsDaemon);
        _driver.Start();
    }

    /// <inheritdoc/>
    public string Name => _driver.Name;

    /// <inheritdoc/>
    public ReplicaStatus Status => _driver.Status;

    /// <summary>Waits until all listed replicas hold a command, and returns the result or exception of the local <c>Apply</c>.</summary>
    /// <remarks>Writes are applied at most once and in call order. Those that are not awaited one by one are batched.</remarks>
    /// <param name="command">1 byte to 64 KiB, which are copied before this method returns.</param>
    /// <param name="cancellationToken">Cancels the wait. The write may still be applied.</param>
    /// <exception cref="ReplicatedWriteException">
    /// A limit was reached, <see cref="MembershipClientOptions.SendTimeout"/> has passed, or the replica has reloaded or stopped.
    /// </exception>
    public Task<TResult> WriteAsync(ReadOnlySpan<byte> command, CancellationToken cancellationToken = default)
    {
        if (command.IsEmpty) throw new ArgumentException("a command must not be empty", nameof(command));
        return command.Length <= ReplicaLimits.CommandBytesMax
            ? _driver.WriteAsync(command.ToArray(), cancellationToken)
            : Task.FromException<TResult>(ReplicatedWriteException.NotApplied(
                MembershipReason.LimitReached, $"The command has {command.Length} bytes; the limit is {ReplicaLimits.CommandBytesMax}."));
    }

    /// <summary>Reads the local copy, which may be stale but never goes back within a generation.</summary>
    /// <param name="read">Runs under the replica's lock. It must be quick, change nothing, and return nothing that will change.</param>
    /// <exception cref="MembershipException">The replica has never loaded the state, or has stopped.</exception>
    public T Read<T>(Func<TState, T> read)
    {
        ArgumentNullException.ThrowIfNull(read);
        return _driver.Read(read);
    }

    /// <summary>Waits until the local copy satisfies a condition.</summary>
    /// <remarks>The condition runs like a <see cref="Read"/>: after each run of writes, and at least four times a second.</remarks>
    public Task WaitUntilAsync(Func<TState, bool> condition, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(condition);
        return _driver.WaitUntilAsync(condition, cancellationToken);
    }

    /// <inheritdoc/>
    public Task WaitUntilReadyAsync(CancellationToken cancellationToken = default) => _driver.WaitUntilReadyAsync(cancellationToken);

    /// <inheritdoc/>
    public Task SynchronizeAsync(CancellationToken cancellationToken = default) => _driver.SynchronizeAsync(cancellationToken);

    /// <summary>Stops this replica and fails its outstanding writes. The last replica parks its copy, which may take 20 s.</summary>
    public ValueTask DisposeAsync() => _driver.DisposeAsync();
}
