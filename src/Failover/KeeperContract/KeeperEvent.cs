using System.Text.Json.Serialization;

namespace Membership.KeeperContract;

/// <summary>
/// An event or response from the keeper to the daemon. Each is one line of JSON whose <c>message</c> property names the type.
/// </summary>
[JsonPolymorphic(TypeDiscriminatorPropertyName = "message")]
[JsonDerivedType(typeof(Inventory), "holding")]
[JsonDerivedType(typeof(Running), "running")]
[JsonDerivedType(typeof(Stopped), "stopped")]
[JsonDerivedType(typeof(ClaimsResolved), "claims")]
[JsonDerivedType(typeof(ExpiryPolicySet), "expiry-policy-set")]
[JsonDerivedType(typeof(Suspended), "suspended")]
[JsonDerivedType(typeof(Resumed), "resumed")]
[JsonDerivedType(typeof(Rejected), "rejected")]
[JsonDerivedType(typeof(Leaving), "leaving")]
[JsonDerivedType(typeof(ScanResult), "seen")]
[JsonDerivedType(typeof(Readiness), "readiness")]
[JsonDerivedType(typeof(UnmanagedStopEnded), "unmanaged-stop-ended")]
[JsonDerivedType(typeof(Tried), "tried")]
[JsonDerivedType(typeof(Pong), "pong")]
[JsonDerivedType(typeof(Troubled), "troubled")]
[JsonDerivedType(typeof(TimeLeft), "time-left")]
[JsonDerivedType(typeof(ExternalWorkload), "external-workload")]
[JsonDerivedType(typeof(PrerequisitesRestored), "possible")]
[JsonDerivedType(typeof(ProbeResult), "probed")]
[JsonDerivedType(typeof(AlertResult), "alerted")]
[JsonDerivedType(typeof(Output), "output")]
[JsonDerivedType(typeof(FenceResult), "powered")]
[JsonDerivedType(typeof(WatchdogStatus), "guarded")]
[JsonDerivedType(typeof(TransientAttributes), "attributes")]
[JsonDerivedType(typeof(CopyObserved), "copy")]
[JsonDerivedType(typeof(AttributeRequest), "attribute-request")]
[JsonDerivedType(typeof(ServersObserved), "servers")]
[JsonDerivedType(typeof(InstallResult), "install-result")]
public abstract partial record KeeperEvent
{
    private KeeperEvent()
    {
    }

    /// <summary>Describes this event as an error, for a request that expects another response.</summary>
    public string DescribeAsError() =>
        this is Rejected rejected ? $"the keeper rejected the request: {rejected.Reason}" : "the keeper sent an unexpected response";

    /// <summary>The response to <see cref="KeeperCommand.Alert"/>.</summary>
    /// <param name="Error">Why the program failed, or null if it exited with code 0.</param>
    public sealed record AlertResult(string? Error) : KeeperEvent;

    /// <summary>The response to <see cref="KeeperCommand.ReadOutput"/>.</summary>
    /// <param name="Lines">Printable lines without secrets, oldest first.</param>
    /// <param name="Error">Why the output cannot be read, or null.</param>
    public sealed record Output(IReadOnlyList<string> Lines, string? Error = null) : KeeperEvent
    {
        public const int LinesMax = 20;
    }

    /// <summary>
    /// The response to hello, sent before any other event. It lists the held resources, and how the last run of each other resource ended.
    /// </summary>
    /// <param name="Version">The keeper's version. The daemon refuses it unless <see cref="KeeperHandshake.IsSupported"/>.</param>
    /// <param name="WatchdogMs">
    /// The time in milliseconds after the last feed at which the armed watchdog resets this host. 0 if there is no watchdog that is
    /// reliable for self-fencing.
    /// </param>
    /// <param name="HasRouters">Whether the keeper has routers from an earlier <see cref="KeeperCommand.SetRouters"/>.</param>
    public sealed partial record Inventory(
        IReadOnlyList<RunStatus> Resources, string? Version = null, long WatchdogMs = 0, bool HasRouters = false) : KeeperEvent;

    /// <summary>Reports what a run occupies beyond the claims of its settings. Repeated after <see cref="Inventory"/>.</summary>
    /// <param name="Claims">Each claim as <c>KIND:HASH</c>.</param>
    public sealed record ClaimsResolved(
        string Name, [property: JsonPropertyName("hold")] ulong StartNumber, IReadOnlyList<string> Claims) : KeeperEvent;

    /// <summary>Reports that a policy applies, and that the next keeper would find it.</summary>
    public sealed record ExpiryPolicySet(
        string Name, [property: JsonPropertyName("hold")] ulong StartNumber, LeaseExpiryPolicy Policy) : KeeperEvent;

    /// <summary>Reports that a run has outlasted the lease, and waits for <see cref="KeeperCommand.Resume"/> or a stop.</summary>
    /// <param name="CoveredAtNs">
    /// A time on the <see cref="LeasePage.MonotonicNowNs"/> clock up to which the lease covered the run without a break; 0 if unknown.
    /// </param>
    public sealed record Suspended(string Name, [property: JsonPropertyName("hold")] ulong StartNumber, long CoveredAtNs) : KeeperEvent;

    /// <summary>Reports that a suspension has ended.</summary>
    public sealed record Resumed(string Name, [property: JsonPropertyName("hold")] ulong StartNumber) : KeeperEvent;

    /// <summary>
    /// The complete set of this node's transient attributes, sent after <see cref="Inventory"/> and after each change.
    /// </summary>
    /// <param name="Values">The values by name, within the <see cref="TransientAttributeLimits"/>.</param>
    public sealed record TransientAttributes(IReadOnlyDictionary<string, string> Values) : KeeperEvent;

    /// <summary>The state of a copy of a resource with roles, sent after <see cref="Inventory"/> and after each change.</summary>
    /// <param name="Name">The name of the resource, without the node.</param>
    /// <param name="StartNumber">The start number of the copy.</param>
    /// <param name="LastOrder">The number of the last order that the keeper has accepted for this run; 0 if none.</param>
    /// <param name="IsBusy">That order is in progress. Otherwise the observation was made after it had ended.</param>
    /// <param name="RoleStart">The start number of the primary role that the keeper holds and is not stopping; 0 if there is none.</param>
    /// <param name="IsPromoted">The copy has been promoted under that run.</param>
    /// <param name="WaitSet">The wait set that this keeper applied last; null if the primary is closed or was adopted.</param>
    /// <param name="Verified">The copy that the last order has verified.</param>
    /// <param name="FollowedStart">The start number of the primary role that the copy was last ordered to follow.</param>
    public sealed record CopyObserved(
        string Name,
        [property: JsonPropertyName("hold")] ulong StartNumber,
        CopyObservation Data,
        ulong LastOrder = 0,
        bool IsBusy = false,
        [property: JsonPropertyName("role_hold")] ulong RoleStart = 0,
        bool IsPromoted = false,
        CopyWaitSet? WaitSet = null,
        CopyReference? Verified = null,
        [property: JsonPropertyName("followed_hold")] ulong FollowedStart = 0) : KeeperEvent;

    /// <summary>
    /// An OCF agent with roles reads or writes a durable attribute, and waits for <see cref="KeeperCommand.AttributeAnswer"/>. Unanswered
    /// requests are repeated for a new daemon.
    /// </summary>
    /// <param name="Name">The name of the agent's resource, without the node.</param>
    /// <param name="Key">The attribute, as <c>NODE/NAME</c>, or as <c>/NAME</c> for the whole cluster.</param>
    /// <param name="Value">For a write, the new value, or null to delete the attribute.</param>
    public sealed record AttributeRequest(string Name, ulong Number, string Key, bool IsWrite = false, string? Value = null) : KeeperEvent;

    /// <summary>All servers of a running balancer. Sent after each change, and every few seconds.</summary>
    public sealed record ServersObserved(
        string Name, [property: JsonPropertyName("hold")] ulong StartNumber, IReadOnlyList<ServerCondition> Servers) : KeeperEvent;

    /// <summary>The complete list of the watched resources that could not start on this node now.</summary>
    public sealed record Readiness(IReadOnlyList<NotReadyResource> NotReady) : KeeperEvent;

    /// <summary>The response to <see cref="KeeperCommand.StopUnmanaged"/>. Only a later scan proves that the copy is gone.</summary>
    /// <param name="Error">Why the stop has failed, or null.</param>
    public sealed record UnmanagedStopEnded(string Name, string? Error) : KeeperEvent;

    /// <summary>The response to <see cref="KeeperCommand.TryChecks"/> and to the other trials.</summary>
    public sealed record Tried(IReadOnlyList<FailedTrial> Failures) : KeeperEvent;

    /// <summary>The response to <see cref="KeeperCommand.Ping"/>.</summary>
    public sealed record Pong : KeeperEvent;

    /// <summary>Reports that the resource is running and that its health check, if it has one, has succeeded.</summary>
    public sealed record Running(string Name, [property: JsonPropertyName("hold")] ulong StartNumber) : KeeperEvent;

    /// <summary>Reports that a run has stopped completely on this node.</summary>
    /// <param name="Reason">The explanation shown to the operator.</param>
    /// <param name="Failed">True if the stop was not requested.</param>
    /// <param name="LeaseEnded">True if the resource was stopped, or never started, because the lease had expired.</param>
    public sealed record Stopped(
        string Name, [property: JsonPropertyName("hold")] ulong StartNumber, string Reason, bool Failed, bool LeaseEnded) : KeeperEvent
    {
        /// <summary>Nothing that the run started is left, but a copy that it did not start may be active.</summary>
        [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
        public bool InDoubt { get; init; }

        /// <summary>How the resource itself has failed. Null if it has not.</summary>
        [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
        public RunFailureKind? Failure { get; init; }

        /// <summary>The time since the run began to fail its checks. 0 if no check had failed before the one that ended it.</summary>
        [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
        public uint FailingMs { get; init; }
    }

    /// <summary>
    /// Reports that the keeper is shutting down permanently. It keeps running until all its resources have been stopped for handover, or
    /// until the daemon sends <see cref="KeeperCommand.Leave"/>.
    /// </summary>
    public sealed record Leaving : KeeperEvent;

    /// <summary>
    /// The result of a scan for unmanaged resources (<see cref="KeeperCommand.Scan"/>). It omits resources that the keeper held at any
    /// time during the scan. The keeper repeats its last result unasked when an address conflict arises.
    /// </summary>
    /// <param name="Names">The resources that run on this node although the cluster did not start them here.</param>
    /// <param name="Remarks">Warnings for the operator about this node.</param>
    /// <param name="Inactive">
    /// The resources that are certainly not running, including those that are not installed. Null in a repeat.
    /// </param>
    public sealed record ScanResult(
        ulong Number, IReadOnlyList<string> Names, IReadOnlyList<ScanWarning>? Remarks = null, IReadOnlyList<string>? Inactive = null)
        : KeeperEvent;

    /// <summary>
    /// Reports that a held resource is not running or stopping normally. A later <see cref="Running"/> or <see cref="Stopped"/> event
    /// clears this.
    /// </summary>
    /// <param name="Reason">The explanation shown to the operator.</param>
    public sealed record Troubled(
        string Name, [property: JsonPropertyName("hold")] ulong StartNumber, Trouble Trouble, string Reason) : KeeperEvent
    {
        /// <summary>The longest wait for a package upgrade that hangs or has asked a question. The keeper then starts the unit.</summary>
        public static readonly TimeSpan PackageUpgradeWaitMax = TimeSpan.FromMinutes(15);

        /// <summary>The stop has failed in a way that a power cut would not end.</summary>
        [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
        public bool SurvivesFencing { get; init; }

        /// <summary>A package upgrade has stopped the unit, and the keeper starts it when the upgrade has finished.</summary>
        [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
        public bool AwaitsPackageUpgrade { get; init; }

        /// <inheritdoc cref="Stopped.FailingMs"/>
        [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
        public uint FailingMs { get; init; }
    }

    /// <summary>
    /// Reports how long the keeper will still wait for a start or a stop whose limit exceeds the configured one. A restart outside the
    /// cluster counts as a start.
    /// </summary>
    public sealed record TimeLeft(string Name, [property: JsonPropertyName("hold")] ulong StartNumber, bool IsStop, uint LeftMs)
        : KeeperEvent;

    /// <summary>Reports that the keeper can neither freeze nor kill a run's workload, so that only its stop commands end it.</summary>
    /// <param name="StopLimitMs">The time in milliseconds that the stop may take.</param>
    public sealed record ExternalWorkload(string Name, [property: JsonPropertyName("hold")] ulong StartNumber, uint StopLimitMs)
        : KeeperEvent;

    /// <summary>
    /// Reports that the missing prerequisite (a link, interface or disk) that made a resource fail is available again.
    /// </summary>
    public sealed record PrerequisitesRestored(string Name, [property: JsonPropertyName("hold")] ulong StartNumber) : KeeperEvent;

    /// <summary>The result of a <see cref="KeeperCommand.Probe"/> command.</summary>
    /// <param name="Succeeded">
    /// Whether the probe exited with code 0 in time. Null if it could not be run, so that the result is unknown.
    /// </param>
    public sealed record ProbeResult(ulong Number, bool? Succeeded) : KeeperEvent;

    /// <summary>The result of a fencing operation (<see cref="KeeperCommand.Fence"/>).</summary>
    /// <param name="State">The target node's power state, as its fence devices report it after the operation.</param>
    /// <param name="Reason">The explanation shown to the operator: what was done, or which device did not respond and why.</param>
    /// <param name="Silent">
    /// A description of the faulty devices: those that gave no status, or report "off" although the node is not off. Null if there are
    /// none.
    /// </param>
    public sealed record FenceResult(ulong Number, PowerStatus State, string Reason, string? Silent = null) : KeeperEvent;

    /// <summary>The watchdog's status, sent in response to <see cref="KeeperCommand.ConfigureWatchdog"/>.</summary>
    /// <param name="WatchdogMs">
    /// The watchdog timeout in milliseconds that other nodes may rely on, or 0, as in <see cref="Inventory"/>.
    /// </param>
    /// <param name="Reason">
    /// The explanation shown to the operator: which watchdog is armed, why none is, or why it is not reliable for self-fencing.
    /// </param>
    public sealed record WatchdogStatus(long WatchdogMs, string Reason) : KeeperEvent;

    /// <summary>Reports that a line was rejected and had no effect.</summary>
    /// <param name="Reason">The reason why the line was rejected.</param>
    public sealed record Rejected(string Reason) : KeeperEvent;

    /// <summary>The response to <see cref="KeeperCommand.CheckInstall"/> and <see cref="KeeperCommand.Install"/>.</summary>
    /// <param name="Error">The reason for the failure, or null on success. Never contains the content of a file.</param>
    public sealed record InstallResult(string? Error) : KeeperEvent;
}

/// <summary>The state of one resource in the keeper's response to hello (<see cref="KeeperEvent.Inventory"/>).</summary>
/// <param name="StartNumber">The ID of the run that this entry describes.</param>
/// <param name="Reason">The explanation shown to the operator.</param>
/// <param name="LeaseEnded">True if the resource is no longer held because the lease expired.</param>
/// <param name="Exclusive">The latest exclusive flag that the keeper received. Null if it never received one.</param>
/// <param name="IsOnHold">Whether the run is on hold (<see cref="KeeperCommand.SetHold"/>).</param>
/// <param name="Policy">The run's policy, or null if it has none.</param>
/// <param name="CoveredAtNs">As in <see cref="KeeperEvent.Suspended"/>; null unless the run is suspended.</param>
public sealed record RunStatus(
    string Name,
    [property: JsonPropertyName("hold")] ulong StartNumber,
    RunState State,
    string Reason,
    bool LeaseEnded,
    bool? Exclusive = null,
    [property: JsonPropertyName("in_maintenance")] bool IsOnHold = false,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] LeaseExpiryPolicy? Policy = null,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] long? CoveredAtNs = null)
{
    /// <summary>As in <see cref="KeeperEvent.ExternalWorkload"/>; 0 if the run has no such workload.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public uint ExternalStopLimitMs { get; init; }

    /// <inheritdoc cref="KeeperEvent.Stopped.InDoubt"/>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool InDoubt { get; init; }

    /// <inheritdoc cref="KeeperEvent.Stopped.Failure"/>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public RunFailureKind? Failure { get; init; }

    /// <inheritdoc cref="KeeperEvent.Stopped.FailingMs"/>
    [JsonIgnore]
    public uint FailingMs { get; init; }

    [JsonIgnore]
    public bool HasEnded => State is RunState.Stopped or RunState.Failed;

    /// <summary>Returns the event that reports the end of the run.</summary>
    public KeeperEvent.Stopped ToStopped() =>
        new(Name, StartNumber, Reason, State is RunState.Failed, LeaseEnded)
        { InDoubt = InDoubt, Failure = Failure, FailingMs = FailingMs };
}

/// <summary>The lifecycle state of a run.</summary>
[JsonConverter(typeof(JsonStringEnumConverter<RunState>))]
public enum RunState
{
    /// <summary>The resource is waiting for its previous run to stop, is starting, or has not passed its first health check.</summary>
    [JsonStringEnumMemberName("starting")]
    Starting,

    [JsonStringEnumMemberName("running")]
    Running,

    /// <summary>The resource is being stopped, and part of it is still active.</summary>
    [JsonStringEnumMemberName("stopping")]
    Stopping,

    /// <summary>The resource has stopped completely, as requested.</summary>
    [JsonStringEnumMemberName("stopped")]
    Stopped,

    /// <summary>The resource has stopped completely, although no stop was requested.</summary>
    [JsonStringEnumMemberName("failed")]
    Failed,
}

/// <summary>A warning about something on this node that conflicts with a resource, or will do so.</summary>
/// <param name="Name">The name of the affected resource.</param>
/// <param name="Kind">
/// <c>starts-by-itself</c> if the host also starts the resource on its own, <c>claimed</c> if another host claims the address,
/// <c>agent-command-refused</c> if its OCF agent called a Pacemaker command that is not supported, <c>agent-probe-failed</c> if a probe
/// of any type cannot tell whether the resource runs, <c>writes-fail</c> if its file system is full or frozen, <c>checks-fail</c> if many
/// of its health checks fail, <c>check-overdue</c> if one hangs beyond its timeout, <c>hook-failed</c> if the latest command of a hook has
/// failed, <c>firewall-drops</c> if the host's firewall is known to drop its packets, <c>stops-early</c> if a shutdown would stop it before
/// the cluster does, or <c>manager-silent</c> if the service manager, whose name then replaces the resource's, does not respond.
/// </param>
/// <param name="Text">The explanation shown to the operator.</param>
/// <param name="Command">A shell command that fixes the problem when run on this node, or empty if there is none.</param>
public sealed record ScanWarning(string Name, string Kind, string Text, string Command);
