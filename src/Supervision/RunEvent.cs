using Membership.ResourceTypes;

namespace Membership.Supervision;

/// <summary>What the host reports about one run. The host has removed all secrets from the texts.</summary>
public abstract record RunEvent
{
    private RunEvent()
    {
    }

    public sealed record ClaimsResolved(IReadOnlyList<ResourceClaim> Claims) : RunEvent;

    /// <summary>The start action waits, because a router outside the cluster is the master.</summary>
    public sealed record WaitsAsBackup(string Reason) : RunEvent;

    public sealed record Started(bool HasHealthCheck) : RunEvent;

    public sealed record CheckDue : RunEvent;

    public sealed record Checked(HealthCheckResult Result) : RunEvent;

    /// <summary>Something has changed that the host adds to the run's record in the state file.</summary>
    public sealed record HostFactsChanged : RunEvent;

    /// <summary>An action before the stop has failed, or has been cancelled.</summary>
    public sealed record ActionFailed(RunFailureKind Kind, string Reason) : RunEvent;

    /// <summary>The resource has ended by itself. This is not the result of an action.</summary>
    /// <param name="HasYielded">A router outside the cluster has taken over, which is no failure.</param>
    public sealed record Exited(string Reason, bool HasYielded = false) : RunEvent;

    /// <param name="HasEscapedProcesses">A process of the resource runs outside the frozen cgroups.</param>
    public sealed record FreezeVerified(bool HasEscapedProcesses) : RunEvent;

    /// <param name="Remark">What the operator should know beyond the cause of the stop.</param>
    /// <param name="IsInDoubt">A copy that the run did not start may be active.</param>
    public sealed record Stopped(string? Remark = null, bool IsInDoubt = false) : RunEvent;

    /// <param name="SurvivesFencing">A power cut would not end the failure.</param>
    public sealed record StopFailed(string Reason, bool SurvivesFencing = false) : RunEvent;

    public sealed record Released : RunEvent;

    /// <param name="Details">A suffix for the reason of the failure.</param>
    public sealed record Diagnosed(string Details, bool LacksPrerequisites) : RunEvent;

    public sealed record PrerequisitesRestored : RunEvent;
}
