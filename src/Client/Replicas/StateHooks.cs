namespace Membership.Client.Replicas;

/// <summary>Returns a hash of the key whose value a command may change, or null if no read needs to wait for the command.</summary>
internal delegate int? KeyOfCommand(ReadOnlySpan<byte> command);

/// <summary>What a state of the SDK itself needs beyond <see cref="IReplicatedState{TSelf, TResult}"/>.</summary>
/// <param name="Create">Creates the empty state.</param>
/// <param name="LoadAsync">Creates a state from a snapshot and its format.</param>
/// <param name="ScheduleOf">Returns the deadlines of a state's entries.</param>
internal sealed record StateHooks<TState>(
    Func<TState> Create, Func<Stream, int, Task<TState>> LoadAsync, Func<TState, ExpirySchedule> ScheduleOf)
{
    /// <summary>Called under the replica's lock at each tick, while this replica is active and the first listed. It may write.</summary>
    public Action<TState>? OnTickAsFirstReplica { get; init; }

    /// <inheritdoc cref="ReplicaPolicy.CreateFirstCommand"/>
    public Func<byte[]>? CreateFirstCommand { get; init; }

    /// <summary>Makes the state a cache: it is named <c>@cache/NAME</c>, has fresh local reads, and starts each generation empty.</summary>
    public KeyOfCommand? KeyOf { get; init; }
}
