using System.Diagnostics.CodeAnalysis;

namespace Membership.Client;

/// <summary>Starts replicas of shared state. A replica stops when it or its client is disposed.</summary>
public static class ReplicaClientExtensions
{
    /// <summary>Starts a replica, and returns once it has loaded the state and is listed.</summary>
    /// <remarks>There is no time limit. <see cref="MembershipClientOptions.Warning"/> receives the cause of a long wait.</remarks>
    /// <param name="client">The client whose daemon the replica uses.</param>
    /// <param name="name">The name of the state: 1 to 200 bytes of UTF-8 without control characters.</param>
    /// <param name="options">The settings of this replica.</param>
    /// <param name="cancellationToken">Cancels the wait and stops the replica.</param>
    public static Task<Replica<TState, TResult>> ReplicateAsync<TState, TResult>(
        this MembershipClient client, string name, ReplicaOptions? options = null, CancellationToken cancellationToken = default)
        where TState : class, IReplicatedState<TState, TResult>, new() =>
        WhenReadyAsync(new Replica<TState, TResult>(client, name, options, awaitsDaemon: false), cancellationToken);

    /// <summary>Starts a replica of a dictionary, as <see cref="ReplicateAsync"/> does. <see cref="ValueCodec"/> has codecs.</summary>
    public static Task<ReplicatedDictionary<TValue>> ReplicateDictionaryAsync<TValue>(
        this MembershipClient client, string name, IValueCodec<TValue> codec, ReplicaOptions? options = null,
        CancellationToken cancellationToken = default) =>
        WhenReadyAsync(new ReplicatedDictionary<TValue>(client, name, codec, options, awaitsDaemon: false), cancellationToken);

    /// <summary>Starts a replica of a dictionary whose values are serialized as JSON by reflection.</summary>
    [RequiresUnreferencedCode(ValueCodec.ReflectionWarning), RequiresDynamicCode(ValueCodec.ReflectionWarning)]
    public static Task<ReplicatedDictionary<TValue>> ReplicateDictionaryAsync<TValue>(
        this MembershipClient client, string name, ReplicaOptions? options = null, CancellationToken cancellationToken = default) =>
        client.ReplicateDictionaryAsync(name, ValueCodec.JsonByReflection<TValue>(), options, cancellationToken);

    private static async Task<T> WhenReadyAsync<T>(T replica, CancellationToken cancellationToken) where T : IReplica
    {
        try
        {
            await replica.WaitUntilReadyAsync(cancellationToken).ConfigureAwait(false);
            return replica;
        }
        catch
        {
            await replica.DisposeAsync().ConfigureAwait(false);
            throw;
        }
    }
}
