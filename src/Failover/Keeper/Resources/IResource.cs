using Membership.KeeperContract;
using Membership.Linux;

namespace Membership.Keeper.Resources;

/// <summary>
/// The operations that one resource type performs on the node. <see cref="Supervisor"/> decides when to call them.
/// </summary>
/// <remarks>Calls are sequential, except for <see cref="ForceStop"/>, <see cref="OnLeaseRestored"/> and where noted.</remarks>
internal interface IResource
{
    /// <summary>The interval between health checks, or null if the resource has no health check.</summary>
    TimeSpan? HealthCheckInterval { get; }

    /// <summary>The start timeout. If no health check has succeeded by then, the start has failed.</summary>
    TimeSpan StartTimeout { get; }

    /// <summary>Completes with a reason when the resource stops unexpectedly.</summary>
    Task<string> Ended { get; }

    /// <summary>The main process, which a restarted keeper needs to adopt the resource. Null if the run record is sufficient.</summary>
    ProcessKey? MainProcess { get; }

    /// <summary>
    /// Whether the service already reported running before the start. Persisted for the next keeper. See
    /// <see cref="StopAttempt.RanBeforeStart"/>.
    /// </summary>
    bool RanBeforeStart => false;

    /// <summary>Whether the resource may occupy things that only this host can identify.</summary>
    bool ResolvesClaims => false;

    /// <summary>Identifies them, without changing anything. Called before the start, or beside the checks after an adoption.</summary>
    /// <exception cref="ResourceException">The host gives no answer.</exception>
    Task<IReadOnlyList<ResourceClaim>> ResolveClaimsAsync(CancellationToken cancellationToken) =>
        Task.FromResult<IReadOnlyList<ResourceClaim>>([]);

    /// <summary>Starts the resource. It must refuse to start after <see cref="ForceStop"/> has been called.</summary>
    /// <exception cref="ResourceException">The resource cannot be started.</exception>
    Task StartAsync(CancellationToken cancellationToken);

    /// <summary>Adopts a resource that a previous keeper started. If it is no longer intact, <see cref="Ended"/> completes.</summary>
    void Adopt(ProcessKey? mainProcess);

    /// <summary>Runs one health check.</summary>
    Task<HealthCheckResult> CheckHealthAsync(CancellationToken cancellationToken);

    /// <summary>Waits for the check interval, or less if something suggests that an earlier check is worthwhile.</summary>
    Task WaitForNextCheckAsync(TimeSpan interval, TimeProvider time, CancellationToken cancellationToken) =>
        Task.Delay(interval, time, cancellationToken);

    /// <summary>A description of another host's claim to the resource's address, or null if there is none. Thread-safe.</summary>
    string? AddressConflict => null;

    /// <summary>Registers a callback for when another host claims the resource's address. Thread-safe.</summary>
    void OnAddressConflict(Action callback)
    {
    }

    /// <summary>Whether <see cref="Ended"/> completed because a router outside the cluster took over, which is no failure.</summary>
    bool HasYielded => false;

    /// <summary>The kind of the resource's failure, if it is more specific than that of the action that failed.</summary>
    RunFailureKind? Failure => null;

    /// <summary>Registers a callback that <see cref="StartAsync"/> calls with the reason while it waits as a backup router.</summary>
    void OnBackup(Action<string> callback)
    {
    }

    /// <summary>
    /// Announces the resource's address again, because clients may have learned another location. Thread-safe, non-blocking and valid at
    /// any time.
    /// </summary>
    void AnnounceAddress()
    {
    }

    /// <summary>
    /// Whether the node meets the prerequisites (link, interface, program), as far as that can be checked without a start. Thread-safe, and
    /// valid after the stop too.
    /// </summary>
    bool HasPrerequisites { get; }

    /// <summary>
    /// Returns a suffix for the reason of a failure, with details that take time to collect. Runs concurrently with <see cref="StopAsync"/>
    /// and does not throw.
    /// </summary>
    Task<string> ReadFailureDetailsAsync() => Task.FromResult("");

    /// <summary>Continues processes that a signal has stopped, because a stop command would wait for them in vain.</summary>
    void Resume()
    {
    }

    /// <summary>
    /// Stops the resource completely, also after a failed start. Anything still running after the timeout is killed. If it throws, it is
    /// called again.
    /// </summary>
    Task StopAsync(TimeSpan timeout);

    /// <summary>Like <see cref="StopAsync"/>, with an upper limit that also applies to a longer default of the resource's own.</summary>
    Task StopWithinAsync(TimeSpan timeout, TimeSpan limit) => StopAsync(limit < timeout ? limit : timeout);

    /// <summary>
    /// Ends the keeper's own work for the resource, and leaves the resource as it is. Called instead of a stop, or after a failed one.
    /// </summary>
    Task AbandonAsync() => Task.CompletedTask;

    /// <summary>A description of health checks that fail often without failing the resource, or null. Thread-safe.</summary>
    string? FrequentFailures => null;

    /// <summary>Why the file system takes no writes, if that is nothing that a restart or a move would repair.</summary>
    string? WriteFault => null;

    /// <summary>Takes over settings that differ only in <see cref="ResourceDescriptor.TakeChecks"/>. No action is in progress.</summary>
    void SetChecks(string json)
    {
    }

    /// <summary>Stops a copy that the cluster did not start. It is the only call that such an object gets.</summary>
    Task StopUnmanagedAsync(TimeSpan timeout) => StopAsync(timeout);

    /// <summary>
    /// Whether a stop is still within a time limit of the resource's own, which may exceed the timeout given to <see cref="StopAsync"/>.
    /// The resource is not reported as stuck meanwhile. Thread-safe.
    /// </summary>
    bool IsStoppingGracefully => false;

    /// <summary>Forces the resource to stop because the lease has expired. Must not block.</summary>
    void ForceStop();

    /// <summary>Returns the cgroups whose freezing halts all work of the running resource. Empty if it must not be frozen.</summary>
    IReadOnlyList<ControlGroup> FindCgroupsToFreeze() => [];

    /// <summary>Returns whether a process of the resource runs outside the cgroups that were frozen. Thread-safe.</summary>
    bool HasEscapedProcesses() => false;

    /// <summary>Reports that the resource was frozen, until <see cref="OnLeaseRestored"/> or a forced stop. Must not block.</summary>
    void OnFrozen()
    {
    }

    /// <summary>Reports that a suspension has ended under the lease with this expiry count. Must not block.</summary>
    void OnLeaseRestored(long expiryCount)
    {
    }
}
