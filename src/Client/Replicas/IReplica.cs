namespace Membership.Client;

/// <summary>This process's copy of a replicated state or dictionary. Disposing the last one parks it on the daemons' disks.</summary>
public interface IReplica : IAsyncDisposable
{
    /// <summary>The name of the state.</summary>
    string Name { get; }

    /// <summary>What the replica is doing or waiting for.</summary>
    ReplicaStatus Status { get; }

    /// <summary>Waits until the replica is listed and up to date. Throws <see cref="MembershipException"/> if it stops first.</summary>
    Task WaitUntilReadyAsync(CancellationToken cancellationToken = default);

    /// <summary>Waits until this copy has every write that was acknowledged before the call, so the next read is linearizable.</summary>
    /// <remarks>This costs as much as a write, and fails like one.</remarks>
    Task SynchronizeAsync(CancellationToken cancellationToken = default);
}
