using Membership.ResourceTypes;

namespace Membership.Failover.Local;

/// <summary>The commands sent to the keeper for one start of a resource, and the keeper's reports about it.</summary>
/// <param name="startNumber">The number of the start.</param>
/// <param name="isExclusive">The exclusivity stated by the first start command or by an inventory; null if there is none.</param>
internal sealed class KeeperEntry(ulong startNumber, bool? isExclusive)
{
    private bool? _confirmedExclusivity = isExclusive;

    public ulong StartNumber => startNumber;

    public bool Runs { get; set; }

    /// <summary>The keeper has been told to stop the resource.</summary>
    public bool IsStopping { get; set; }

    /// <summary>The keeper has been told to kill the resource, because another node has taken it over.</summary>
    public bool IsSuperseded { get; set; }

    /// <summary>The keeper has been told to end the run without a stop.</summary>
    public bool IsAbandoned { get; set; }

    /// <summary>The claims that the keeper has resolved; null if it has reported none.</summary>
    public IReadOnlyList<ResourceClaim>? Claims { get; set; }

    /// <summary>Those claims have been submitted in this view.</summary>
    public bool AreClaimsReported { get; set; }

    /// <summary>The keeper has been told that the resource is on hold.</summary>
    public bool IsOnHold { get; set; }

    /// <summary>The checks and timeouts last sent to the keeper; null for a run that is known from an inventory.</summary>
    public (string Settings, TimeSpan StopTimeout)? Checks { get; set; }

    /// <summary>The exclusivity that the keeper was last told; null if it need not be told or does not report it.</summary>
    public bool? RequestedExclusivity { get; set; } = isExclusive;

    /// <summary>The exclusivity that was submitted in this view and that the table does not have yet.</summary>
    public bool? ReportedExclusivity { get; set; }

    /// <summary>Returns the exclusivity that the keeper has confirmed. A resource that runs in a client needs no confirmation.</summary>
    public bool? GetConfirmedExclusivity(ResourceSpec? spec) =>
        spec is { Capabilities.RunsInClient: true } ? spec.Exclusive : _confirmedExclusivity;

    /// <summary>Records the keeper's answer to a start command, which also confirms that command's exclusivity.</summary>
    public void ConfirmRunning() => (Runs, _confirmedExclusivity) = (true, RequestedExclusivity);

    /// <summary>How the resource rides through an expiry of the lease.</summary>
    public EntryLeaseExpiry LeaseExpiry { get; init; } = new();
}
