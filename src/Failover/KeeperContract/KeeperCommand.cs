using System.Text.Json.Serialization;

namespace Membership.KeeperContract;

/// <summary>
/// A command from the daemon to its keeper (the privileged resource executor). Each is one line of JSON whose <c>message</c> property names
/// the type.
/// </summary>
[JsonPolymorphic(TypeDiscriminatorPropertyName = "message")]
[JsonDerivedType(typeof(Hello), "hello")]
[JsonDerivedType(typeof(Start), "start")]
[JsonDerivedType(typeof(Stop), "stop")]
[JsonDerivedType(typeof(Abandon), "abandon")]
[JsonDerivedType(typeof(SetHold), "maintenance")]
[JsonDerivedType(typeof(SetChecks), "checks")]
[JsonDerivedType(typeof(StopUnmanaged), "stop-unmanaged")]
[JsonDerivedType(typeof(SetExpiryPolicy), "expiry-policy")]
[JsonDerivedType(typeof(Resume), "resume")]
[JsonDerivedType(typeof(Leave), "leave")]
[JsonDerivedType(typeof(AddScanTarget), "seek")]
[JsonDerivedType(typeof(Scan), "look")]
[JsonDerivedType(typeof(AddReadinessTarget), "readiness-target")]
[JsonDerivedType(typeof(WatchReadiness), "watch-readiness")]
[JsonDerivedType(typeof(CheckReadiness), "check-readiness")]
[JsonDerivedType(typeof(TryChecks), "try-checks")]
[JsonDerivedType(typeof(TryMountPoints), "try-mount-points")]
[JsonDerivedType(typeof(TryImages), "try-images")]
[JsonDerivedType(typeof(Ping), "ping")]
[JsonDerivedType(typeof(Announce), "announce")]
[JsonDerivedType(typeof(Probe), "probe")]
[JsonDerivedType(typeof(ProbeAs), "probe-as")]
[JsonDerivedType(typeof(Alert), "alert")]
[JsonDerivedType(typeof(ReadOutput), "read-output")]
[JsonDerivedType(typeof(Fence), "power")]
[JsonDerivedType(typeof(ConfigureWatchdog), "guard")]
[JsonDerivedType(typeof(SetClusterState), "cluster")]
[JsonDerivedType(typeof(SetRouters), "routers")]
[JsonDerivedType(typeof(SetUnitGates), "unit-gates")]
[JsonDerivedType(typeof(SetHookCondition), "hook-condition")]
[JsonDerivedType(typeof(OrderCopy), "order-copy")]
[JsonDerivedType(typeof(AttributeAnswer), "attribute-answer")]
[JsonDerivedType(typeof(SetBalancers), "balancers")]
[JsonDerivedType(typeof(CheckInstall), "check-install")]
[JsonDerivedType(typeof(InstallKeys), "install-keys")]
[JsonDerivedType(typeof(InstallSecrets), "install-secrets")]
[JsonDerivedType(typeof(Install), "install")]
[JsonDerivedType(typeof(RestrictConfiguration), "restrict-configuration")]
public abstract partial record KeeperCommand
{
    private KeeperCommand()
    {
    }

    /// <summary>Returns the command, tied to the present lease if it lets a resource run or operates a fence device.</summary>
    /// <param name="expiryCount">The count in the lease page.</param>
    /// <param name="isExpired">The command then belongs to the next lease, because the page counts an expiry at the renewal.</param>
    public KeeperCommand BindToLease(long expiryCount, bool isExpired) => this switch
    {
        Start start => start with { Breaks = expiryCount + (isExpired ? 1 : 0) },
        FenceOrder { Action: not FenceAction.QueryStatus } order => order with { Breaks = expiryCount + (isExpired ? 1 : 0) },
        Resume resume => resume with { Breaks = expiryCount },
        _ => this,
    };

    /// <summary>
    /// The first command on a connection, answered by <see cref="KeeperEvent.Inventory"/>. The keeper then accepts commands only from this
    /// connection and closes the previous one.
    /// </summary>
    /// <param name="Node">The node's name, used in the keeper's log.</param>
    /// <param name="Boot">The daemon's incarnation ID (one run of the daemon), used in the keeper's log.</param>
    /// <param name="Version">The daemon's version. The keeper refuses it unless <see cref="KeeperHandshake.IsSupported"/>.</param>
    public sealed partial record Hello(string Node, string Boot, string? Version = null) : KeeperCommand;

    /// <summary>Starts a resource, after stopping any earlier run of the same resource.</summary>
    /// <remarks>
    /// The response is <see cref="KeeperEvent.Running"/> or <see cref="KeeperEvent.Stopped"/>. The command is idempotent: repeating it
    /// repeats the response, and never restarts a run that has ended.
    /// </remarks>
    /// <param name="Name">
    /// The resource name: 1 to 129 characters from a-z, A-Z, 0-9, '-', '_', '.' and '@'. A copy of a clone is named <c>NAME@NODE</c>.
    /// </param>
    /// <param name="StartNumber">The start number, which identifies this run of the resource and is never reused.</param>
    /// <param name="Type">The resource type, such as <c>process</c>.</param>
    /// <param name="Settings">The type-specific settings, as the text of a JSON object.</param>
    /// <param name="StopTimeoutMs">The time in milliseconds that a stop may take before the resource is killed.</param>
    /// <param name="Breaks">
    /// The lease expiry count (<see cref="LeasePage.ExpiryCount"/>) when the command was issued. A frozen keeper may read the command under
    /// a later lease, when another node already owns the resource. Null to start without that check.
    /// </param>
    /// <param name="Exclusive">
    /// Whether the resource must never run on two nodes at once. The watchdog is not fed while such a resource outlives the lease. Null
    /// counts as true. Repeating the command updates only this flag.
    /// </param>
    public sealed record Start(
        string Name,
        [property: JsonPropertyName("hold")] ulong StartNumber,
        string Type,
        [property: JsonConverter(typeof(JsonTextConverter))] string Settings,
        long StopTimeoutMs,
        long? Breaks = null,
        bool? Exclusive = null) : KeeperCommand
    {
        /// <summary>
        /// The resolved claims that the cluster has accepted. If the keeper finds another, it ends the run without having changed
        /// anything. Null to start without that check.
        /// </summary>
        [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
        public IReadOnlyList<string>? Claims { get; init; }

        /// <summary>If not 0, nothing is started: the run with this number continues under the new name and start number.</summary>
        [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
        public ulong Continues { get; init; }

        /// <summary>The directories at which something must be mounted at the moment of the start, or null if there are none.</summary>
        [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
        public IReadOnlyList<string>? MountPoints { get; init; }

        /// <summary>The start waits while a process that the cluster did not start uses one of these mounts. Null for no wait.</summary>
        [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
        public IReadOnlyList<string>? IdleMountPoints { get; init; }

        /// <summary>The resource already runs, possibly without its mounts. It is taken over all the same, so that it can stop.</summary>
        [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
        public bool MayLackMounts { get; init; }
    }

    /// <summary>
    /// Stops a run. The keeper responds with <see cref="KeeperEvent.Stopped"/> when it has stopped completely,
    /// even if it was not running.
    /// </summary>
    /// <param name="Name">The resource name, as in <see cref="Start"/>.</param>
    /// <param name="StartNumber">The start number from the start command.</param>
    /// <param name="StopTimeoutMs">
    /// The stop timeout in milliseconds, because the configuration may have changed since the start. Null to use the start command's value.
    /// </param>
    public sealed record Stop(
        string Name, [property: JsonPropertyName("hold")] ulong StartNumber, long? StopTimeoutMs = null) : KeeperCommand
    {
        /// <summary>Another node has taken the resource over, so it is killed, even during a stop, and its writes are aborted.</summary>
        [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
        public bool IsSuperseded { get; init; }
    }

    /// <summary>
    /// Ends a run without stopping anything, or gives up a stop that fails. The response is <see cref="KeeperEvent.Stopped"/>.
    /// </summary>
    public sealed record Abandon(string Name, [property: JsonPropertyName("hold")] ulong StartNumber) : KeeperCommand;

    /// <summary>
    /// Begins or ends a hold, during which the keeper reports a failed check or a stopped service as
    /// <see cref="KeeperEvent.Troubled"/> and does not act on it. There is no response.
    /// </summary>
    /// <param name="Name">The resource name, as in <see cref="Start"/>.</param>
    /// <param name="StartNumber">The start number from the start command. An unknown ID is ignored.</param>
    /// <param name="IsOnHold">True while an operator has put the resource on hold.</param>
    /// <param name="Active">At the end of a hold, the resource as it is configured now; null if it no longer is.</param>
    public sealed record SetHold(
        string Name,
        [property: JsonPropertyName("hold")] ulong StartNumber,
        [property: JsonPropertyName("in_maintenance")] bool IsOnHold,
        [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] AddScanTarget? Active = null) : KeeperCommand;

    /// <summary>Gives a run the checks and timeouts of these settings. Their other keys are ignored. There is no response.</summary>
    public sealed record SetChecks(
        [property: JsonPropertyName("hold")] ulong StartNumber, AddScanTarget Configured, long? StopTimeoutMs = null) : KeeperCommand;

    /// <summary>
    /// Stops a copy that the keeper did not start, unless it holds a run of that name. It needs no lease, because it starts nothing. The
    /// response is <see cref="KeeperEvent.UnmanagedStopEnded"/>.
    /// </summary>
    public sealed record StopUnmanaged(AddScanTarget Target, long StopTimeoutMs) : KeeperCommand;

    /// <summary>
    /// Sets what happens to a run when the lease expires; without a policy it is stopped. The response is
    /// <see cref="KeeperEvent.ExpiryPolicySet"/>. A suspended run keeps its policy until it is resumed. An unknown run is ignored.
    /// </summary>
    public sealed record SetExpiryPolicy(
        string Name, [property: JsonPropertyName("hold")] ulong StartNumber, LeaseExpiryPolicy Policy) : KeeperCommand;

    /// <summary>
    /// Ends a run's suspension. The response is <see cref="KeeperEvent.Resumed"/>, or <see cref="KeeperEvent.Suspended"/> if the lease has
    /// expired again. A run that is stopping stays so.
    /// </summary>
    /// <param name="Breaks">The lease expiry count when the command was issued, as in <see cref="Start"/>.</param>
    public sealed record Resume(string Name, [property: JsonPropertyName("hold")] ulong StartNumber, long Breaks) : KeeperCommand
    {
        /// <summary>The count before <see cref="BindToLease"/>. It matches no lease.</summary>
        public const long Unbound = -1;
    }

    /// <summary>
    /// The response to <see cref="KeeperEvent.Leaving"/>: no more stop commands will follow. Resources still held keep running, because an
    /// operator requested that.
    /// </summary>
    public sealed record Leave : KeeperCommand;

    /// <summary>Adds a resource to the next scan for unmanaged resources (<see cref="Scan"/>).</summary>
    /// <param name="Name">The resource name. The name, type and settings are as in <see cref="Start"/>.</param>
    public sealed record AddScanTarget(string Name, string Type, [property: JsonConverter(typeof(JsonTextConverter))] string Settings)
        : KeeperCommand;

    /// <summary>
    /// Scans for resources that run on this node although the keeper does not hold them, among those added since the last scan. The
    /// response is <see cref="KeeperEvent.ScanResult"/>. Scans run one after another.
    /// </summary>
    /// <param name="Number">The request ID, which the response repeats.</param>
    public sealed record Scan(ulong Number) : KeeperCommand;

    /// <summary>Adds a resource to the list that the next <see cref="WatchReadiness"/> activates.</summary>
    /// <param name="Name">The resource name. The name, type and settings are as in <see cref="Start"/>.</param>
    /// <param name="StartsAfterOthers">
    /// Another resource starts first and may mount this one's program or create its interface, so their absence proves nothing.
    /// </param>
    public sealed record AddReadinessTarget(
        string Name, string Type, [property: JsonConverter(typeof(JsonTextConverter))] string Settings, bool StartsAfterOthers = false)
        : KeeperCommand
    {
        /// <summary>The stop timeout, or null if the file has none. A systemd unit gets that time instead of its own limit.</summary>
        public long? StopTimeoutMs { get; init; }

        /// <summary>The mount points without which systemd must not start the resource's unit, or null if there are none.</summary>
        [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
        public IReadOnlyList<string>? MountPoints { get; init; }

        /// <summary>The absolute paths of the secret files that must exist before anything starts, or null if there are none.</summary>
        [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
        public IReadOnlyList<string>? SecretFiles { get; init; }

        /// <summary>The resource is an address, and the node is ready for it only while its HTTP or TCP check passes there.</summary>
        [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
        public bool HasStandbyCheck { get; init; }

        /// <summary>For an address, the systemd resources during whose restart its check may fail. Null if there are none.</summary>
        [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
        public IReadOnlyList<string>? GroupUnits { get; init; }
    }

    /// <summary>
    /// Replaces the watched resources with those added since the last such command. The keeper sends
    /// <see cref="KeeperEvent.Readiness"/> in response and after each change.
    /// </summary>
    public sealed record WatchReadiness : KeeperCommand;

    /// <summary>
    /// Checks the resources that were added on this connection once, and changes nothing on the host. Needs no <see cref="Hello"/>, and is
    /// answered by <see cref="KeeperEvent.Readiness"/>.
    /// </summary>
    public sealed record CheckReadiness : KeeperCommand;

    /// <summary>
    /// Runs the health check in the settings of each target once, with no effect on any run. Needs no <see cref="Hello"/>, and is answered
    /// by <see cref="KeeperEvent.Tried"/>.
    /// </summary>
    /// <param name="LimitMs">Replaces any longer timeout of a check.</param>
    public sealed record TryChecks(IReadOnlyList<AddScanTarget> Targets, int LimitMs) : KeeperCommand;

    /// <summary>Finds the mount points that a start would refuse. Otherwise like <see cref="TryChecks"/>.</summary>
    public sealed record TryMountPoints(IReadOnlyList<AddScanTarget> Targets) : KeeperCommand;

    /// <summary>Finds the containers that leave a volume of their image to the engine. Otherwise like <see cref="TryChecks"/>.</summary>
    public sealed record TryImages(IReadOnlyList<AddScanTarget> Targets, int LimitMs) : KeeperCommand;

    /// <summary>
    /// Asks for <see cref="KeeperEvent.Pong"/>, which shows that the keeper is not frozen.
    /// </summary>
    public sealed record Ping : KeeperCommand;

    /// <summary>
    /// Announces this node's virtual IPs again, because a node that may have had them has joined or left the view.
    /// </summary>
    public sealed record Announce : KeeperCommand;

    /// <summary>
    /// Runs a probe, a command that tests this node's fitness. The response is <see cref="KeeperEvent.ProbeResult"/>; responses may arrive
    /// in any order.
    /// </summary>
    /// <param name="Number">The request ID, which the response repeats.</param>
    /// <param name="Command">The program's absolute path, followed by its arguments.</param>
    /// <param name="TimeoutMs">The time in milliseconds after which the probe is killed and counts as failed.</param>
    public sealed record Probe(ulong Number, IReadOnlyList<string> Command, long TimeoutMs) : KeeperCommand;

    /// <summary>Like <see cref="Probe"/>, under an account.</summary>
    /// <remarks>This is a message of its own, because a keeper ignores unknown properties, and would then run the probe as root.</remarks>
    public sealed record ProbeAs(ulong Number, IReadOnlyList<string> Command, long TimeoutMs, string? User, string? Group) : KeeperCommand;

    /// <summary>
    /// Queries or switches another node's power through its fence devices (STONITH). The response is <see cref="KeeperEvent.FenceResult"/>.
    /// The operation is aborted, even midway, when the lease expires.
    /// </summary>
    /// <param name="Number">The request ID, which the response repeats.</param>
    /// <param name="Node">The name of the target node, used in the log.</param>
    /// <param name="Action">The fencing action to perform.</param>
    /// <param name="Levels">
    /// The alternative fencing levels, most preferred first. All devices of a level act together: a node with two power supplies is off
    /// only when both are.
    /// </param>
    /// <param name="Until">
    /// The deadline on the <see cref="LeasePage.MonotonicNowNs"/> clock. It prevents a keeper that was frozen from fencing a node that has
    /// since rejoined.
    /// </param>
    /// <param name="Breaks">
    /// The lease expiry count (<see cref="LeasePage.ExpiryCount"/>) when the command was issued. Under a later lease, the keeper does
    /// nothing. Null for an operator's request, which needs no lease.
    /// </param>
    /// <param name="Hurries">
    /// Whether a status query is urgent because something is waiting for the node. If so, slow levels are ignored once one level reports
    /// "on". Otherwise all levels are awaited, so that an unresponsive device is found before it is needed.
    /// </param>
    public sealed record Fence(
        ulong Number,
        string Node,
        FenceAction Action,
        IReadOnlyList<IReadOnlyList<FenceDeviceSpec>> Levels,
        long Until,
        long? Breaks = null,
        bool Hurries = false) : KeeperCommand;

    /// <summary>
    /// The placement core's request to operate a node's fence devices. It is never serialized: the daemon, which knows the devices and the
    /// clock, sends a <see cref="Fence"/> in its place.
    /// </summary>
    /// <param name="Number">Identifies the order.</param>
    /// <param name="Node">The id of the target.</param>
    /// <param name="Within">The time after which the action must have ended, even if a process was frozen meanwhile.</param>
    /// <param name="IsUrgent">A failover waits for this status query; see <see cref="Fence.Hurries"/>.</param>
    /// <param name="Breaks">As in <see cref="Fence"/>. A status query needs no lease, so a node that may not fence can send one.</param>
    public sealed record FenceOrder(ulong Number, ushort Node, FenceAction Action, TimeSpan Within, bool IsUrgent, long? Breaks = null)
        : KeeperCommand;

    /// <summary>
    /// Arms a watchdog, or disarms the current one. The response is <see cref="KeeperEvent.WatchdogStatus"/>, which is sent again if the
    /// status changes.
    /// </summary>
    /// <param name="Device">The watchdog's device path, or null to disarm.</param>
    /// <param name="IsTrusted">
    /// Whether to rely on the watchdog for self-fencing even if it is a software timer or the host can be paused.
    /// </param>
    public sealed record ConfigureWatchdog(string? Device, bool IsTrusted) : KeeperCommand;

    /// <summary>
    /// Replaces the keeper's picture of the cluster, from which it answers the Pacemaker commands that OCF agents call. There is no
    /// response.
    /// </summary>
    /// <param name="Node">The name of this node.</param>
    /// <param name="Nodes">All configured nodes, including those that are not members.</param>
    /// <param name="Parameters">The parameters of each database in this node's configuration file, by the name of its resource.</param>
    public sealed record SetClusterState(
        string Node, bool IsQuorate, IReadOnlyList<ClusterNodeState> Nodes, IReadOnlyList<ClusterResourceState> Resources,
        IReadOnlyDictionary<string, IReadOnlyDictionary<string, string>>? Parameters = null) : KeeperCommand;

    /// <summary>Replaces the virtual routers for which the keeper listens, and advertises while it holds their addresses.</summary>
    /// <param name="Ending">The names of the routers that no node is going to take over. These resign when they are stopped.</param>
    public sealed record SetRouters(IReadOnlyList<VirtualRouterSpec> Routers, IReadOnlyList<string> Ending) : KeeperCommand;

    /// <summary>
    /// Replaces the list of the cluster's units. systemd then starts an exclusive one only while the keeper holds a run of it, also after
    /// the next boot. There is no response.
    /// </summary>
    /// <param name="Allowed">The units that may also be started without a run, while the lease is valid.</param>
    /// <param name="Denied">The units that a run on hold does not allow to start, because they run on another node.</param>
    public sealed record SetUnitGates(IReadOnlyList<ClusterUnit> Units, IReadOnlyList<string> Allowed, IReadOnlyList<string> Denied)
        : KeeperCommand;

    /// <summary>
    /// Reports this node's condition for a hook that has commands for a standby. The keeper runs a command only if the condition differs
    /// from the one that it last announced in this boot, so the daemon may repeat it. There is no response.
    /// </summary>
    /// <param name="Name">The resource name. The name and the settings are as in <see cref="Start"/>.</param>
    public sealed record SetHookCondition(
        string Name, [property: JsonConverter(typeof(JsonTextConverter))] string Settings, HookCondition Condition) : KeeperCommand;

    /// <summary>
    /// Changes a copy of a resource with roles, and cancels the previous order if that is still in progress. The response is
    /// <see cref="KeeperEvent.CopyObserved"/>. Sent only for a copy that the keeper has reported.
    /// </summary>
    /// <param name="Name">The name of the resource, without the node.</param>
    /// <param name="StartNumber">The start number of the copy.</param>
    /// <param name="Number">The number of the order, which increases within one run.</param>
    /// <param name="RoleStart">The start number of the primary role: the local one, or the one to follow.</param>
    /// <param name="Copy">The copy to promote or to verify, or the primary to follow, whose identity is not given.</param>
    /// <param name="Branch">The branch to claim or to follow.</param>
    /// <param name="Notification">The values of <c>OCF_RESKEY_CRM_meta_notify_*</c>, by the rest of the name.</param>
    public sealed record OrderCopy(
        string Name,
        [property: JsonPropertyName("hold")] ulong StartNumber,
        ulong Number,
        CopyAction Action,
        [property: JsonPropertyName("role_hold")] ulong RoleStart = 0,
        CopyReference? Copy = null,
        ulong Branch = 0,
        CopyWaitSet? WaitSet = null,
        IReadOnlyDictionary<string, string>? Notification = null) : KeeperCommand
    {
        /// <summary>The claim continues an earlier branch, so it does not make the keeper accept a damaged log.</summary>
        [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
        public bool IsContinuation { get; init; }

        /// <summary>The copy that is to follow never joins the in-sync set.</summary>
        [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
        public bool IsAsync { get; init; }

        /// <summary>The lists that the daemon, which knows the nodes' names, adds to <see cref="Notification"/>.</summary>
        [JsonIgnore]
        public IReadOnlyList<NotifiedNodeList> NotifiedNodes { get; init; } = [];
    }

    /// <summary>The response to <see cref="KeeperEvent.AttributeRequest"/>.</summary>
    /// <param name="Value">The attribute's durable value, or null if it has none.</param>
    public sealed record AttributeAnswer(ulong Number, string? Value) : KeeperCommand;

    /// <summary>
    /// Runs the program of a receiver of alerts. Needs no <see cref="Hello"/>, and is answered by <see cref="KeeperEvent.AlertResult"/>.
    /// </summary>
    /// <param name="Name">The receiver's name.</param>
    /// <param name="Command">The program and its arguments.</param>
    /// <param name="User">The account that runs the program, or null for the keeper's.</param>
    /// <param name="Input">The program's standard input.</param>
    /// <param name="TimeoutMs">The time in milliseconds after which the program is killed.</param>
    public sealed record Alert(string Name, IReadOnlyList<string> Command, string? User, string Input, int TimeoutMs) : KeeperCommand;

    /// <summary>
    /// Asks for the last lines of a resource's output. Needs no <see cref="Hello"/>, and is answered by <see cref="KeeperEvent.Output"/>.
    /// </summary>
    /// <param name="Failed">True for the run that failed last on this node, and false for the current run.</param>
    public sealed record ReadOutput(string Name, bool Failed) : KeeperCommand;

    /// <summary>Replaces the definitions of all balancers, including those that run on other nodes.</summary>
    public sealed record SetBalancers(IReadOnlyList<BalancerDefinition> Balancers) : KeeperCommand;

    /// <summary>
    /// Checks, without changing anything, that an <see cref="Install"/> could succeed. Needs no <see cref="Hello"/>, and is answered by
    /// <see cref="KeeperEvent.InstallResult"/>.
    /// </summary>
    /// <param name="ConfigurationFile">The absolute path of the configuration file.</param>
    /// <param name="SizeBytes">The total size of the new files.</param>
    public sealed record CheckInstall(string ConfigurationFile, long SizeBytes) : KeeperCommand;

    /// <summary>
    /// Replaces a managed configuration file and the secret files beside it. Needs no <see cref="Hello"/>, is idempotent, and is answered
    /// by <see cref="KeeperEvent.InstallResult"/>.
    /// </summary>
    /// <param name="ConfigurationFile">The absolute path of the configuration file.</param>
    /// <param name="Version">The content of the installed-version file.</param>
    /// <param name="Content">The content of the configuration file.</param>
    /// <param name="Secrets">The content of each secret file, by file name.</param>
    /// <param name="KeyFiles">The absolute paths of the key files, which must not be replaced.</param>
    /// <param name="Until">
    /// The latest start, in CLOCK_MONOTONIC nanoseconds. Without it, a keeper that resumes could install an abandoned request last.
    /// </param>
    public sealed record Install(
        string ConfigurationFile, string Version, byte[] Content, IReadOnlyDictionary<string, byte[]> Secrets,
        IReadOnlyList<string> KeyFiles, long Until) : KeeperCommand;

    /// <summary>
    /// Takes away the permissions that other users have on a configuration file, managed or not. Needs no <see cref="Hello"/>, and is
    /// answered by <see cref="KeeperEvent.InstallResult"/>.
    /// </summary>
    /// <param name="ConfigurationFile">The absolute path of the configuration file.</param>
    public sealed record RestrictConfiguration(string ConfigurationFile) : KeeperCommand;

    /// <summary>Durably replaces the cluster's key file on a managed node. The keeper responds with an install result.</summary>
    /// <param name="ConfigurationFile">The absolute path of the configuration file.</param>
    /// <param name="Name">The name of the key file, which must exist in the same directory.</param>
    /// <param name="Content">The new content.</param>
    /// <param name="Until">As for <see cref="Install"/>.</param>
    public sealed record InstallKeys(string ConfigurationFile, string Name, byte[] Content, long Until) : KeeperCommand;

    /// <summary>
    /// Durably replaces a managed node's record of the distributed secrets, and deletes the files that only the previous record lists.
    /// The keeper responds with an install result.
    /// </summary>
    /// <param name="ConfigurationFile">The absolute path of the configuration file.</param>
    /// <param name="Record">The text of the new record.</param>
    /// <param name="Until">As for <see cref="Install"/>.</param>
    public sealed record InstallSecrets(string ConfigurationFile, string Record, long Until) : KeeperCommand;
}

/// <summary>A fence device, such as a BMC or a PDU outlet, that can cut a node's power.</summary>
/// <param name="Agent">The fence agent that controls the device, such as <c>fence_ipmilan</c>.</param>
/// <param name="Parameters">The agent's parameters, by the names in its metadata.</param>
/// <param name="SecretFile">The file that contains the agent's <c>password</c> parameter, or null if it needs none.</param>
/// <param name="TimeoutMs">
/// The total time in milliseconds that one operation may spend on this device. After that, the agent is killed and has failed.
/// </param>
public sealed record FenceDeviceSpec(string Agent, IReadOnlyDictionary<string, string> Parameters, string? SecretFile, long TimeoutMs)
{
    /// <summary>Additional parameters whose values the keeper reads from files, as file paths by parameter name.</summary>
    public IReadOnlyDictionary<string, string>? SecretFiles { get; init; }

    /// <summary>The names of the <see cref="Parameters"/> whose values are masked in the agent's output.</summary>
    public IReadOnlyList<string>? SecretParameters { get; init; }

    /// <summary>
    /// The names of the <see cref="Parameters"/> that are omitted from status queries, because they would falsify the result.
    /// </summary>
    public IReadOnlyList<string>? NotForStatus { get; init; }

    /// <summary>
    /// The reason why the agent must not be run, in which case the device's state is always unknown. Null for a usable device.
    /// </summary>
    public string? Refusal { get; init; }
}
