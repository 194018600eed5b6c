using Membership.KeeperContract;
using Membership.ResourceTypes;

namespace Membership.Supervision;

/// <summary>What the host reports about one run. The host has removed all secrets from the texts.</summary>
public abstract record RunEvent
{
    private RunEvent()
    {
    }

    /// <summary>The host has identified what the resource occupies.</summary>
    public sealed record ClaimsResolved(IReadOnlyList<ResourceClaim> Claims) : RunEvent;

    /// <summary>The host has looked for processes on the resource's disk that the cluster did not start.</summary>
    /// <param name="Obstacle">Names them, or says why they are unknown. Null if there are none.</param>
    public sealed record DiskChecked(string? Obstacle) : RunEvent;

    /// <summary>The start action waits, because a router outside the cluster is the master.</summary>
    public sealed record WaitsAsBackup(string Reason) : RunEvent;

    /// <summary>The start action or the adoption has succeeded.</summary>
    public sealed record Started(bool HasHealthCheck) : RunEvent;

    /// <summary>The wait for the next health check has ended.</summary>
    public sealed record CheckDue : RunEvent;

    /// <summary>A health check has ended.</summary>
    public sealed record Checked(HealthCheckResult Result) : RunEvent;

    /// <summary>Something has changed that the host adds to the run's record in the state file.</summary>
    public sealed record HostFactsChanged : RunEvent;

    /// <summary>An action before the stop has failed, or has been cancelled.</summary>
    public sealed record ActionFailed(RunFailureKind Kind, string Reason) : RunEvent;

    /// <summary>The resource has ended by itself. This is not the result of an action.</summary>
    /// <param name="HasYielded">A router outside the cluster has taken over, which is no failure.</param>
    /// <param name="Kind">How the resource has failed, unless it has yielded.</param>
    public sealed record Exited(string Reason, bool HasYielded = false, RunFailureKind Kind = RunFailureKind.Exited) : RunEvent;

    /// <summary>The host has looked for processes that the freeze has missed.</summary>
    /// <param name="HasEscapedProcesses">A process of the resource runs outside the frozen cgroups.</param>
    public sealed record FreezeVerified(bool HasEscapedProcesses) : RunEvent;

    /// <summary>Nothing that the run has started is left.</summary>
    /// <param name="Remark">What the operator should know beyond the cause of the stop.</param>
    /// <param name="IsInDoubt">A copy that the run did not start may be active.</param>
    public sealed record Stopped(string? Remark = null, bool IsInDoubt = false) : RunEvent;

    /// <summary>One attempt to stop the resource has failed.</summary>
    /// <param name="SurvivesFencing">A power cut would not end the failure.</param>
    public sealed record StopFailed(string Reason, bool SurvivesFencing = false) : RunEvent;

    /// <summary>The keeper's own work for the resource has ended.</summary>
    public sealed record Released : RunEvent;

    /// <summary>The host has collected the details of a failure.</summary>
    /// <param name="Details">A suffix for the reason of the failure.</param>
    public sealed record Diagnosed(string Details, bool LacksPrerequisites) : RunEvent;

    /// <summary>The prerequisite whose absence ended the run is back.</summary>
    public sealed record PrerequisitesRestored : RunEvent;
}
