using Membership.Replication;
using Membership.ResourceTypes;

namespace Membership.Failover;

/// <summary>An instance in the resource table, as it concerns one node.</summary>
/// <param name="Name">The instance name, by which operations and the keeper refer to it.</param>
/// <param name="Spec">Its resource in the active configuration.</param>
/// <param name="LastStartNumber">The number of its latest grant on any node.</param>
internal readonly record struct InstanceView(string Name, ResourceSpec Spec, ulong LastStartNumber)
{
    /// <summary>The node's grant; null if it has none or only a reserved one.</summary>
    public LocalGrant? Grant { get; init; }

    public bool IsHeld { get; init; }

    public bool IsRemoved { get; init; }

    /// <summary>The instance is running under a grant, on any node.</summary>
    public bool IsRunning { get; init; }

    /// <summary>Failures are on record for any node.</summary>
    public bool HasFailures { get; init; }

    /// <summary>Failures are on record for this node.</summary>
    public bool HasFailuresHere { get; init; }

    /// <summary>The instance has no target because of its failures.</summary>
    public bool HasFailedEverywhere { get; init; }

    /// <summary>The instance has failed everywhere, and an operator may be repairing it on its group's disk.</summary>
    public bool IsUnderRepair { get; init; }

    /// <summary>The instance runs on this node, and a node that it prefers could run it after the failback delay.</summary>
    public bool MayFailBack { get; init; }

    /// <summary>The instance is a follower that has not run for one check interval yet.</summary>
    public bool IsUnproven { get; init; }

    /// <inheritdoc cref="ResourceStatus.ProvenSettings"/>
    public string? ProvenSettings { get; init; }

    /// <summary>The claims that the table has from a keeper: for the node's grant if there is one, or else for the next grant.</summary>
    public IReadOnlyList<ResourceClaim>? ResolvedClaims { get; init; }

    /// <summary>The table records a copy without a grant on this node.</summary>
    public bool IsUnmanagedHere { get; init; }

    /// <summary>That copy is of an exclusive unit that runs on another node, so it has got past its gate.</summary>
    public bool IsSurplusHere { get; init; }

    /// <summary>
    /// If the instance is unmanaged or not probed on this node, the position from which a probe must have begun to end that doubt.
    /// During a hold the doubt outlasts every probe.
    /// </summary>
    public LogPosition? ProbeWantedFrom { get; init; }

    /// <summary>The service becomes exclusive only after this node has reported that it has no copy.</summary>
    public bool AwaitsSurplusProbe { get; init; }

    /// <summary>Returns the instance with the health check that is in effect, for the keeper.</summary>
    public InstanceView WithCheckInEffect() => ProvenSettings is { } proven
        ? this with { Spec = Spec with { Settings = HealthCheckChange.WithCheckOf(Spec.Capabilities, Spec.Settings, proven) } }
        : this;
}

/// <summary>A node's grant for one instance, as its keeper must carry it out.</summary>
/// <param name="StartNumber">The number of the grant.</param>
/// <param name="Phase">The phase; never <see cref="GrantPhase.Reserved"/>.</param>
/// <param name="AwaitsDisks">The grant must not be carried out now: too few disks have it, or its definition has changed.</param>
/// <param name="IsExclusiveInKeeper">The table's record of the keeper's exclusive flag.</param>
internal readonly record struct LocalGrant(ulong StartNumber, GrantPhase Phase, bool AwaitsDisks, bool IsExclusiveInKeeper)
{
    /// <summary>The table's record of how long the instance may outlast the lease.</summary>
    public LeaseExpiryTerms Terms { get; init; }

    /// <inheritdoc cref="KeeperCommand.Start.Continues"/>
    public ulong ContinuedNumber { get; init; }

    /// <summary>The grant ends without a stop: the instance is forgotten, or an operator has confirmed that it has stopped.</summary>
    public bool IsAbandoned { get; init; }
}

/// <summary>The phases of a grant, in their usual order.</summary>
internal enum GrantPhase : byte
{
    /// <summary>Granted together with the instance that it runs with, and waiting for that one to run. No keeper knows of it.</summary>
    Reserved,

    Starting,

    Running,

    Stopping,

    /// <summary>The keeper reports that the instance does not stop.</summary>
    StopFailed,
}

/// <summary>The time for which a node's resources keep running after its daemon has exited.</summary>
/// <param name="Incarnation">The incarnation of the daemon that announced it.</param>
/// <param name="Milliseconds">The duration; 0 means until a daemon returns, for resources on hold.</param>
internal readonly record struct RestartLease(ulong Incarnation, uint Milliseconds);
