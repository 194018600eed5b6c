using Membership.KeeperContract;

namespace Membership.Supervision;

/// <summary>The resource of one run, as the core sees it. No member may block or call the <see cref="Supervisor"/>.</summary>
/// <remarks>
/// A method named Begin... starts an action, which has exactly one result for <see cref="Supervisor.OnRunEvent"/>. Before the stop, that
/// may be <see cref="RunEvent.ActionFailed"/>. The other methods act at once, even while the state file is being written.
/// </remarks>
public interface IRunEffects
{
    /// <summary>Whether the resource may occupy things that only this host can identify.</summary>
    bool ResolvesClaims { get; }

    /// <summary>Read again and again, because an adapter may learn it only from its agent or service manager.</summary>
    TimeSpan StartTimeout { get; }

    /// <summary>Whether a stop is still within a time limit of the resource's own, which may exceed the stop timeout.</summary>
    bool IsStoppingGracefully { get; }

    /// <summary>What is left of that limit, or null if the resource has none or its stop action has not begun.</summary>
    TimeSpan? StopTimeLeft { get; }

    /// <summary>The reason why the stop has not finished after its timeout, or null if it is unknown.</summary>
    string? OverdueStopReason { get; }

    /// <summary>The time limit of the stop commands, if neither a freeze nor a kill reaches the workload. Otherwise null.</summary>
    TimeSpan? ExternalStopLimit { get; }

    /// <summary>Whether this keeper or an earlier one has frozen any process of the run.</summary>
    bool IsFrozen { get; }

    /// <summary>Whether another program has thawed them, as systemd does before it reloads, starts or stops a unit.</summary>
    bool WasThawed { get; }

    /// <summary>Results in <see cref="RunEvent.ClaimsResolved"/>. Only <see cref="Kill"/> cancels it.</summary>
    void BeginResolveClaims();

    /// <summary>Results in <see cref="RunEvent.DiskChecked"/>. Nothing cancels it, and the end of the run does not wait for it.</summary>
    void BeginCheckDisk();

    /// <summary>Results in <see cref="RunEvent.Started"/>. Claims that are still unknown are then resolved in the background.</summary>
    void BeginStart();

    /// <summary>Like <see cref="BeginStart"/>, for a resource that an earlier keeper has started.</summary>
    void BeginAdopt();

    /// <summary>Results in <see cref="RunEvent.CheckDue"/>, after the resource's check interval or the limit at the latest.</summary>
    void BeginWaitForCheck(TimeSpan? limit);

    /// <summary>Results in <see cref="RunEvent.Checked"/>.</summary>
    void BeginCheck();

    /// <summary>Results in <see cref="RunEvent.Stopped"/> or <see cref="RunEvent.StopFailed"/>.</summary>
    /// <param name="release">Not null if the operator may have stopped or replaced the service during this hold.</param>
    void BeginStop(StopCause cause, KeeperCommand.SetHold? release);

    /// <summary>Waits for a stop in progress, and then lets the resource alone. Results in <see cref="RunEvent.Released"/>.</summary>
    void BeginRelease();

    /// <summary>Results in <see cref="RunEvent.Diagnosed"/>.</summary>
    void BeginDiagnose();

    /// <summary>Results in <see cref="RunEvent.FreezeVerified"/>. Runs beside any other action.</summary>
    void BeginVerifyFreeze();

    /// <summary>Ends the wait of <see cref="BeginWaitForCheck"/> early.</summary>
    void EndWait();

    /// <summary>Cancels the start, wait or check in progress, if any. None of them follows.</summary>
    void Cancel();

    void SetHold(bool isOnHold);

    /// <summary>Ends what the resource does without a graceful stop, and makes a later start fail.</summary>
    void Kill();

    /// <summary>Precedes <see cref="Kill"/> if another node has taken over. Nothing may reach the resource's storage any more.</summary>
    void OnSuperseded();

    /// <summary>Returns false unless all cgroups of the resource are frozen now.</summary>
    bool TryFreeze();

    void Thaw();

    /// <summary>Thaws the resource or unblocks its traffic, under the lease with this count.</summary>
    void Resume(long expiryCount);

    /// <summary>Reports that the run has another name and number.</summary>
    void OnRenamed();

    /// <summary>
    /// Reports the end of the run. While <see cref="Supervisor.AwaitsPrerequisites"/>, the host keeps watching for
    /// <see cref="RunEvent.PrerequisitesRestored"/>.
    /// </summary>
    void OnEnded();
}
