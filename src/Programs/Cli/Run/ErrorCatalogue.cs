using Membership.Grpc.Tls;

namespace Membership.Cli.Run;

/// <summary>
/// Every error that <c>mbr</c> itself reports. Codes are never reused. Placeholders in braces are filled in where the error is thrown.
/// </summary>
/// <remarks>
/// Code ranges: MB10xx command line, MB12xx connecting to a daemon, MB13xx daemon responses, MB15xx streams, MB16xx files, MB17xx the
/// membershipd executable, MB18xx benchmarks, MB190x the demo, MB192x repeated setup and backups.
/// </remarks>
internal static partial class ErrorCatalogue
{
    public static readonly ErrorEntry InvalidCommandLine = new("MB1001", ExitCode.Usage,
        "invalid command line: {problem}",
        "an argument is missing, or mbr does not accept it at that position",
        "see {help}");

    public static readonly ErrorEntry NotADuration = new("MB1002", ExitCode.Usage,
        "{option} is not a duration: {value}",
        "a duration is a number with a unit (us, ms, s, m, h, d, w); a number without a unit means seconds",
        "use a value such as {option} 500ms or {option} 3s");

    public static readonly ErrorEntry NotASize = new("MB1003", ExitCode.Usage,
        "{option} is not a size: {value}",
        "a size is a whole number of bytes, optionally with a unit (KiB, MiB, kB, MB)",
        "use a value such as {option} 64 or {option} 16KiB");

    public static readonly ErrorEntry OutOfRange = new("MB1004", ExitCode.Usage,
        "{option} is {value}, but must be between {minimum} and {maximum}",
        "the value is outside the range that mbr or the protocol supports",
        "choose a value within the limits");

    public static readonly ErrorEntry ConflictingOptions = new("MB1005", ExitCode.Usage,
        "{option} and {other} cannot be used together",
        "the two options conflict",
        "remove one of the options");

    public static readonly ErrorEntry SocketPathTooLong = new("MB1006", ExitCode.Usage,
        "the socket path is {length} bytes long, but the system allows only {maximum}: {socket}",
        "Unix socket addresses have a small fixed maximum length",
        "use a shorter path, or change to the socket's directory and use a relative path");

    public static readonly ErrorEntry BadNodeList = new("MB1007", ExitCode.Usage,
        "--nodes is invalid at \"{part}\": {problem}",
        "each node is written as name=host:port, with any further links appended with +",
        "use a value such as --nodes n1=10.0.0.1:5405,n2=10.0.0.2:5405,n3=10.0.0.3:5405");

    public static readonly ErrorEntry NoPayload = new("MB1008", ExitCode.Usage,
        "nothing to send: no --size or --count, and standard input is a terminal",
        "the payload is read from standard input or generated from --size, --count and --seed",
        "pipe the payload into the command, or pass --size 64");

    public static readonly ErrorEntry BadName = new("MB1009", ExitCode.Usage,
        "{option} is not a valid name: {value}",
        "a name has at most 63 characters from letters, digits and . _ -, and starts with a letter or digit",
        "choose another name, for example web");

    public static readonly ErrorEntry KeyIdTaken = new("MB1010", ExitCode.Usage,
        "key id {id} is already used by another key",
        "each key of a cluster needs a unique id from 1 to 255",
        "choose an unused id with --id, or omit the key file that is no longer needed");

    public static readonly ErrorEntry UnknownErrorCode = new("MB1011", ExitCode.NotFound,
        "unknown error code, log event or problem: {code}",
        "this version of mbr does not know it; error codes are MB plus four digits, log events are four digits, "
        + "and problem ids are shown by mbr problem list",
        "list all errors with mbr explain; log events are listed in docs/reference/log-events.md");

    public static readonly ErrorEntry NoSuchManPage = new("MB1012", ExitCode.NotFound,
        "manual page {page} not found",
        "there are pages for mbr, for each top-level command (mbr-quorum, mbr-status, ...) and for membershipd",
        "list them with mbr man --out DIR, or see mbr man mbr");

    public static readonly ErrorEntry NoSuchNode = new("MB1013", ExitCode.NotFound,
        "node {node} not found; known nodes: {names}",
        "a node is identified by its configured name or its id",
        "see mbr node list");

    public static readonly ErrorEntry BadGroupName = new("MB1014", ExitCode.Usage,
        "{group} is not a valid group name ({length} bytes)",
        "a group name has 1 to {maximum} bytes of UTF-8 and no control characters",
        "list the existing groups with mbr group list");

    public static readonly ErrorEntry ConnectedToWrongNode = new("MB1015", ExitCode.Usage,
        "the daemon at {socket} belongs to {self}, not to {node}",
        "this request must be sent directly to the daemon of the target node",
        "run the command on {node}, or specify its socket with --at PATH");

    public static readonly ErrorEntry NoSuchResource = new("MB1016", ExitCode.NotFound,
        "resource {resource} not found; known resources: {names}",
        "a resource is identified by its name in the active configuration",
        "see mbr resource list");

    public static readonly ErrorEntry BadNode = new("MB1017", ExitCode.Usage,
        "{node} cannot be added: {problem}",
        "each node needs one unique address for each link of the cluster",
        "for example, run mbr node add n4 10.0.0.4, or with two links mbr node add n4 10.0.0.4 192.168.1.4");

    public static readonly ErrorEntry PowerOffNotConfirmed = new("MB1018", ExitCode.Usage,
        "{node} was not powered off: {problem}",
        "a power-off immediately kills everything still running on the node, so you must confirm by repeating its name",
        "run mbr fence off {node} in a terminal, or use mbr fence off {node} --yes {node} in a script");

    public static readonly ErrorEntry NoSuchAgent = new("MB1019", ExitCode.NotFound,
        "no single OCF agent in {root} is named {agent}{hint}",
        "an agent is named PROVIDER:NAME after its file in resource.d; the provider can be omitted if the name is unique",
        "see mbr resource agents; to install the standard agents, run apt install resource-agents (on Ubuntu: resource-agents-extra)");

    public static readonly ErrorEntry AgentUnusable = new("MB1020", ExitCode.BadData,
        "{agent} {detail}",
        "an OCF agent must describe itself as XML when it is run with the argument meta-data",
        "install what the agent needs, and check its permissions; test it with OCF_ROOT=/usr/lib/ocf PATH-OF-THE-AGENT meta-data");

    public static readonly ErrorEntry NoSuchBalancerOrServer = new("MB1021", ExitCode.NotFound,
        "{kind} {name} not found; known {kind}s: {names}",
        "a balancer is a resource of type balancer; a server is named by its address, and by its port if that differs from the balancer's",
        "see mbr balancer show");

    public static readonly ErrorEntry SocketMissing = new("MB1201", ExitCode.Unreachable,
        "cannot reach the daemon: there is no socket at {socket}",
        "the daemon is not running on this host or listens on another socket; "
        + "on a node with Pacemaker, it waits for its bridge (systemctl start corosync); "
        + "a witness host has no such socket (systemctl status membership-witness)",
        "start the daemon (systemctl start membershipd, or corosync on a node with Pacemaker; if that fails, run mbr doctor), "
        + "or specify its socket with --socket PATH or MBR_SOCKET; for development, run membershipd --dev");

    public static readonly ErrorEntry ConnectionRefused = new("MB1202", ExitCode.Unreachable,
        "cannot reach the daemon at {socket}: connection refused",
        "the socket file exists but nothing is listening: the daemon exited without removing it, or is still starting; "
        + "on a node with Pacemaker, it waits for its bridge (systemctl start corosync)",
        "check the daemon's state (systemctl status membershipd) and log (journalctl -u membershipd)");

    public static readonly ErrorEntry SocketPermissionDenied = new("MB1203", ExitCode.Denied,
        "cannot reach the daemon at {socket}: permission denied",
        "you are {user}; only users with a role can open the socket, and by default only root and the daemon's own user have one",
        "run the command as root, or ask for a role in api.roles of the configuration, which also grants access to the socket "
        + "(docs/recipes/remote-access.md)");

    public static readonly ErrorEntry NotASocket = new("MB1204", ExitCode.Unreachable,
        "cannot reach the daemon: {socket} is {kind}, not a socket",
        "the path does not point to the daemon's socket",
        "specify the socket with --socket PATH or MBR_SOCKET; the default is {default}");

    public static readonly ErrorEntry NotADaemon = new("MB1205", ExitCode.Unreachable,
        "the server at {socket} is not a membership daemon: {detail}",
        "the socket belongs to another program or to a daemon of an incompatible version",
        "find the listening process (ss -xlp | grep {socket}) and specify the correct socket with --socket PATH");

    public static readonly ErrorEntry TimedOut = new("MB1206", ExitCode.TimedOut,
        "timeout: no response from the daemon at {socket} within {timeout} ({doing})",
        "the daemon accepts connections but is stalled, frozen or overloaded",
        "try a longer --timeout; if the problem persists, check the daemon's log and the host's load");

    public static readonly ErrorEntry ConnectFailed = new("MB1207", ExitCode.Unreachable,
        "cannot reach the daemon at {socket}: {detail}",
        "the connection failed with the system error above",
        "check the socket path or address and the state of the host");

    public static readonly ErrorEntry ConnectionLost = new("MB1208", ExitCode.Unreachable,
        "lost the connection to the daemon at {socket}: {detail}",
        "the daemon exited or was restarted while the command was running",
        "check the daemon's log (journalctl -u membershipd) and run the command again");

    public static readonly ErrorEntry UntrustedSocketOwner = new("MB1209", ExitCode.Denied,
        "the server at {socket} is not trusted: {detail}",
        "anyone with write access to the socket's directory could be impersonating the daemon; no request was sent",
        "if the daemon is meant to run as that user, set MBR_DAEMON_UID to the numeric user ID");

    public static readonly ErrorEntry TlsFilesMissing = new("MB1210", ExitCode.Usage,
        "connecting to a remote daemon requires three TLS files; missing: {missing}",
        "mutual TLS needs a CA certificate, your client certificate and its private key",
        $"pass {TlsOptions.CaOptionName}, {TlsOptions.CertificateOptionName} and {TlsOptions.KeyOptionName}, "
        + $"or set {TlsFiles.AuthoritiesVariable}, {TlsFiles.CertificateVariable} and {TlsFiles.KeyVariable}");

    public static readonly ErrorEntry TlsFileUnusable = new("MB1211", ExitCode.InputOutput,
        "cannot use a certificate or key: {detail}",
        "the file is missing, is not in PEM format, or is readable by other users",
        "fix the file, or create a new one with mbr ca issue");

    public static readonly ErrorEntry ServerUntrusted = new("MB1212", ExitCode.Denied,
        "the server at {socket} is not trusted: {detail}",
        "the server's certificate was issued by another CA or for another host, or has expired; no request was sent",
        "check the address and --tls-ca; the daemon's log shows which certificate it uses");

    public static readonly ErrorEntry CertificateRefused = new("MB1213", ExitCode.Denied,
        "the daemon rejected your certificate: {detail}",
        "the certificate has expired, is not a client certificate, or was issued by a CA that the daemon does not trust",
        "see mbr ca list; the daemon's log (event 6055) has the exact reason");

    public static readonly ErrorEntry PermissionDenied = new("MB1301", ExitCode.Denied,
        "permission denied by the daemon: {detail}",
        "your user has no role that allows this operation",
        "run the command as an operator of this cluster, or ask for the required role");

    public static readonly ErrorEntry NotFound = new("MB1302", ExitCode.NotFound,
        "not found: {detail}",
        "nothing with that name exists in this cluster",
        "list the names with mbr node list or mbr view list");

    public static readonly ErrorEntry Unsupported = new("MB1303", ExitCode.Failed,
        "the daemon does not support this operation: {detail}",
        "the daemon is older than this mbr, or was started without the feature",
        "compare mbr version with the version in mbr node list, and upgrade daemons before their clients");

    public static readonly ErrorEntry InvalidDaemonState = new("MB1304", ExitCode.BadData,
        "the daemon cannot perform this operation now: {detail}",
        "the daemon's current state does not allow the operation",
        "check its state with mbr status");

    public static readonly ErrorEntry TemporarilyUnavailable = new("MB1305", ExitCode.TemporaryFailure,
        "temporarily unavailable: {detail}",
        "a limit was reached, or another client holds what you requested",
        "try again later");

    public static readonly ErrorEntry DaemonFailed = new("MB1306", ExitCode.Failed,
        "the daemon returned an error: {detail}",
        "see the message above and the daemon's log",
        "check the daemon's log (journalctl -u membershipd)");

    public static readonly ErrorEntry InvalidResponse = new("MB1307", ExitCode.BadData,
        "invalid response from the daemon at {socket}: {detail}",
        "this mbr and the daemon are incompatible",
        "compare mbr version with the version in mbr node list, and report a bug if they are the same");

    public static readonly ErrorEntry LeaveTimedOut = new("MB1308", ExitCode.TimedOut,
        "{node} was asked to leave the cluster but is still running after {limit}",
        "resources stop first; leaving then takes up to 5 s, plus 5 s for clients to read their receipts; a frozen daemon cannot leave",
        "wait longer with --wait, or check the daemon's log (journalctl -u membershipd)");

    public static readonly ErrorEntry ResourceWaitTimedOut = new("MB1309", ExitCode.TimedOut,
        "{resource} has not reached its target state after {limit}: {detail}",
        "the change was committed and continues in the background; a stop takes at most the resource's stop_timeout, "
        + "and a start waits for the condition above",
        "see mbr why {resource}, or wait longer with --wait");

    public static readonly ErrorEntry ResourceTargetNotReached = new("MB1310", ExitCode.Failed,
        "{resource} did not reach its target state: {detail}",
        "the change was committed, but the cluster could not carry it out, for the reason above",
        "see mbr why {resource}");

    public static readonly ErrorEntry CommandMissedNodes = new("MB1338", ExitCode.Failed,
        "{detail}",
        "the change is in effect here, but an absent node has not left cleanly, been fenced or been confirmed down",
        "bring {node} back, or power it off and run mbr node confirm-down {node}");

    public static readonly ErrorEntry ReloadTimedOut = new("MB1312", ExitCode.TimedOut,
        "the new configuration is not active after {limit}: {state}",
        "a configuration takes effect when all members have read the same file; until then the cluster keeps its current configuration",
        "compare the nodes' files with mbr config diff; {remedy}");

    public static readonly ErrorEntry InvalidConfiguration = new("MB1313", ExitCode.Configuration,
        "the daemon's configuration file has {count}, the first {place}: {problem}",
        "nothing was applied on any node; the cluster keeps its current configuration",
        "correct the error; {remedy}");

    public static readonly ErrorEntry ReloadRefused = new("MB1315", ExitCode.Failed,
        "nothing was applied: key_file has changed in the configuration",
        "a daemon reloads its keys only from the key file that it was started with",
        "restore key_file and run mbr config reload again, or do a rolling restart of membershipd on all nodes before making "
        + "other changes");

    public static readonly ErrorEntry ResourceGroupsNotMoved = new("MB1316", ExitCode.Failed,
        "could not move: {detail}",
        "no candidate node can run the listed resource groups now; any other groups were moved",
        "see mbr why {resource}, then run the command again");

    public static readonly ErrorEntry LockLost = new("MB1317", ExitCode.TemporaryFailure,
        "the lock {lock} was lost, and its command was killed",
        "the daemon stopped or its node was partitioned from the cluster; another client may hold the lock now",
        "see mbr status and mbr lock list, then run the command again");

    public static readonly ErrorEntry CommandNotStarted = new("MB1318", ExitCode.NotFound,
        "cannot start {command}: {detail}",
        "the program does not exist or is not executable",
        "check the program name; the lock has been released");

    public static readonly ErrorEntry LockNotHeld = new("MB1319", ExitCode.NotFound,
        "lock {lock} is not held",
        "its name is wrong, or it is free already: a lock ends with its holder's process, even if it was reserved for a restart",
        "see mbr lock list");

    public static readonly ErrorEntry PowerWaitTimedOut = new("MB1320", ExitCode.TimedOut,
        "{node} is not powered {goal} after {limit}: {detail}",
        "the request is still active: the node's resources are slow to stop, or its fence devices are slow",
        "see mbr fence list, or wait longer with --wait; mbr fence on {node} cancels a pending power-off");

    public static readonly ErrorEntry PowerStateNotReached = new("MB1321", ExitCode.Failed,
        "{node} was not powered {goal}: {detail}",
        "its fence devices failed, someone powered it on again, or another operator overrode the request",
        "fix the error above (mbr fence test {node} queries the devices), then run the command again");

    public static readonly ErrorEntry FenceDevicesUnresponsive = new("MB1322", ExitCode.Failed,
        "the fence devices of {node} did not report its power state: {detail}",
        "the device is faulty, unreachable or misconfigured; until that is fixed, {node} cannot be fenced from this node",
        "fix the error above, then run mbr fence test {node} again");

    public static readonly ErrorEntry ServerWaitTimedOut = new("MB1324", ExitCode.TimedOut,
        "still waiting after {limit}: {detail}",
        "the change was committed and stays; a drained server keeps its connections and persistent clients for as long as they are active",
        "wait longer with --wait, or break the remaining connections with mbr balancer disable");

    public static readonly ErrorEntry ReloadOfPendingEdit = new("MB1325", ExitCode.Configuration,
        "nothing was reloaded: the configuration file has a pending edit",
        "a managed node reloads the committed version, and takes an edit only when all nodes have checked it",
        "{remedy}; to discard the edit instead, see mbr config rollback --help");

    public static readonly ErrorEntry SlowReaderDisconnected = new("MB1501", ExitCode.Failed,
        "disconnected by the daemon: this reader was too slow ({detail})",
        "messages arrived faster than this command or the consumer of its output could process them",
        "speed up the consumer, or resume with mbr ring tail --after {resume}");

    public static readonly ErrorEntry SendFailed = new("MB1502", ExitCode.Failed,
        "{failed} of {total} messages were not delivered: {detail}",
        "the membership changed or the daemon rejected the messages; the first failure is shown above",
        "see mbr status, then resend the failed messages");

    public static readonly ErrorEntry StreamEnded = new("MB1503", ExitCode.Failed,
        "the daemon at {socket} closed the stream before it was complete",
        "the daemon is shutting down",
        "check the daemon's log (journalctl -u membershipd) and run the command again");

    public static readonly ErrorEntry Interrupted = new("MB1504", ExitCode.Failed,
        "interrupted before completion",
        "a signal stopped the command; messages already sent may still be delivered",
        "run the command again if needed");

    public static readonly ErrorEntry GroupReaderDisconnected = new("MB1505", ExitCode.Failed,
        "disconnected from the group by the daemon: {detail}",
        "events arrived faster than this command or the consumer of its output could process them",
        "speed up the consumer, or run the command again{from}");

    public static readonly ErrorEntry GroupJoinRefused = new("MB1506", ExitCode.TemporaryFailure,
        "cannot join the group {group}: {detail}",
        "the daemon rejected the join for the reason above",
        "see mbr group list and mbr status, then try again");

    public static readonly ErrorEntry FileExists = new("MB1601", ExitCode.InputOutput,
        "{file} already exists and was not overwritten",
        "overwriting a key or configuration file could disconnect a node from its cluster",
        "choose another name, or remove the file first if it is no longer used");

    public static readonly ErrorEntry CannotWriteFile = new("MB1602", ExitCode.InputOutput,
        "cannot write {file}: {detail}",
        "the write failed with the system error above",
        "check the path, its permissions and the free space");

    public static readonly ErrorEntry CannotReadFile = new("MB1603", ExitCode.InputOutput,
        "cannot read {file}: {detail}",
        "the file cannot be read or used, for the reason above",
        "check the path, its permissions and its content");

    public static readonly ErrorEntry BadKeyFile = new("MB1604", ExitCode.BadData,
        "{file}:{line}: {problem}",
        "each line of a key file has three fields: the id, active or accepted, and 32 bytes in base64",
        "use key files written by mbr key generate");

    public static readonly ErrorEntry OutputFailed = new("MB1605", ExitCode.InputOutput,
        "cannot write the output: {detail}",
        "the file system is full, or the program reading the output has exited",
        "check the file or program that receives the output");

    public static readonly ErrorEntry ImportFailed = new("MB1606", ExitCode.BadData,
        "cannot import {file}: {count}, the first {place}: {problem}",
        "these lines cannot be converted without a decision from you",
        "fix the lines named above, or supply the values with --nodes, --address and --cluster");

    public static readonly ErrorEntry CannotEditConfiguration = new("MB1607", ExitCode.Configuration,
        "cannot edit {file}: {problem}",
        "mbr edits only a valid configuration file with a usual layout; nothing was written",
        "run mbr config check {file}, or make the change by hand");

    public static readonly ErrorEntry ConfigurationEditRejected = new("MB1608", ExitCode.Configuration,
        "{file} was not changed, because the result would be invalid: {problem}",
        "the edited file did not pass the daemon's configuration check",
        "choose other values, or first fix the error above in {file}, then run the command again");

    public static readonly ErrorEntry FileChangedConcurrently = new("MB1609", ExitCode.TemporaryFailure,
        "{file} was modified concurrently and was not overwritten",
        "an editor or another command wrote the file while this command was running",
        "review the file, then run the command again");

    public static readonly ErrorEntry CaCertificateNotValid = new("MB1610", ExitCode.BadData,
        "the CA certificate in {dir} is valid from {begin} to {end}, but this host's clock shows {now}",
        "a certificate is valid only while its CA certificate is valid",
        "correct the clock (timedatectl), or create a new CA in another directory with mbr ca init");

    public static readonly ErrorEntry DaemonExecutableMissing = new("MB1701", ExitCode.InputOutput,
        "cannot find membershipd; searched {places}",
        "this command runs the membershipd executable, and it is not installed next to mbr",
        "install membershipd, or specify its path with MBR_DAEMON=PATH");

    public static readonly ErrorEntry DaemonExecutableFailed = new("MB1702", ExitCode.InputOutput,
        "cannot run {program}: {detail}",
        "the file is not a program that this user can execute",
        "check its permissions, or specify another path with MBR_DAEMON=PATH");

    public static readonly ErrorEntry MessageOrderViolated = new("MB1801", ExitCode.Failed,
        "message ordering was violated: {detail}",
        "a daemon delivered one sender's messages out of order, twice, or with a gap",
        "this must never happen; save the logs of all daemons and report a bug");

    public static readonly ErrorEntry BenchmarkMeasuredNothing = new("MB1802", ExitCode.Failed,
        "no messages were delivered during the {seconds} s measurement",
        "the ring is not delivering messages, or no sender is running",
        "see mbr status; with --receive-only, start senders elsewhere");

    public static readonly ErrorEntry NotManaged = new("MB1831", ExitCode.BadData,
        "this node is not managed",
        "only a cluster that has opted in can be changed from one node",
        "to opt in, run mbr cluster manage on each node; or edit the file, copy it to all nodes and run mbr config reload");

    public static readonly ErrorEntry LocalRootRequired = new("MB1832", ExitCode.Denied,
        "permission denied: {detail}",
        "the configuration can run commands as root on every node, so no role or certificate permits changing it",
        "run the command as root on one of the nodes");

    public static readonly ErrorEntry ProposedConfigurationInvalid = new("MB1833", ExitCode.Configuration,
        "the new configuration is invalid: {detail}",
        "line numbers refer to the new file; nothing was changed",
        "correct the errors, then try again");

    public static readonly ErrorEntry ConfigurationRefused = new("MB1834", ExitCode.BadData,
        "nothing was changed: {detail}",
        "a change is committed only if it passes the checks of the cluster and of every member",
        "remove the obstacle named above, then try again");

    public static readonly ErrorEntry ConfigurationConflict = new("MB1835", ExitCode.TemporaryFailure,
        "nothing was changed: {detail}",
        "another change came first, and this one would have undone it",
        "see mbr config versions, then repeat your change on the latest version");

    public static readonly ErrorEntry ApplyOutcomeUnknown = new("MB1836", ExitCode.Failed,
        "the outcome of the change is unknown: {detail}",
        "the cluster completes a committed change without mbr, so either all nodes get it or none",
        "run mbr config versions on a node that has quorum before you repeat the change");

    public static readonly ErrorEntry ApplyTimedOut = new("MB1837", ExitCode.TimedOut,
        "version {version} is committed, but was not active when the wait ended: {detail}",
        "the nodes keep trying to install a committed version",
        "remove the obstacle named above; mbr config versions and mbr config diff show the progress");

    public static readonly ErrorEntry NoSuchVersion = new("MB1838", ExitCode.NotFound,
        "version not found: {detail}",
        "a node lacks old versions and those that were replaced while it was absent, and some versions change only secrets or keys",
        "see mbr config versions, here or on another node");

    public static readonly ErrorEntry FileEditedByHand = new("MB1839", ExitCode.BadData,
        "nothing was changed: {file} was edited by hand",
        "this command would distribute or replace an edit that was never applied",
        "to keep the edit, run mbr config apply; to discard it, {discard}");

    public static readonly ErrorEntry ChangeNotConfirmed = new("MB1840", ExitCode.Usage,
        "nothing was changed: {problem}",
        "the change affects all nodes, so it needs confirmation",
        "reply y at the prompt, or add --yes");

    public static readonly ErrorEntry EditorFailed = new("MB1841", ExitCode.Failed,
        "nothing was changed: the editor exited with code {code}",
        "the edit was aborted, or the editor is not installed",
        "set VISUAL or EDITOR to the command of your editor");

    public static readonly ErrorEntry NoFreeDemoPort = new("MB1901", ExitCode.InputOutput,
        "no port is free on all addresses needed for a demo with {nodes} nodes (127.0.0.11 and up, 127.0.1.11 and up)",
        "loopback addresses other than 127.0.0.1 are not usable on this host, or other programs use every port that was tried",
        "see ss -lntu, or run with fewer --nodes");

    public static readonly ErrorEntry InternalError = new("MB1999", ExitCode.Failed,
        "unexpected {kind}: {detail}",
        "this is a bug in mbr",
        "run the command again with MBR_DEBUG=1 and include the output in a bug report");
}
