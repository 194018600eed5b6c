using static Membership.Text.ProblemSeverity;

namespace Membership.Text;

/// <summary>
/// A kind of problem, and the table of all kinds. The daemon reports them, and <c>mbr explain</c> and docs/reference/problems.md explain
/// them. Operators, alerts and scripts depend on the names, so a name must never change or be reused.
/// The names <c>packet-filter</c> and <c>replication-unsafe</c> are retired.
/// </summary>
/// <param name="Name">The public name: one or more lower-case words joined by hyphens.</param>
/// <param name="Levels">The possible severity levels, with the default first.</param>
/// <param name="Harm">The worst that can follow. The cluster itself must prevent a grave harm that default settings allow.</param>
/// <param name="Title">
/// A few words for the subject of an alert, or empty for a kind that is only a note. <c>{0}</c> stands for what the problem is about, and
/// <c>{1}</c> for where it is. The words in brackets are left out if that is not known.
/// </param>
/// <param name="Meaning">The explanation, in Markdown. Links are relative to docs/reference.</param>
/// <param name="Fix">The general advice, in the same form.</param>
public sealed record ProblemKind(string Name, IReadOnlyList<ProblemSeverity> Levels, Harm Harm, string Title, string Meaning, string Fix)
{
    private static readonly List<ProblemKind> Defined = [];   // filled by the initializers below, so it must stay first

    public static readonly ProblemKind NoQuorum = Define("no-quorum", [Critical], Harm.Outage,
        "quorum is lost",
        "This partition has too few votes. It makes no decisions, and [suspends or stops](../guide/failures.md) its services. At "
        + "its [first start](../guide/quorum.md#nodes-without-saved-cluster-state), a cluster has no quorum until all nodes are "
        + "present. A node that has [withdrawn because its disk hangs](state-directory.md#write-errors) reports this problem too.",
        "Restore the missing nodes or links, or the disk. The problem lists the other [remedies](status.md#outlook).");

    public static readonly ProblemKind RingStalled = Define("ring-stalled", [Critical], Harm.Outage,
        "the daemon on {0} has stalled",
        "The daemon's main thread has not responded for one second. The rest of the status is the last known state.",
        "Check for high load, swapping or a paused virtual machine. The service manager restarts a daemon that stays stalled.");

    public static readonly ProblemKind RingForming = Define("ring-forming", [Warning], Harm.Outage,
        "the nodes cannot agree on a membership",
        "The nodes are agreeing on a new membership. Messages are delayed.",
        "No action is needed; this takes less than a second. If it keeps happening, check the network links.");

    public static readonly ProblemKind ResourceDown = Define("resource-down", [Critical, Warning], Harm.Outage,
        "{0} is down[ after failures on {1}]",
        "A [service](../guide/services.md) that should be running is not. It failed on every eligible node, or it is blocked. A "
        + "wait for the probes of members is listed only after five seconds. An address without a carrier also counts. For the first "
        + "minute of a wait for another service's start or stop, this is a warning.",
        "The problem gives the cluster's deadline, or the [remedies](status.md#outlook) with their commands.");

    public static readonly ProblemKind ResourceUnknown = Define("resource-unknown", [Critical, Warning], Harm.Outage,
        "the state of {0} is unknown[ on {1}]",
        "The state of a service is unknown, because the service or its keeper is not responding. This is a warning if a stopped or "
        + "removed service may still be running on an absent node.",
        "Check the service on that node.");

    public static readonly ProblemKind ResourceMoving = Define("resource-moving", [Warning, Critical], Harm.Outage,
        "{0} does not finish starting or stopping[ on {1}]",
        "A service is starting or stopping. This becomes critical after one minute, or at once if the stop has failed.",
        "If the deadline passes, read the keeper's log on that node. For a failed stop, remove the obstacle or [confirm the "
        + "stop](resources.md#confirm-a-stop).");

    public static readonly ProblemKind AddressConflict = Define("resource-elsewhere", [Critical],
        Harm.TwoOwners.UnavoidableIf("a host outside the cluster is given the address"),
        "another host uses the address of {0}",
        "IP address conflict: another host responds for a service's virtual IP, so some clients reach that host.",
        "Find the reported MAC address with `ip neighbour` or on the switch. Remove the IP address from that host, or from your "
        + "DHCP range.");

    public static readonly ProblemKind FirewallDrops = Define("firewall-drops", [Warning], Harm.Outage,
        "the firewall[ on {1}] drops packets for {0}",
        "A node's input rules have dropped every connection for a balancer so far. Or firewalld's strict reverse path filter drops "
        + "the packets for an IPv6 address with a virtual MAC address.",
        "[Allow the ports](../recipes/load-balancing.md#the-hosts-firewall). For the filter, set `IPv6_rpfilter=no` in "
        + "`/etc/firewalld/firewalld.conf`, and reload firewalld.");

    public static readonly ProblemKind RouterMismatch = Define("router-mismatch", [Critical],
        Harm.TwoOwners.ChosenBy("`vrrp` or `carp`"),
        "another router has other settings for {0}",
        "A VRRP or CARP router with the same id has other settings, so both routers can be the master.",
        "Give both routers the same value. The problem names the two values.");

    public static readonly ProblemKind RouterPackets = Define("router-packets", [Warning],
        Harm.TwoOwners.ChosenBy("`vrrp` or `carp`"),
        "advertisements for {0} fail[ on {1}]",
        "A node drops malformed VRRP or CARP advertisements, or cannot listen or advertise.",
        "Fix the reported error, or find the sender with `tcpdump -e proto 112`.");

    public static readonly ProblemKind ResourceFailures = Define("resource-failures", [Note, Warning], Harm.Outage,
        "{0} is unstable[ on {1}]",
        "A service has failed before. This is a warning if it failed a health check, has failed three times, or has exceeded its "
        + "restart limit on some node, unless it is stopped or on hold. A service that keeps crashing is a warning between its "
        + "crashes, too. The failures are cleared once it has run for ten minutes.",
        "Fix the cause, then run `mbr resource clear NAME`. Stop a service before you "
        + "[repair its data](resources.md#repair-a-service-on-a-disk).");

    public static readonly ProblemKind ResourceStopped = Define("resource-stopped", [Note, Warning], Harm.Outage,
        "the copy of {0}[ on {1}] is stopped",
        "An operator stopped a service. This is a warning for a single copy of replicated data.", "Run `mbr resource start NAME`.");

    public static readonly ProblemKind ResourceOnHold = Define("resource-held", [Warning, Note], Harm.Outage,
        "{0} is on hold and cannot fail over",
        "An operator put a service on hold. The cluster neither moves nor restarts it. This is a warning while it runs.",
        "Run `mbr resource release NAME`.");

    public static readonly ProblemKind HeldResourceFaulty = Define("resource-held-faulty", [Warning], Harm.Outage,
        "{0} is on hold and does not serve[ on {1}]",
        "A service on hold is not running, may not be running, or fails its health check, and no operator stopped it. The cluster "
        + "does not recover it during the hold.",
        "Finish the maintenance, then run `mbr resource release NAME`.");

    public static readonly ProblemKind ResourcePinned = Define("resource-pinned", [Warning], Harm.Outage,
        "a hold keeps {0} from stopping[ on {1}]",
        "A service should stop or leave its node, but a service on hold depends on it.",
        "Finish the maintenance, then run `mbr resource release NAME` for the service on hold.");

    public static readonly ProblemKind ResourceConflict = Define("resource-conflict", [Warning], Harm.Outage,
        "{0} conflicts with another service",
        "Two services [use the same thing](../internals/resource-model.md#claims), such as one file system under two device names. "
        + "Neither starts while the other runs.",
        "Correct or remove one of them. If you repair a host instead, run `mbr resource clear NAME`.");

    public static readonly ProblemKind ResourceChecksFail = Define("resource-checks-fail", [Warning], Harm.Outage,
        "health checks of {0} fail[ on {1}]",
        "At least four of a service's last ten health checks failed, but too few in a row to restart it. Or a check hangs far beyond "
        + "its timeout, so that the service is no longer monitored.",
        "Read the service's log, or lower `fall` in its check. If a check hangs, look for a hung disk or file system.");

    public static readonly ProblemKind NewCheckFails = Define("resource-new-check-fails", [Warning], Harm.None,
        "the new health check of {0} fails[ on {1}]",
        "A running service has got [a new health check](health-checks.md#changing-a-check), which has never passed. The previous check, "
        + "if there was one, stays in effect.",
        "Correct the check, or return to the previous one with `mbr config rollback`.");

    public static readonly ProblemKind WeightedProbesFail = Define("resource-weighted-probes", [Warning, Note], Harm.Outage,
        "probes of {0} fail[ on {1}]",
        "Probes of a running service that are not `required` fail on a node. This is a warning if all of them fail on the node "
        + "that runs it, and otherwise a note.",
        "Repair what the probe checks on that node. A probe that only selects a node, such as the primary, needs no repair.");

    public static readonly ProblemKind HookFailed = Define("hook-failed", [Warning], Harm.Outage,
        "hook {0} has failed[ on {1}]",
        "The latest command of a hook on a node has failed. The failure of a `stopped` command is shown for 10 minutes.",
        "Correct the command or its exit code. `mbr resource restart HOOK` runs both commands again.");

    public static readonly ProblemKind FileSystemUnwritable = Define("file-system-unwritable", [Warning], Harm.Outage,
        "file system {0} is full or frozen[ on {1}]",
        "The file system of a `mount` resource is full, or has been frozen for longer than its `check_timeout`.",
        "Free space, or run `fsfreeze --unfreeze` on its node.");

    public static readonly ProblemKind ResourceCannotFailOver = Define("resource-no-failover", [Warning], Harm.Outage,
        "{0} cannot fail over[ from {1}]",
        "An exclusive service is running, but could not fail over, move or restart, because a node is absent or its probe fails, "
        + "and it has not been probed for a running copy.",
        "Bring that node back or repair its probe, or see [the other ways to end the wait](resources.md#start-without-a-probe).");

    public static readonly ProblemKind ResourceNotReady = Define("resource-not-ready", [Warning, Note], Harm.Outage,
        "no other node is ready to take over {0}",
        "A node [could not start](resources.md#readiness-of-the-standby-nodes) a running service, because its unit, "
        + "script, program, OCF agent, device, container image or network interface is missing there, a required probe fails, "
        + "the keeper's directory is full, or [the check of a virtual IP](health-checks.md#checks-of-a-virtual-ip) fails there. "
        + "This is a warning if no other node is ready to take over, and for a failing check.",
        "Install or start the service on that node, repair its link or free space. If it should never run there, use `only:`.");

    public static readonly ProblemKind WritesBlocked = Define("resource-writes-blocked", [Critical], Harm.Outage,
        "{0} accepts no writes[ on {1}]",
        "The primary of [replicated data](replicated-data.md) acknowledges no writes, because too few copies are in sync, the "
        + "in-sync set cannot be changed, or commits do not complete.",
        "Bring the other copies back, or check the disks and the replication link. In two-node mode, fence the peer or confirm "
        + "that it is down.");

    public static readonly ProblemKind CopyDiverged = Define("copy-diverged", [Critical],
        Harm.LostData.UnavoidableIf("a disk loses flushed writes, or an operator gives writes up"),
        "the copy of {0}[ on {1}] has diverged",
        "A copy may have acknowledged writes that the primary lacks, after a split brain or a loss of WAL. It does not replicate.",
        "Save what you need, then [rebuild the copy](replicated-data.md#rebuild-a-diverged-copy).");

    public static readonly ProblemKind CopyFailed = Define("copy-failed", [Critical], Harm.Outage,
        "the copy of {0}[ on {1}] has failed",
        "The disk or the data of a copy is not usable.",
        "Repair the cause, then run `mbr resource rebuild RESOURCE NODE`.");

    public static readonly ProblemKind CopyBehind = Define("copy-behind", [Warning], Harm.Outage,
        "the copy of {0}[ on {1}] is behind",
        "A copy is catching up or does not replicate, so it cannot take over. The text shows the progress.",
        "If it makes no progress, check the replication link and the keeper's log, or run `mbr resource rebuild NAME NODE`.");

    public static readonly ProblemKind CopyNeedsAttention = Define("copy-needs-attention", [Warning],
        Harm.LostData.UnavoidableIf("the database itself is set to acknowledge writes early, or its archive fails"),
        "the copy of {0}[ on {1}] needs attention",
        "A copy of [PostgreSQL](../recipes/postgresql.md#what-the-cluster-checks) or [DRBD](../recipes/drbd.md#settings) runs, but "
        + "differs from what the cluster needs. The text says if it cannot take over.",
        "Repair what the text names.");

    public static readonly ProblemKind RestartPending = Define("resource-restart-pending", [Warning], Harm.None,
        "{0} needs a restart for its new settings",
        "A changed [parameter of PostgreSQL](../recipes/postgresql.md#change-postgresqls-settings), or an upgrade, needs a restart.",
        "Run `mbr resource restart` when a switchover suits you.");

    public static readonly ProblemKind ResourceUnsafe = Define("resource-unsafe", [Critical],
        Harm.LostData.RefusedWith("[settings that can destroy a file system](mounts.md#refused-settings)"),
        "the settings of {0} can destroy its data",
        "A resource has [settings that can destroy a file system](mounts.md#refused-settings). It keeps running, but a new "
        + "resource with these settings is refused.",
        "Change the setting that the message names.");

    public static readonly ProblemKind BalancerEmpty = Define("balancer-empty", [Critical], Harm.Outage,
        "balancer {0} has no server left",
        "No server of a [balancer](../recipes/load-balancing.md) takes new connections. They go to the fallback or are refused.",
        "Run `mbr balancer show`, and repair or enable a server.");

    public static readonly ProblemKind BalancerServerDown = Define("balancer-server-down", [Warning], Harm.Outage,
        "a server of balancer {0} is down",
        "An enabled server of a balancer fails its health check.",
        "Repair it. It returns when the check passes.");

    public static readonly ProblemKind BalancerServerDrained = Define("balancer-server-drained", [Note], Harm.None,
        "An operator has drained or disabled a server of a balancer.",
        "After the maintenance, run `mbr balancer enable BALANCER SERVER`.");

    public static readonly ProblemKind UnmanagedInstance = Define("resource-beside", [Warning],
        Harm.TwoOwners.UnavoidableIf("a service is started outside the cluster"),
        "{0} also runs outside the cluster",
        "An unmanaged instance of a service is running on nodes where the cluster did not start it.",
        "Stop it on each of those nodes with `systemctl disable --now UNIT`.");

    public static readonly ProblemKind PossibleSplitBrain = Define("served-twice", [Warning],
        Harm.TwoOwners.ChosenBy("`split: serve-both`"),
        "{0} may be running on two nodes",
        "Possible split brain: two nodes cannot reach each other, and `split: serve-both` allows both to run the service.",
        "Repair the network between them. When they reconnect, only one keeps the service. To prevent this, add a "
        + "[witness](../recipes/two-node.md).");

    public static readonly ProblemKind AgentCommandRefused = Define("resource-agent-command", [Warning], Harm.Outage,
        "the agent of {0} uses an unsupported command[ on {1}]",
        "An OCF agent called a Pacemaker command with an option that is [not "
        + "supported](../recipes/ocf-agents.md#pacemaker-commands).",
        "Check that the resource works, or change the parameter that makes the agent use it.");

    public static readonly ProblemKind AgentProbeFailed = Define("resource-probe-failed", [Warning], Harm.Outage,
        "the probe of {0} fails[ on {1}]",
        "An OCF agent, a script or a mount cannot tell whether its resource runs on a node. An exclusive resource does not start "
        + "or move until it can.",
        "Correct the parameters, repair the resource on that node, or exclude the node with `only`.");

    public static readonly ProblemKind ServiceStartsAutomatically = Define("starts-by-itself", [Note],
        Harm.TwoOwners.UnavoidableIf("a service is started outside the cluster"),
        "A node also starts a service that is not exclusive outside the cluster's control, through an enabled unit, a socket or a timer.",
        "Run `systemctl disable` on that node.");

    public static readonly ProblemKind FenceDeviceFaulty = Define("fence-device", [Warning], Harm.Outage,
        "a fence device of {0} is faulty",
        "A node's fence devices do not respond to a peer that may have to fence it. Or they report \"off\" while the node is "
        + "running, which means that the address or plug belongs to a different host.",
        "Fix the reported error, then run `mbr fence test NODE` on that peer.");

    public static readonly ProblemKind FencingNotConfigured = Define("fence-missing", [Note], Harm.Outage,
        "Nodes that run `exclusive` resources have neither a fence device nor a usable watchdog. If such a node is lost, its "
        + "exclusive resources stay blocked until an operator acts.",
        "Configure `fence` or `watchdog` for the node.");

    public static readonly ProblemKind FencingInProgress = Define("fence-running", [Warning], Harm.None,
        "{0} is being fenced",
        "A node is being fenced, or will be fenced after the grace or as soon as its movable resources have moved away.",
        "Warn anyone who works on that host. `mbr fence on NODE` cancels an operator's fencing request.");

    public static readonly ProblemKind FencingLimitReached = Define("fence-limit", [Warning], Harm.Outage,
        "{0} has been fenced too often",
        "The cluster fenced a node, or tried to, three times within an hour. It does not fence the node again until that hour has "
        + "passed.",
        "Find out why the node keeps failing. See `mbr fence history`.");

    public static readonly ProblemKind FencingRequested = Define("fence-requested", [Critical], Harm.Outage,
        "a cluster file system waits for the fencing of {0}",
        "The lock manager of a [cluster file system](../recipes/cluster-file-systems.md#failures) has lost a node, and is blocked "
        + "until that node is fenced.",
        "If `mbr fence list` shows that the cluster cannot fence it, power it off and run `mbr node confirm-down`.");

    public static readonly ProblemKind FenceTimeout = Define("fence-timeout", [Warning], Harm.Outage,
        "a fence device of {0} may be too slow",
        "A fence device may take longer than its `off_within`, or did so in a real attempt. In a two-node cluster, both "
        + "nodes could end up powered off.",
        "Set [`off_within`](../guide/fencing.md#how-long-a-device-may-take) to the reported value on all nodes.");

    public static readonly ProblemKind FenceUnsafe = Define("fence-unsafe", [Warning],
        Harm.TwoOwners.RefusedWith("outlets in separate levels, `missing-as-off` or `network_fencing`"),
        "a fence device of {0} is unsafe",
        "A fence device has `missing-as-off` or `network_fencing`, which makes its agent report \"off\" for a running node. The "
        + "parameter is omitted from status queries. Or a node's outlets are in separate levels, so that one of them counts as proof.",
        "Delete the parameter. Put [the outlets](../guide/fencing.md#several-devices) in one level.");

    public static readonly ProblemKind FenceDeviceShared = Define("fence-shared", [Warning],
        Harm.TwoOwners.ChosenBy("one device in a later fencing level of several nodes"),
        "{0} shares a fence device with other nodes",
        "Several nodes have the same fence device. With three or more nodes, a device that is in the first fencing level of two "
        + "nodes is not used.",
        "Correct the device's address or plug.");

    public static readonly ProblemKind FenceAfter = Define("fence-after", [Note], Harm.Outage,
        "Only some fencing levels of a node have `after: off`, but the setting applies to all of them.",
        "Set it on every level or on none.");

    public static readonly ProblemKind NodeFencedAndOff = Define("machine-off", [Note], Harm.None,
        "A node was fenced and will not be powered on automatically.", "Run `mbr fence on NODE`.");

    public static readonly ProblemKind WatchdogUnusable = Define("watchdog", [Warning], Harm.Outage,
        "the watchdog of {0} is unusable",
        "A watchdog is configured, but the cluster cannot rely on it for self-fencing. The message gives the reason.",
        "Fix the reported error, or configure a fence device.");

    public static readonly ProblemKind NodeLost = Define("node-lost", [Warning], Harm.Outage,
        "{0} is missing",
        "A node is missing. The message shows whether it was stopped, its daemon died, it is unreachable, or it has not joined a "
        + "new cluster yet.",
        "Check its power and network cables, then run `systemctl start membershipd` on it.");

    public static readonly ProblemKind NodeFrozen = Define("node-frozen", [Warning], Harm.Outage,
        "the daemon on {0} does not respond",
        "A single host responds, but its daemon does not.",
        "If `mbr status` responds on that node, look for a firewall that blocks UDP. Otherwise run `systemctl restart membershipd` "
        + "on it.");

    public static readonly ProblemKind Partition = Define("partition", [Warning], Harm.Outage,
        "several nodes are unreachable",
        "Several nodes became unreachable within 30 seconds of each other, or have all been unreachable since this daemon started. "
        + "The likely cause is a network partition or a firewall. A node that is cut off alone reports `node-deaf` instead.",
        "Check the switches and firewalls between the two sides, and the power of the hosts. Do not restart the missing nodes: "
        + "they may have quorum and run the services.");

    public static readonly ProblemKind NodeReceivesNothing = Define("node-deaf", [Warning], Harm.Outage,
        "{0} receives no packets",
        "A node receives no packets from any other node.",
        "Check that node's cable, switch port and firewall.");

    public static readonly ProblemKind NodePairDisconnected = Define("node-unheard", [Warning], Harm.Outage,
        "the nodes {0} cannot reach each other",
        "Two running nodes have no two-way connectivity, so one of them is excluded from the membership.",
        "Check both firewalls and the network between the nodes. See `mbr link matrix`.");

    public static readonly ProblemKind NodeNotAdmitted = Define("node-held-out", [Warning], Harm.Outage,
        "{0} has not joined",
        "A node is reachable but not yet a member. It is joining, its links were flapping, or [its disk "
        + "hangs](state-directory.md#write-errors).",
        "If it lasts for more than a minute, run `mbr status` on that node and read its log.");

    public static readonly ProblemKind DuplicateNodeId = Define("node-twins", [Warning],
        Harm.TwoOwners.UnavoidableIf("a node is cloned with its key and its state directory"),
        "two hosts claim to be {0}",
        "Two hosts use the same node identity.",
        "Stop one of them. A cloned host needs its own name, id and addresses.");

    public static readonly ProblemKind WrongKey = Define("wrong-key", [Warning], Harm.Outage,
        "{0} has another cluster key",
        "A node encrypts its packets with a different cluster key.",
        "Copy the key file to that node, run `mbr config apply --local` if it is managed, and restart its daemon.");

    public static readonly ProblemKind Standby = Define("node-standby", [Note], Harm.None,
        "An operator put a node in standby, so its services move away.", "Run `mbr node online NODE`.");

    public static readonly ProblemKind CommandsUnknown = Define("commands-unknown", [Note], Harm.None,
        "An absent node may have had the witness's votes while this partition was away. The "
        + "[commands](guarantees.md#operator-commands) that it acknowledged then take effect when it returns.",
        "Bring the node back. Until then, repeat the commands that must apply, or give their opposites; the later command prevails.");

    public static readonly ProblemKind NodeUnhealthy = Define("node-unhealthy", [Warning], Harm.Outage,
        "{0} reports that it is unhealthy",
        "A [health agent](../recipes/placement.md#node-health) has set one of the node's `#health` attributes to `red`, or the "
        + "daemon has, for a full or hung state disk or a lease that keeps expiring. Resources avoid the node while a healthier one "
        + "can run them.",
        "Repair what the attribute names.");

    public static readonly ProblemKind KeeperMissing = Define("keeper-missing", [Warning, Critical], Harm.Outage,
        "the keeper on {0} does not respond",
        "A node's keeper is not responding, so no service can start on or move to that node. This is critical if the keeper is "
        + "frozen, because any resources that it holds cannot move.",
        "Run `systemctl restart membership-keeper` on that node.");

    public static readonly ProblemKind ServiceManagerSilent = Define("service-manager-silent", [Warning], Harm.Outage,
        "systemd on {0} does not respond",
        "A node's systemd has answered no query for a minute. The cluster chooses other nodes for units and containers. Those that run "
        + "there keep running, but cannot stop or move.",
        "Read that node's journal. If systemd does not recover, reset or fence the node.");

    public static readonly ProblemKind ContainerStopsEarly = Define("container-stops-early", [Note], Harm.Outage,
        "A podman container runs in `machine.slice`, because it was adopted there or its `arguments` say so. A reboot stops it "
        + "without regard to the cluster's order and timeout.",
        "Restart or move the resource, or put its node in standby before a reboot.");

    public static readonly ProblemKind KeeperVersion = Define("keeper-version", [Note], Harm.Outage,
        "The keeper and the daemon on a node have different versions. A keeper that is too old is refused.",
        "Run `systemctl restart membership-keeper` on that node. Services keep running; under a refused keeper, until their lease ends.");

    public static readonly ProblemKind LinkDown = Define("link-down", [Warning], Harm.Outage,
        "link {0}[ ({1})] is down",
        "One of the redundant links between two nodes is down, or works in one direction only.",
        "Check the cable, switch and firewall of that link.");

    public static readonly ProblemKind NameUnresolved = Define("name-unresolved", [Warning], Harm.Outage,
        "the host name {0} does not resolve",
        "A [host name in a link](host-names.md) does not resolve on a node, or resolves to no usable address. Working links stay "
        + "up.",
        "Check DNS and `/etc/hosts` on that node with `getent ahosts NAME`.");

    public static readonly ProblemKind NameMismatch = Define("name-mismatch", [Note], Harm.None,
        "A link works at an address to which its host name does not resolve.",
        "Correct the record, or wait until cached answers expire.");

    public static readonly ProblemKind LinkLossy = Define("link-lossy", [Warning], Harm.Outage,
        "link {0}[ ({1})] loses packets",
        "A link has lost at least 5 % of its packets in the last minute, on eight or more occasions.",
        "Check the cable, the switch port and the error counters of the interfaces.");

    public static readonly ProblemKind LinkLowMtu = Define("link-narrow", [Note], Harm.None,
        "A link carries only small UDP packets (low path MTU). This is reported only after path MTU discovery has finished.",
        "Check for a tunnel or a wrong MTU on the path.");

    public static readonly ProblemKind LinkSlow = Define("link-slow", [Note], Harm.Outage,
        "A round trip on a link has taken more than a third of `link_down`, and at least 200 ms, for 3 s.",
        "Look for congestion on the path, or an overloaded host.");

    public static readonly ProblemKind NodeSlow = Define("node-slow", [Note], Harm.Outage,
        "All links of one node are slow.", "Look for congestion at its network port, or overload of the host.");

    public static readonly ProblemKind Disturbance = Define("disturbance", [Note], Harm.None,
        "A node [rode out a disturbance](../guide/failures.md) within the last ten minutes.",
        "Look for its cause. `mbr history` has the time.");

    public static readonly ProblemKind NodeFileOutdated = Define("node-file-differs", [Warning], Harm.Outage,
        "{0} cannot join with its configuration file",
        "A running node cannot join, and its configuration file differs from the cluster's. Usually it lacks a node that was added.",
        "Copy the file to that node, run `mbr config apply --local` if it is managed, and restart its daemon.");

    public static readonly ProblemKind NodeRemoved = Define("node-removed", [Warning], Harm.Outage,
        "{0} runs, but is not in the configuration",
        "A node runs, but is not in the cluster's configuration: it was removed, or has not been added yet.",
        "If it was removed, stop its daemon, or run [`mbr cluster leave --force`](../guide/changing.md#remove-a-node) on it.");

    public static readonly ProblemKind NodeUnknown = Define("node-unknown", [Note], Harm.None,
        "The same, as the members see it once that node is outside the view.", "As for `node-removed`.");

    public static readonly ProblemKind LinkUnbound = Define("link-unbound", [Warning], Harm.Outage,
        "link {0} cannot be opened[ on {1}]",
        "The host lacks the address of one of its links, or the port is taken.",
        "Add the address, or [roll back](../recipes/backup.md#undo-a-change-without-quorum) the configuration.");

    public static readonly ProblemKind ResourceCircle = Define("resource-circle", [Warning], Harm.Outage,
        "the health check of {0} prevents its start",
        "A resource's health check asks a service that starts only after it, so neither can start after a move.",
        "Remove the check from the first resource.");

    public static readonly ProblemKind Witness = Define("witness", [Warning], Harm.Outage,
        "the witness gives no vote",
        "The [witness](../recipes/two-node.md) does not respond to a node, or does not grant its votes to this partition. A witness "
        + "that is too old is refused.",
        "Run `systemctl start membership-witness` on the witness host, or check the network path to it. Upgrade a refused witness.");

    public static readonly ProblemKind WitnessOldKey = Define("witness-old-key", [Note],
        Harm.TwoOwners.UnavoidableIf("the witness cannot be reached during a key rotation, and the earlier key is stolen"),
        "An invited witness still trusts an earlier cluster key, because a rotation has not reached it.",
        "Run `mbr key rotate` while the witness and all nodes run.");

    public static readonly ProblemKind DiskFull = Define("disk-full", [Warning], Harm.Outage,
        "the disk of {0} is full",
        "The file system of a node's [state directory](state-directory.md) is full, has no free inodes, or is read-only. Its "
        + "resources move away, and its daemon stops when a write fails.",
        "Free up disk space. If the file system is read-only, check `dmesg` for disk errors.");

    public static readonly ProblemKind DiskLow = Define("disk-low", [Warning], Harm.Outage,
        "the disk of {0} is almost full",
        "The file system of a node's state directory has less than 16 MiB free.", "Free up disk space.");

    public static readonly ProblemKind DiskFailing = Define("disk-failing", [Warning], Harm.Outage,
        "the disk of {0} is failing",
        "A write to the state directory failed within the last minute, or takes more than 10 s.",
        "Check `df` and `dmesg`. If necessary, use another disk.");

    public static readonly ProblemKind CheckpointsUnavailable = Define("checkpoints-unavailable", [Critical], Harm.Outage,
        "the checkpoints are unavailable",
        "The cluster has quorum, but its [checkpoints](../guide/checkpoints.md) wait for the named nodes or their disks.",
        "Bring those nodes back. If their disks are gone for good, run `mbr checkpoint accept-loss`.");

    public static readonly ProblemKind CheckpointsNotStored = Define("checkpoints-not-stored", [Warning], Harm.Outage,
        "{0} cannot store the checkpoints",
        "A node's write of its checkpoints fails, or takes more than 3 s.", "Check `df` and `dmesg` on that node.");

    public static readonly ProblemKind CheckpointsNotMoved = Define("checkpoints-not-moved", [Warning],
        Harm.LostData.UnavoidableIf("the only disks with the checkpoints are erased"),
        "the checkpoints still depend on a removed node",
        "A node was removed, but the remaining nodes have not stored the checkpoints yet.",
        "Keep its daemon and its state directory until the remaining nodes are present and their disks work.");

    public static readonly ProblemKind CheckpointsAlmostFull = Define("checkpoints-almost-full", [Warning], Harm.Outage,
        "the checkpoints are almost full",
        "The checkpoints use over 90 % of their space, beyond which writes are refused.",
        "Find unneeded ones with `mbr checkpoint list`, and remove them with `mbr checkpoint delete` or `prune`.");

    public static readonly ProblemKind StateAwaitsReplicas = Define("state-awaits-replicas", [Critical], Harm.Outage,
        "replicated state {0} is down",
        "Applications wait for a [replicated state](../guide/shared-state.md) that only absent or frozen replicas hold.",
        "Let one of those processes continue or reconnect, and start every node, because one may have a parked copy. If the data is "
        + "lost for good, run `mbr state reset NAME`.");

    public static readonly ProblemKind StateLacksReplicas = Define("state-lacks-replicas", [Warning], Harm.Outage,
        "replicated state {0} accepts no writes",
        "Fewer replicas of a replicated state are present than its `MinimumReplicas` demands.",
        "Start another replica, or let an absent or frozen one continue.");

    public static readonly ProblemKind ConfigurationFileError = Define("file-mistake", [Warning], Harm.Outage,
        "a configuration file on {0} is unusable",
        "The configuration file, the key file, a secret or a certificate is unusable. The daemon keeps running, and the problem "
        + "states whether it would fail to restart.",
        "Run `mbr config check FILE` on that node. In a managed cluster, `mbr key rotate` replaces the key files.");

    public static readonly ProblemKind ConfigurationNotApplied = Define("configuration", [Note, Warning], Harm.Outage,
        "the override of the {0} is still active",
        "A change is not active yet because the nodes' configuration files differ. Or a daemon has not reloaded its file since the "
        + "file changed, or a managed node has a [pending edit](changes.md#pending-edits). This is a warning while an operator has "
        + "[overridden the votes or the expected votes](quorum.md#changing-votes-at-runtime).",
        "Run `mbr config diff`. Then run `mbr config apply` on the node whose file is right, or see [pending "
        + "changes](../recipes/manual-setup.md#pending-changes) in a manual setup. The warning has the command that ends the override.");

    public static readonly ProblemKind BackupsDiffer = Define("backups-differ", [Warning, Critical], Harm.Outage,
        "the nodes were restored from different backups",
        "The nodes of a rebuilt, managed cluster were restored from different backups. This is critical if their resources differ, "
        + "because none of them starts.",
        "Run `mbr config apply --overwrite` on a node that has the right backup.");

    public static readonly ProblemKind JoinUnfinished = Define("join-unfinished", [Warning], Harm.Outage,
        "{0} has not finished joining",
        "A new node runs without a vote, because `mbr cluster join` has not completed on it.",
        "If the join was interrupted, [continue it](changes.md#continue-an-interrupted-join).");

    public static readonly ProblemKind ConfigurationNotInstalled = Define("not-installed", [Warning], Harm.Outage,
        "the configuration is not installed on {0}",
        "A node cannot install the desired version of the managed configuration, or no running node has its files. Changes to "
        + "nodes and resources wait until every member has installed them. Or a node is unmanaged among managed ones, and refuses "
        + "every change.",
        "Remove the cause that the problem gives. If the version is lost, replace it with `mbr config apply --overwrite`.");

    public static readonly ProblemKind RestartNeeded = Define("restart-needed", [Note], Harm.None,
        "A node's configuration file has a change that needs a daemon restart, such as a new address. The old value stays active "
        + "until then.",
        "Run `systemctl restart membershipd` on the affected nodes, one at a time.");

    public static readonly ProblemKind ResourcesSectionMismatch = Define("resources-differ", [Note, Critical], Harm.Outage,
        "the resources in the file of {0} differ",
        "The `resources:` section in a node's configuration file differs from the active one. This is critical while no section is "
        + "active, because the files have never matched.",
        "Run `mbr config apply` on the node whose file is right, or see [pending "
        + "changes](../recipes/manual-setup.md#pending-changes) in a manual setup.");

    public static readonly ProblemKind CertificateExpiring = Define("certificate", [Warning, Note], Harm.Outage,
        "a certificate of {0} expires soon",
        "A certificate expires within 14 days. This becomes a warning three days before expiry.",
        "[Issue a new certificate](../recipes/remote-access.md).");

    public static readonly ProblemKind ClockSkew = Define("clock", [Warning], Harm.None,
        "the clock of {0} is wrong",
        "A node's clock differs from the other nodes' clocks by more than ten seconds.",
        "Check `timedatectl` on that node. Clock skew affects certificates and logs, but not leases or elections.");

    public static readonly ProblemKind UpgradeIncomplete = Define("upgrade", [Note, Warning], Harm.Outage,
        "a node is too old for the cluster",
        "The cluster cannot switch to a newer protocol version until all nodes are [upgraded](releases.md#protocol-versions). This "
        + "is a warning if a node is [too old to participate](releases.md#if-an-older-daemon-meets-this-release). A wait for an "
        + "absent node is listed only after ten seconds.",
        "Upgrade the listed nodes, and restart both the daemon and the keeper on them.");

    public static readonly ProblemKind MixedVersions = Define("versions", [Note], Harm.None,
        "The nodes, or the nodes and their witness, run different versions.", "Finish the rolling upgrade.");

    public static readonly ProblemKind RingThreadStalls = Define("stalls", [Note], Harm.Outage,
        "A daemon stalled within the last minute because it got no CPU time.",
        "Check for high load, swapping or a paused virtual machine.");

    public static readonly ProblemKind LocksBlocked = Define("locks-blocked", [Warning], Harm.Outage,
        "no locks are granted",
        "No lock is granted, because a client with a long lease has not returned since all daemons restarted.",
        "Let the client reconnect, or wait for the time that `mbr lock list` shows.");

    public static readonly ProblemKind ClientSlow = Define("client-slow", [Note], Harm.None,
        "A client was disconnected within the last minute because it stopped reading.",
        "Find the client in the daemon's log.");

    public static readonly ProblemKind AlertFailing = Define("alert-failing", [Warning], Harm.None,
        "alerts to {0} fail",
        "A node's last delivery to a receiver of alerts failed or timed out. The problem ends when that receiver accepts an alert "
        + "from any member, or a test from that node.",
        "Fix the reported error, then run `mbr alert test NAME` on that node.");

    public static readonly ProblemKind CorosyncConfIgnored = Define("corosync-conf-ignored", [Warning], Harm.None,
        "a change to corosync.conf on {0} has no effect",
        "`corosync-cfgtool -R` failed, because corosync.conf has changed its nodes, links or votes, and the cluster "
        + "[does not run from that file](../migration/corosync-clients.md#pcs-and-crmsh).",
        "Make the same change with `mbr cluster invite`, `mbr cluster leave` or `mbr config edit`. Or undo the edit, and reload again.");

    public static readonly ProblemKind FaultInjection = Define("fault-injection", [Note], Harm.Outage,
        "A daemon was started with `--allow-fault-injection`.", "Restart the daemon without this flag.");

    public static readonly ProblemKind ReportUnreadable = Define("report-unreadable", [Warning], Harm.None,
        "the report of node {0} is unreadable",
        "This node cannot parse another node's problem report.", "Run `mbr status` on that node.");

    /// <summary>All problem kinds that this version defines, in the order of the table.</summary>
    public static IReadOnlyList<ProblemKind> All => Defined;

    /// <summary>Returns the kind's name from a problem's id. This also works for kinds that only a newer version defines.</summary>
    public static string GetKindName(string id) => id.Split(':')[0];

    /// <summary>Returns the subject from a problem's id.</summary>
    public static string GetSubject(string id) => id[(id.IndexOf(':', StringComparison.Ordinal) + 1)..];

    /// <summary>Returns the id of this kind's problem about a subject.</summary>
    public string FormatId(string subject) => $"{Name}:{subject}";

    /// <summary>Returns true if the problem with this id is of this kind.</summary>
    public bool Matches(string id) => GetKindName(id) == Name;

    private static ProblemKind Define(string name, ProblemSeverity[] levels, Harm harm, string meaning, string fix) =>
        Define(name, levels, harm, title: "", meaning, fix);

    private static ProblemKind Define(string name, ProblemSeverity[] levels, Harm harm, string title, string meaning, string fix)
    {
        Defined.Add(new ProblemKind(name, levels, harm, title, meaning, fix));
        return Defined[^1];
    }
}
