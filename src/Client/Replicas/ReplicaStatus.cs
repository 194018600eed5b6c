namespace Membership.Client;

/// <summary>What a replica is doing or waiting for. Its writes complete only while it is <see cref="Active"/>.</summary>
public enum ReplicaPhase
{
    /// <summary>The replica has no connection to a daemon.</summary>
    Connecting,

    /// <summary>The replica's daemon has no quorum.</summary>
    AwaitingQuorum,

    /// <summary>The checkpoint with the list of replicas cannot be read or written.</summary>
    AwaitingCheckpoints,

    /// <summary>All listed replicas are absent or silent, and some may be alive.</summary>
    AwaitingReplicas,

    /// <summary>The replica is not listed yet, and gets the state from one that is.</summary>
    Loading,

    /// <summary>The replica was dropped, and the state now has a format that this program does not read.</summary>
    Outdated,

    /// <summary>The list already has 16 other replicas.</summary>
    TooManyReplicas,

    /// <summary>The replica is listed, and the list is changing.</summary>
    Recovering,

    /// <summary>Fewer than <see cref="ReplicaOptions.MinimumReplicas"/> are listed and present.</summary>
    TooFewReplicas,

    /// <summary>The replica is listed and commits writes.</summary>
    Active,

    /// <summary>The replica was disposed, or has failed for good.</summary>
    Stopped,

    /// <summary>The replica was dropped because it held up the writes of the others. It returns once it keeps up again.</summary>
    TooSlow,
}

/// <summary>The condition of a replica at one moment.</summary>
/// <param name="Phase">What the replica is doing or waiting for.</param>
/// <param name="IsListed">Whether the replica is, as far as it knows, one of those that hold every acknowledged write.</param>
/// <param name="Generation">The generation of the replica's copy, which changes with each loss of the state. 0 without a copy.</param>
/// <param name="Replicas">The number of listed replicas.</param>
/// <param name="Format">The highest format that commands may use. 0 without a copy.</param>
/// <param name="Description">The phase in words, with the way out of a wait. Do not match on it.</param>
public sealed record ReplicaStatus(ReplicaPhase Phase, bool IsListed, long Generation, int Replicas, int Format, string Description);
