using Microsoft.Extensions.Logging;

namespace Membership.Daemon.Infrastructure;

/// <summary>
/// The daemon's log messages. Event ids 1000 to 1099 cover the ring and its links, 2000 to 2099 quorum, and 6000 to 6099 the daemon itself.
/// Ids are never reused; docs/reference/log-events.md explains each one.
/// </summary>
internal static partial class Log
{
    [LoggerMessage(EventId = 1000, Level = LogLevel.Information, Message = "node {Self}: {View}")]
    public static partial void ViewInstalled(ILogger logger, string self, string view);

    [LoggerMessage(EventId = 1001, Level = LogLevel.Debug, Message = "node {Self}: {What}")]
    public static partial void RingStep(ILogger logger, string self, string what);

    [LoggerMessage(EventId = 1002, Level = LogLevel.Information, Message = "node {Self}: {What}; forming a new ring")]
    public static partial void FormingNewRing(ILogger logger, string self, string what);

    [LoggerMessage(EventId = 1003, Level = LogLevel.Warning, Message =
        "node {Self}: {What}; forming a new ring. If this repeats, check the links (mbr link list) and the load on the nodes, "
        + "then raise timing.token")]
    public static partial void TokenLost(ILogger logger, string self, string what);

    [LoggerMessage(EventId = 1004, Level = LogLevel.Warning, Message =
        "node {Self}: {What}; the packet was dropped. "
        + "If this repeats, compare the versions of both daemons (mbr node list) and report a bug")]
    public static partial void MalformedPacketDropped(ILogger logger, string self, string what);

    [LoggerMessage(EventId = 1005, Level = LogLevel.Warning, Message =
        "node {Self}: {What}; that node is flapping (it repeatedly dropped out within seconds of joining). "
        + "Check its links, its load and its log")]
    public static partial void FlappingNodeExcluded(ILogger logger, string self, string what);

    [LoggerMessage(EventId = 1006, Level = LogLevel.Warning, Message =
        "node {Self}: {What}. Find out what stalled the process (high load, swapping, a paused virtual machine), "
        + "then raise timing.token above the longest stall")]
    public static partial void ProcessStalled(ILogger logger, string self, string what);

    [LoggerMessage(EventId = 1007, Level = LogLevel.Warning, Message =
        "node {Self}: {What}; the other nodes continue without it. "
        + "Check that large UDP packets reach it (mbr link list shows the path MTU)")]
    public static partial void FailedToReceive(ILogger logger, string self, string what);

    [LoggerMessage(EventId = 1008, Level = LogLevel.Error, Message =
        "node {Self}: {What}. Check that disk (dmesg); the node rejoins when the write completes")]
    public static partial void WithdrawnFromRing(ILogger logger, string self, string what);

    [LoggerMessage(EventId = 1010, Level = LogLevel.Information, Message = "node {Self}: {What}")]
    public static partial void PeerUp(ILogger logger, string self, string what);

    [LoggerMessage(EventId = 1011, Level = LogLevel.Warning, Message = "node {Self}: {What}")]
    public static partial void PeerDown(ILogger logger, string self, string what);

    [LoggerMessage(EventId = 1012, Level = LogLevel.Information, Message = "node {Self}: {What}")]
    public static partial void LinkUp(ILogger logger, string self, string what);

    [LoggerMessage(EventId = 1013, Level = LogLevel.Warning, Message =
        "node {Self}: {What}; traffic uses the remaining links, if any. Check this link's cable, switch and firewall")]
    public static partial void LinkDown(ILogger logger, string self, string what);

    [LoggerMessage(EventId = 1014, Level = LogLevel.Error, Message =
        "node {Self}: {What}; that node cannot join. Use identical configuration files (mbr config show --effective prints the digest) and "
        + "compatible versions, then restart the node that you corrected")]
    public static partial void IncompatiblePeer(ILogger logger, string self, string what);

    [LoggerMessage(EventId = 1015, Level = LogLevel.Error, Message =
        "node {Self}: {What}, although another incarnation had replaced it: two hosts are alternately acting as the same node. "
        + "Stop one of them; a cloned host needs its own node name, id and addresses")]
    public static partial void DuplicateNode(ILogger logger, string self, string what);

    [LoggerMessage(EventId = 1020, Level = LogLevel.Error, Message =
        "node {Self}: link {Link} cannot bind to {Address}: {Why} (errno {Errno}); retrying every second, other links are not affected. "
        + "Assign that address to this host, or correct nodes in the configuration")]
    public static partial void LinkNotBound(ILogger logger, string self, string link, string address, string why, int errno);

    [LoggerMessage(EventId = 1021, Level = LogLevel.Information, Message = "node {Self}: link {Link} is now bound to {Address}")]
    public static partial void LinkBound(ILogger logger, string self, string link, string address);

    [LoggerMessage(EventId = 1022, Level = LogLevel.Warning, Message =
        "node {Self}: link {Link} got a socket buffer of {GotBytes} bytes instead of {AskedBytes}; bursts may be dropped and "
        + "retransmitted. Raise the limit: sysctl -w net.core.rmem_max={AskedBytes} net.core.wmem_max={AskedBytes}")]
    public static partial void SmallSocketBuffer(ILogger logger, string self, string link, int gotBytes, int askedBytes);

    [LoggerMessage(EventId = 1023, Level = LogLevel.Information, Message =
        "node {Self}: UDP segmentation offload is not available on link {Link} (errno {Errno}); "
        + "the link works, but needs more system calls")]
    public static partial void UdpSegmentationUnavailable(ILogger logger, string self, string link, int errno);

    [LoggerMessage(EventId = 1024, Level = LogLevel.Warning, Message =
        "node {Self}: fast crash detection (tripwires) is off on link {Link}: cannot listen on {Address} (errno {Errno}), "
        + "so crashes are detected only by timeout. Find the process that uses the TCP port: ss -ltnp")]
    public static partial void TripwiresUnavailable(ILogger logger, string self, string link, string address, int errno);

    [LoggerMessage(EventId = 1025, Level = LogLevel.Warning, Message = "node {Self}: faults injected at a client's request: {Faults}")]
    public static partial void FaultsInjected(ILogger logger, string self, string faults);

    [LoggerMessage(EventId = 1026, Level = LogLevel.Warning, Message = "node {Self}: frozen for {DurationMs} ms at a client's request")]
    public static partial void FrozenByFaultInjection(ILogger logger, string self, long durationMs);

    [LoggerMessage(EventId = 1027, Level = LogLevel.Information, Message =
        "node {Self}: the ring thread runs with nice value {Nice}, a higher priority than the daemon's other threads")]
    public static partial void RingThreadPrioritySet(ILogger logger, string self, int nice);

    [LoggerMessage(EventId = 1028, Level = LogLevel.Warning, Message =
        "node {Self}: the ring thread runs with nice value {Nice} because its priority cannot be raised (errno {Errno}); "
        + "under high load this node may be declared failed. Give the daemon CAP_SYS_NICE or LimitNICE=-5")]
    public static partial void RingThreadPriorityNotSet(ILogger logger, string self, int nice, int errno);

    [LoggerMessage(EventId = 1029, Level = LogLevel.Warning, Message =
        "node {Self}: {Input} kept the ring thread busy for {ProcessorMs} ms. This delays the token for all nodes, "
        + "and after {LinkDownMs} ms they declare this node failed. Send smaller requests, or raise timing.link_down")]
    public static partial void RingThreadBusyTooLong(ILogger logger, string self, string input, long processorMs, long linkDownMs);

    [LoggerMessage(EventId = 1030, Level = LogLevel.Warning, Message = "node {Self}: {What}")]
    public static partial void DisturbanceRiddenOut(ILogger logger, string self, string what);

    [LoggerMessage(EventId = 1031, Level = LogLevel.Information, Message =
        "node {Self}: the daemon's memory is not locked ({Reason}), so memory pressure can stall it. "
        + "Give it LimitMEMLOCK=infinity or CAP_IPC_LOCK")]
    public static partial void MemoryNotLocked(ILogger logger, string self, string reason);

    [LoggerMessage(EventId = 1032, Level = LogLevel.Error, Message = "node {Self}: {What} {Advice}")]
    public static partial void WrongKey(ILogger logger, string self, string what, string advice);

    [LoggerMessage(EventId = 1098, Level = LogLevel.Warning, Message =
        "node {Self}: {Lost} log lines were suppressed because there were more than {Max} in one second")]
    public static partial void LinesSuppressed(ILogger logger, string self, long lost, int max);

    [LoggerMessage(EventId = 1099, Level = LogLevel.Information, Message = "node {Self}: {What} (x {Count} in {Seconds} s)")]
    public static partial void LineRepeated(ILogger logger, string self, string what, long count, int seconds);

    [LoggerMessage(EventId = 6000, Level = LogLevel.Information, Message =
        "membershipd {Version} of cluster {Cluster} starting as node {Node} ({NodeId}), incarnation {Boot}, timing {Profile}, seed {Seed}, "
        + "configuration {Config} (digest {Digest})")]
    public static partial void Starting(
        ILogger logger,
        string version,
        string cluster,
        string node,
        int nodeId,
        string boot,
        string profile,
        int seed,
        string config,
        string digest);

    [LoggerMessage(EventId = 6001, Level = LogLevel.Information, Message =
        "ready after {ElapsedMs} ms: node {Node} is listening for clients at {Socket}")]
    public static partial void Ready(ILogger logger, long elapsedMs, string node, string socket);

    [LoggerMessage(EventId = 6002, Level = LogLevel.Information, Message = "{Signal}: node {Node} is leaving the cluster")]
    public static partial void LeavingCluster(ILogger logger, string signal, string node);

    [LoggerMessage(EventId = 6003, Level = LogLevel.Information, Message = "node {Node} left the cluster after {ElapsedMs} ms")]
    public static partial void LeftCluster(ILogger logger, string node, long elapsedMs);

    [LoggerMessage(EventId = 6056, Level = LogLevel.Warning, Message =
        "node {Node} is leaving although its resources did not stop in time; its keeper will kill them when the lease expires, "
        + "and other nodes will then start them")]
    public static partial void ResourcesNotReleased(ILogger logger, string node);

    [LoggerMessage(EventId = 6160, Level = LogLevel.Information, Message =
        "the clients of node {Node} keep their locks for up to {Seconds} s while the daemon restarts")]
    public static partial void LocksKept(ILogger logger, string node, int seconds);

    [LoggerMessage(EventId = 6161, Level = LogLevel.Information, Message =
        "the clients of node {Node} cannot keep their locks while the daemon restarts: {Reason}")]
    public static partial void LocksNotKept(ILogger logger, string node, string reason);

    [LoggerMessage(EventId = 6004, Level = LogLevel.Warning, Message =
        "node {Node} could not leave the cluster within {LimitMs} ms and is stopping anyway; "
        + "the other nodes will detect this within the failure detection time of their timing profile")]
    public static partial void LeaveTimedOut(ILogger logger, string node, long limitMs);

    [LoggerMessage(EventId = 6005, Level = LogLevel.Critical, Message = "node {Node} is stopping with exit code {Code}: {Why}")]
    public static partial void RingThreadEnded(ILogger logger, string node, int code, string why);

    [LoggerMessage(EventId = 6006, Level = LogLevel.Warning, Message =
        "node {Node}: aborting {Count} Multicast calls whose clients did not read their receipts within {LimitMs} ms; "
        + "to learn whether a message without a receipt was delivered, check the deliveries on another member")]
    public static partial void ReceiptsNotRead(ILogger logger, string node, int count, long limitMs);

    [LoggerMessage(EventId = 6010, Level = LogLevel.Warning, Message = "{Warning}")]
    public static partial void ConfigurationWarning(ILogger logger, string warning);

    [LoggerMessage(EventId = 6011, Level = LogLevel.Information, Message =
        "reloaded keys from {File} (keys: {Count}); outgoing traffic is now encrypted with key {Active}")]
    public static partial void KeysReloaded(ILogger logger, int count, string file, int active);

    [LoggerMessage(EventId = 2000, Level = LogLevel.Information, Message = "node {Self}: quorate: {Reason}")]
    public static partial void Quorate(ILogger logger, string self, string reason);

    [LoggerMessage(EventId = 2001, Level = LogLevel.Warning, Message =
        "node {Self}: not quorate: {Reason}; operations that need quorum are blocked on this node. "
        + "Bring the missing nodes back (mbr quorum status lists them)")]
    public static partial void NotQuorate(ILogger logger, string self, string reason);

    [LoggerMessage(EventId = 2002, Level = LogLevel.Error, Message =
        "node {Self}: refusing to work with an older daemon: {Reason}. This node has no quorum while both run. "
        + "Upgrade through release 0.3.0, or stop and upgrade all nodes (mbr status has the steps)")]
    public static partial void OlderDaemonRefused(ILogger logger, string self, string reason);

    [LoggerMessage(EventId = 6012, Level = LogLevel.Error, Message =
        "SIGHUP: keys were not reloaded; the previous keys remain active: {Mistake}")]
    public static partial void KeysNotReloaded(ILogger logger, string mistake);

    [LoggerMessage(EventId = 6060, Level = LogLevel.Information, Message =
        "node {Node}: a new cluster configuration is active; its nodes are {Nodes}")]
    public static partial void ConfigurationActivated(ILogger logger, string node, string nodes);

    [LoggerMessage(EventId = 6061, Level = LogLevel.Warning, Message =
        "node {Node}: the configuration files have not been applied: {Why}. See mbr config diff")]
    public static partial void ConfigurationNotApplied(ILogger logger, string node, string why);

    [LoggerMessage(EventId = 6062, Level = LogLevel.Error, Message =
        "node {Node} cannot apply the active cluster configuration and keeps its previous one: {Why}. Run the same version on all nodes")]
    public static partial void ConfigurationNotUnderstood(ILogger logger, string node, string why);

    [LoggerMessage(EventId = 6063, Level = LogLevel.Information, Message = "reloaded configuration {File}: {Result}")]
    public static partial void ConfigurationReloaded(ILogger logger, string file, string result);

    [LoggerMessage(EventId = 6064, Level = LogLevel.Warning, Message =
        "reloaded configuration {File}: these changes require a restart of this daemon: {What}")]
    public static partial void ConfigurationNeedsRestart(ILogger logger, string file, string what);

    [LoggerMessage(EventId = 6065, Level = LogLevel.Error, Message =
        "configuration reload failed; this node keeps its previous configuration: {Mistake}")]
    public static partial void ConfigurationReloadFailed(ILogger logger, string mistake);

    [LoggerMessage(EventId = 6013, Level = LogLevel.Warning, Message = "state directory {Directory}: {Warning}")]
    public static partial void StateDirectoryWarning(ILogger logger, string directory, string warning);

    [LoggerMessage(EventId = 6014, Level = LogLevel.Warning, Message =
        "clients may inject faults into this daemon (--allow-fault-injection). Never use this option in production")]
    public static partial void FaultInjectionAllowed(ILogger logger);

    [LoggerMessage(EventId = 6018, Level = LogLevel.Warning, Message =
        "client {Who} was disconnected from {What}: {Why} {Then}. Find out why the client is not reading")]
    public static partial void ClientDisconnected(ILogger logger, string who, string what, string why, string then);

    [LoggerMessage(EventId = 6019, Level = LogLevel.Warning, Message = "client disconnected again: {What} (x {Count} in {Seconds} s)")]
    public static partial void ClientDisconnectedAgain(ILogger logger, string what, long count, int seconds);

    [LoggerMessage(EventId = 6020, Level = LogLevel.Warning, Message =
        "{Lost} client disconnections were not logged because there were more than {Max} in one second; "
        + "membership_client_disconnects_total counts them")]
    public static partial void ClientDisconnectsSuppressed(ILogger logger, long lost, int max);

    [LoggerMessage(EventId = 6040, Level = LogLevel.Information, Message =
        "serving metrics and health checks at {Page}metrics, livez, readyz and healthz")]
    public static partial void HttpListening(ILogger logger, Uri page);

    [LoggerMessage(EventId = 6041, Level = LogLevel.Warning, Message =
        "cannot export telemetry to the collector {Collector} over {Protocol}; data is lost until the export works again. "
        + "Check that the collector is running and that telemetry.protocol matches its port")]
    public static partial void CollectorUnreachable(ILogger logger, Uri collector, string protocol);

    [LoggerMessage(EventId = 6042, Level = LogLevel.Information, Message = "telemetry export to the collector {Collector} works again")]
    public static partial void CollectorReached(ILogger logger, Uri collector);

    [LoggerMessage(EventId = 6016, Level = LogLevel.Error, Message =
        "cannot send {State} to the service manager: {Why}. NOTIFY_SOCKET is {Socket}")]
    public static partial void SystemdNotifyFailed(ILogger logger, string state, string why, string socket);

    [LoggerMessage(EventId = 6017, Level = LogLevel.Error, Message =
        "the ring thread has not responded for {AgeMs} ms, so no keep-alive is sent to the systemd watchdog. "
        + "Check for high load, swapping or an attached debugger")]
    public static partial void RingThreadUnresponsive(ILogger logger, long ageMs);

    [LoggerMessage(EventId = 6007, Level = LogLevel.Information, Message = "other users could read {File}; their permissions were removed")]
    public static partial void ConfigurationRestricted(ILogger logger, string file);

    [LoggerMessage(EventId = 6008, Level = LogLevel.Warning, Message =
        "other users can read {File}, and the daemon cannot change its mode ({Why}). Run chmod o= on it, unless it holds no password")]
    public static partial void ConfigurationExposed(ILogger logger, string file, string why);

    [LoggerMessage(EventId = 6090, Level = LogLevel.Information, Message = "{Process} has exited, so state {State} no longer waits for it")]
    public static partial void ReplicaExited(ILogger logger, string process, string state);

    [LoggerMessage(EventId = 6091, Level = LogLevel.Information, Message = "Parked state {State}: {Bytes} bytes in {ElapsedMs} ms")]
    public static partial void CopyParked(ILogger logger, string state, long bytes, long elapsedMs);

    [LoggerMessage(EventId = 6092, Level = LogLevel.Warning, Message =
        "This node keeps no second copy of the parked state {State}, and its holder will ask again: {Cause}")]
    public static partial void ParkedCopyNotFetched(ILogger logger, string state, string cause);

    [LoggerMessage(EventId = 6093, Level = LogLevel.Error, Message = "The last copy of state {State} was not parked: {Cause}")]
    public static partial void CopyNotParked(ILogger logger, string state, string cause);
}
