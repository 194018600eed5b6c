using Membership.Configuration;

namespace Membership.Daemon.Keeper;

/// <summary>Connects a running daemon to its keeper, before a reload announces the first resource or fence device.</summary>
internal interface IKeeperActivation
{
    /// <summary>True if resources may be announced without a call to <see cref="ActivateAsync"/>.</summary>
    bool IsComplete { get; }

    /// <summary>
    /// Waits until the keeper has reported or counts as unresponsive. Returns null, or the reason that the file must not be announced.
    /// Cancellation ends only the wait.
    /// </summary>
    Task<string?> ActivateAsync(ClusterConfiguration file, CancellationToken cancellationToken);
}
