using Membership.KeeperContract;

namespace Membership.Keeper.Copies;

/// <summary>
/// The operations on one node's copy of synchronously replicated data. <see cref="ReplicatedCopy"/> decides when to call them.
/// </summary>
/// <remarks>
/// Calls are sequential, except for <see cref="ForceStop"/>. A method throws <see cref="ResourceException"/> if it fails, and must leave
/// the data safe wherever it is cancelled.
/// </remarks>
internal interface IReplicatedData
{
    /// <summary>Brings the copy up as a secondary without an upstream.</summary>
    Task StartAsync(CancellationToken cancellationToken);

    /// <summary>Takes over a copy that the previous keeper ran, without changing its role.</summary>
    Task AdoptAsync(CancellationToken cancellationToken);

    /// <summary>Examines the copy, and repairs what needs no decision of the cluster, such as a dropped connection.</summary>
    /// <exception cref="ResourceException">The copy has failed, and its run must end.</exception>
    Task<CopyObservation> ObserveAsync(CancellationToken cancellationToken);

    /// <summary>Completes when the next observation is due.</summary>
    Task WaitForChangeAsync(CancellationToken cancellationToken);

    /// <inheritdoc cref="CopyAction.Claim"/>
    Task ClaimAsync(KeeperCommand.OrderCopy order, CancellationToken cancellationToken);

    /// <inheritdoc cref="CopyAction.Promote"/>
    /// <param name="report">Reports why the promotion takes long.</param>
    Task PromoteAsync(ulong identity, Action<CopyObservation> report, CancellationToken cancellationToken);

    /// <inheritdoc cref="CopyAction.WaitFor"/>
    Task WaitForAsync(CopyWaitSet waitSet, CancellationToken cancellationToken);

    /// <inheritdoc cref="CopyAction.Verify"/>
    Task VerifyAsync(CopyWaitSet waitSet, CopyReference copy, CancellationToken cancellationToken);

    /// <inheritdoc cref="CopyAction.Prepare"/>
    void Prepare()
    {
    }

    /// <summary>Returns what remains true of an observation once the copy has failed or is being demoted.</summary>
    CopyObservation Withdraw(CopyObservation observation) => observation;

    /// <summary>Carries out an order to resume, follow or rebuild.</summary>
    /// <param name="report">Reports a change of the state while the order is in progress.</param>
    Task FollowAsync(KeeperCommand.OrderCopy order, uint primary, Action<CopyObservation> report, CancellationToken cancellationToken);

    /// <inheritdoc cref="CopyAction.DiscardReplaced"/>
    Task DiscardReplacedAsync(CancellationToken cancellationToken);

    /// <summary>Ends the primary role, so that the copy accepts no write afterwards. Does nothing on a secondary.</summary>
    Task DemoteAsync(TimeSpan timeout);

    /// <summary>Stops the copy, also if it is still the primary.</summary>
    Task StopAsync(TimeSpan timeout);

    /// <summary>Reports that the lease has expired. Must not block.</summary>
    void ForceStop();
}
