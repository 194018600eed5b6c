using Membership.KeeperContract;
using Membership.Linux;

namespace Membership.Keeper.Resources;

/// <summary>A resource that may occupy things that only this host can identify.</summary>
internal interface IResolvesClaims
{
    /// <summary>Whether it does so with its settings.</summary>
    bool ResolvesClaims { get; }

    /// <summary>Identifies them, without changing anything. Called before the start, or beside the checks after an adoption.</summary>
    /// <exception cref="ResourceException">The host gives no answer.</exception>
    Task<IReadOnlyList<ResourceClaim>> ResolveClaimsAsync(CancellationToken cancellationToken);
}

/// <summary>A resource whose start may find it running already.</summary>
internal interface IMayRunBeforeStart
{
    /// <summary>Whether its status reported running before the start. Persisted for the next keeper.</summary>
    bool RanBeforeStart { get; }
}

/// <summary>A resource whose service manager also refuses to start it without its mounts.</summary>
internal interface IHasMountConditions
{
    /// <summary>Removes the conditions of an earlier configuration, which would prevent the start.</summary>
    Task DropConditionsExceptAsync(IReadOnlyList<string> mountPoints);
}

/// <summary>A resource that holds a network address, which other hosts may claim too.</summary>
internal interface IHoldsAddress
{
    /// <summary>A description of another host's claim to the address, or null if there is none. Thread-safe.</summary>
    string? AddressConflict { get; }

    /// <summary>Whether the resource ended because a router outside the cluster took over, which is no failure.</summary>
    bool HasYielded { get; }

    /// <summary>The kind of the resource's failure, if it is more specific than that of the action that failed.</summary>
    RunFailureKind? Failure { get; }

    /// <summary>Registers a callback for when another host claims the address. Thread-safe.</summary>
    void OnAddressConflict(Action callback);

    /// <summary>Registers a callback that the start calls with the reason while it waits as a backup router.</summary>
    void OnBackup(Action<string> callback);

    /// <summary>
    /// Announces the address again, because clients may have learned another location. Thread-safe, non-blocking and valid at any time.
    /// </summary>
    void AnnounceAddress();

    /// <summary>Called when the stop has been requested, before it is saved and begins. Thread-safe and non-blocking.</summary>
    void OnStopRequested();
}

/// <summary>A resource that decides when its next health check is worthwhile.</summary>
internal interface ISchedulesChecks
{
    /// <summary>Waits for the check interval, or less if something suggests an earlier check.</summary>
    Task WaitForNextCheckAsync(TimeSpan interval, TimeProvider time, CancellationToken cancellationToken);
}

/// <summary>A resource whose checks and timeouts can change while it runs.</summary>
internal interface IChangesChecks
{
    /// <summary>Takes over settings that differ only in <see cref="ResourceDescriptor.TakeChecks"/>. No action is in progress.</summary>
    void SetChecks(string json);
}

/// <summary>A resource that tolerates some failed health checks.</summary>
internal interface IReportsFrequentFailures
{
    /// <summary>A description of health checks that fail often without failing the resource, or null. Thread-safe.</summary>
    string? FrequentFailures { get; }
}

/// <summary>A resource whose check only returns the latest result of a loop of its own.</summary>
internal interface IChecksInBackground
{
    /// <summary>How long the loop's check in progress has lasted, or zero if there is none. Thread-safe.</summary>
    TimeSpan CheckDuration { get; }
}

/// <summary>A resource that checks whether its file system takes writes.</summary>
internal interface IReportsWriteFaults
{
    /// <summary>Why the file system takes no writes, if that is nothing that a restart or a move would repair.</summary>
    string? WriteFault { get; }
}

/// <summary>A resource that has details about a failure which take time to collect.</summary>
internal interface IExplainsFailures
{
    /// <summary>Returns a suffix for the reason of the failure. Runs concurrently with the stop, and does not throw.</summary>
    Task<string> ReadFailureDetailsAsync();
}

/// <summary>A resource whose programs write to a journal instead of the keeper's pipe.</summary>
internal interface IHasJournal
{
    /// <summary>Returns the run's last lines, each with its line feed. For one caller at a time, also after the run has ended.</summary>
    /// <param name="until">The end of the run, or null while it lasts.</param>
    /// <exception cref="ResourceException">The journal cannot be read in time.</exception>
    Task<string> ReadJournalAsync(DateTimeOffset? until);
}

/// <summary>A resource whose stop command would wait in vain for processes that a signal has stopped.</summary>
internal interface IContinuesProcesses
{
    /// <summary>Continues those processes.</summary>
    void Resume();
}

/// <summary>A resource with a stop timeout of its own, which may exceed the one given to <see cref="IResource.StopAsync"/>.</summary>
internal interface IHasOwnStopTimeout
{
    /// <summary>Whether a stop is still within that timeout. The resource is not reported as stuck meanwhile. Thread-safe.</summary>
    bool IsStoppingGracefully { get; }

    /// <summary>What is left of that timeout, or null before the stop has begun. Thread-safe.</summary>
    TimeSpan? StopTimeLeft { get; }
}

/// <summary>A resource whose forced stop may wait for a process that the keeper does not kill, such as <c>ExecStop=</c>.</summary>
internal interface IExplainsSlowStop
{
    /// <summary>The reason why the stop has not finished after its timeout, or null if it is unknown. Thread-safe.</summary>
    string? OverdueStopReason { get; }

    /// <summary>The time limit that the graceful stop has exceeded, or null.</summary>
    TimeSpan? ForcedAfter { get; }
}

/// <summary>A resource whose own stop timeout can be cut short.</summary>
internal interface ILimitsStop
{
    /// <summary>Like <see cref="IResource.StopAsync"/>, with an upper limit that also applies to the resource's own timeout.</summary>
    Task StopWithinAsync(TimeSpan timeout, TimeSpan limit);
}

/// <summary>A resource whose ordinary stop undoes only its own start.</summary>
internal interface IStopsUnmanaged
{
    /// <summary>Stops a copy that the cluster did not start. It is the only call that such an object gets.</summary>
    Task StopUnmanagedAsync(TimeSpan timeout);
}

/// <summary>A resource for which the keeper has tasks, pipes or files of its own.</summary>
internal interface IAbandonable
{
    /// <summary>Ends the keeper's own work, and leaves the resource as it is. Called instead of a stop, or after a failed one.</summary>
    Task AbandonAsync();
}

/// <summary>A resource that can be suspended by freezing its cgroups.</summary>
internal interface IFreezable
{
    /// <summary>Returns the cgroups whose freezing halts all work of the running resource. Empty if it must not be frozen.</summary>
    IReadOnlyList<ControlGroup> FindCgroupsToFreeze();

    /// <summary>Returns whether a process of the resource runs outside the cgroups that were frozen. Thread-safe.</summary>
    bool HasEscapedProcesses();
}

/// <summary>A resource whose processes a service manager may have started, so that they do not descend from the keeper.</summary>
internal interface IHasUnits
{
    /// <summary>The cgroups of its units, as far as they are known. Thread-safe.</summary>
    IEnumerable<ControlGroup> UnitCgroups { get; }
}

/// <summary>A resource whose workload may be beyond the reach of the keeper, as a container is that a unit controls.</summary>
internal interface IMayHaveExternalWorkload
{
    /// <summary>Returns the time limit of the stop if that is so, and otherwise null. Thread-safe, and must not block.</summary>
    /// <param name="timeout">The stop timeout of the run.</param>
    TimeSpan? GetExternalStopLimit(TimeSpan timeout);
}

/// <summary>A resource that can still write after <see cref="IResource.ForceStop"/>.</summary>
internal interface IObservesSupersession
{
    /// <summary>Reports that another node has taken the resource over. Thread-safe, and must not block.</summary>
    void OnSuperseded();
}

/// <summary>A resource that has to watch its cgroups while they are frozen.</summary>
internal interface IObservesFreeze
{
    /// <summary>Reports that the resource is frozen, until its lease is restored or it is forced to stop. Must not block.</summary>
    void OnFrozen();
}

/// <summary>A resource that has to act when its suspension ends.</summary>
internal interface IObservesLeaseRestored
{
    /// <summary>Reports that a suspension has ended under the lease with this expiry count. Thread-safe, and must not block.</summary>
    void OnLeaseRestored(long expiryCount);
}
