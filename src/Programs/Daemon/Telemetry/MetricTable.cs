using System.Globalization;
using Membership.Daemon.Metrics;
using Membership.Daemon.Views;
using Membership.Links;

namespace Membership.Daemon.Telemetry;

/// <summary>
/// Defines all metrics of the daemon. The names must not change, because dashboards and alerts depend on them
/// (docs/reference/metrics.md).
/// </summary>
internal static class MetricTable
{
    private static readonly string[] DeliveryLevelLabels = ["agreed", "safe"];

    /// <summary>All metrics, in the order in which /metrics lists them.</summary>
    public static readonly IReadOnlyList<MetricDefinition> All =
    [
        new(
            "membership.problems", MetricKind.Gauge, "{problem}",
            "1 for each current cluster problem, as known to all members. Hidden problems are excluded.", ProblemSamples)
        { Labels = ["level", "kind", "about"] },
        new(
            "membership.members", MetricKind.Gauge, "{node}", "Number of configured nodes in each state, as seen by this node.",
            MemberSamples)
        { Labels = ["state"], Remarks = "`state` is member, held_out or unreachable." },
        new(
            "membership.node.state", MetricKind.Gauge, "", "1 for the current state of each configured node, as seen by this node.",
            NodeStateSamples)
        { Labels = ["node", "state"] },
        new("membership.node.version", MetricKind.Gauge, "", "1 for the software version that each known node runs.", VersionSamples)
        { Labels = ["node", "version"] },
        new(
            "membership.view.changes", MetricKind.Counter, "{change}",
            "Number of membership changes (regular views installed after the first), by cause.", ViewCountSamples)
        { Labels = ["cause"], Remarks = "`cause` is join, leave, crash, merge or config." },
        new(
            "membership.view.duration", MetricKind.Histogram, "s", "Time from detecting a membership change to installing the new view.",
            s => [Sample.Create(s.Ring.Metrics.ViewChange)]),
        new("membership.quorate", MetricKind.Gauge, "", "1 while this node is in the partition that has quorum.", s =>
            [Sample.Create(s.Ring.Quorum.IsQuorate ? 1 : 0)]),
        new(
            "membership.quorum.votes", MetricKind.Gauge, "{vote}",
            "Number of votes that are present, needed for quorum and expected in total.", VoteSamples)
        { Labels = ["kind"], Remarks = "`kind` is present, needed or expected." },
        new(
            "membership.witness.granted", MetricKind.Gauge, "",
            "1 while the witness grants its votes to this node. At 0, the next failure may cause loss of quorum.",
            s => s.Process.WitnessGranted is { } granted ? [Sample.Create(granted ? 1 : 0)] : [])
        { Remarks = "Absent without a witness." },
        new("membership.quorum.malformed", MetricKind.Counter, "{message}", "Number of malformed quorum messages that were dropped.", s =>
            [Sample.Create(s.Ring.QuorumMalformed)]) { Remarks = "They indicate a node with another version, or a bug." },

        new("membership.ring.rotation.duration", MetricKind.Histogram, "s", "Duration of one token rotation while the ring is busy.", s =>
            [Sample.Create(s.Ring.Metrics.Rotation)]),
        new("membership.ring.token.losses", MetricKind.Counter, "{loss}", "Number of times the token was lost.", s =>
            [Sample.Create(s.Ring.TokenLosses)]),
        new(
            "membership.ring.hold.duration", MetricKind.Histogram, "s", "Time that this node spends processing the token on each visit.",
            s => [Sample.Create(s.Ring.Metrics.TokenVisitDurations)])
        { Remarks = "The node with the highest value is the slow one." },
        new(
            "membership.ring.input.slowest", MetricKind.Gauge, "s",
            "Highest CPU time that the ring thread spent on one input of each kind in the last two minutes. Inputs under 1 ms are omitted.",
            SlowestInputSamples)
        {
            Labels = ["input"],
            Remarks = "`input` is `datagram`, `tick` or a call such as `acquire-locks`. A suffix after `+` names what it delivered: "
                + "`locks`, `resources`, `groups`, `quorum` or `view`. Times above a third of `link_down` are logged (event 1029).",
        },

        new(
            "membership.message.sent", MetricKind.Counter, "{message}",
            "Number of messages sent by this node's clients, counted when they are delivered locally.",
            s => SamplesByDeliveryLevel(s.Ring.Metrics.Sent))
        { Labels = ["delivery"], Remarks = "`delivery` is agreed or safe." },
        new("membership.message.delivered", MetricKind.Counter, "{message}", "Number of client messages delivered on this node.", s =>
            SamplesByDeliveryLevel(s.Ring.Metrics.Delivered)) { Labels = ["delivery"] },
        new(
            "membership.message.delivery.duration", MetricKind.Histogram, "s",
            "Latency of messages from this node's clients, from acceptance to local delivery.", DeliveryLatencySamples)
        { Labels = ["delivery"] },
        new(
            "membership.message.retransmits", MetricKind.Counter, "{message}",
            "Number of frames that this node retransmitted because another node missed them.", s => [Sample.Create(s.Ring.FramesResent)]),
        new("membership.packet.io", MetricKind.Counter, "By", "UDP bytes sent and received on each link.", LinkTrafficSamples)
        { Labels = ["direction", "link"] },
        new(
            "membership.packet.dropped", MetricKind.Counter, "{packet}", "Number of UDP packets and frames dropped, by reason.",
            DroppedDatagramSamples)
        {
            Labels = ["reason"],
            Remarks = "The reasons are [those of the status](status.md#dropped-packets), plus `duplicate`.",
        },
        new("membership.link.up", MetricKind.Gauge, "", "1 while a link to a peer works in both directions.", s =>
            SamplesPerLink(s, static link => Sample.Create(link.State == LinkState.Up ? 1 : 0))) { Labels = ["link", "peer"] },
        new("membership.link.rtt", MetricKind.Histogram, "s", "Round-trip time on a link to a peer.", s =>
            SamplesPerLink(s, static link => Sample.Create(link.RttHistogram))) { Labels = ["link", "peer"] },
        new(
            "membership.flow.backlog", MetricKind.UpDown, "{message}", "Number of messages waiting for the token before they can be sent.",
            s => [Sample.Create(s.Ring.QueuedMessages)]),

        new("membership.group.count", MetricKind.Gauge, "{group}", "Number of process groups that have members.", s =>
            [Sample.Create(s.Ring.Metrics.Groups)]) { PrometheusName = "membership_groups" },
        new(
            "membership.group.members", MetricKind.Gauge, "{member}",
            "Number of process group members. Groups listed in the configuration are reported by name; all others are summed.",
            GroupMemberSamples)
        { Labels = ["group"], Remarks = "`telemetry.groups` lists the names. The sum has an empty `group`." },
        new(
            "membership.lock.holders", MetricKind.Gauge, "{request}", "Number of granted lock requests in the cluster, cached or in use.",
            s => [Sample.Create(s.Ring.Locks.Holders)]),
        new(
            "membership.lock.waiters", MetricKind.Gauge, "{request}", "Number of waiting lock requests and candidates in the cluster.",
            s => [Sample.Create(s.Ring.Locks.Waiters)]),
        new(
            "membership.lock.grants", MetricKind.Counter, "{grant}", "Number of locks granted to the clients of this node.",
            s => [Sample.Create(s.Ring.Locks.Grants)]),
        new(
            "membership.lock.expiries", MetricKind.Counter, "{session}", "Number of this node's sessions that expired while holding locks.",
            s => [Sample.Create(s.Ring.Locks.Expiries)]),

        new(
            "membership.checkpoint.entries", MetricKind.Gauge, "{checkpoint}", "Number of checkpoints on this node.",
            s => [Sample.Create(s.Ring.Checkpoints?.Count ?? 0)]),
        new(
            "membership.checkpoint.size", MetricKind.Gauge, "By", "Size of all checkpoints, which is limited to 128 KiB.",
            s => [Sample.Create(s.Ring.Checkpoints?.Bytes ?? 0)]),
        new(
            "membership.checkpoint.flushes", MetricKind.Counter, "{flush}", "Number of times that this node has stored its checkpoints.",
            s => [Sample.Create(s.Ring.Checkpoints?.WriteCount ?? 0)]),

        new("membership.resource.state", MetricKind.Gauge, "", "1 for the current state of each resource.", ResourceSamples.StateSamples)
        { Labels = ["resource", "state"], NeedsQuorum = true },
        new(
            "membership.resource.owner", MetricKind.Gauge, "", "1 for the node that is running, starting or stopping a resource.",
            ResourceSamples.OwnerSamples)
        { Labels = ["resource", "node"], NeedsQuorum = true },
        new(
            "membership.resource.owner.age", MetricKind.Gauge, "s",
            "Time since a resource moved to its current owner from another node, if this daemon observed the move.",
            ResourceSamples.OwnerAgeSamples)
        { Labels = ["resource"], NeedsQuorum = true },
        new(
            "membership.resource.failures", MetricKind.Gauge, "{failure}",
            "Number of uncleared failures of a resource, summed over all nodes.", ResourceSamples.FailureSamples)
        { Labels = ["resource"], NeedsQuorum = true },
        new(
            "membership.resource.last_stop", MetricKind.Gauge, "", "1 for the reason for which the cluster last stopped a resource.",
            ResourceSamples.LastStopSamples)
        { Labels = ["resource", "reason"], NeedsQuorum = true, Remarks = "The reasons are those of the [history](history.md)." },
        new(
            "membership.resource.copy.primary", MetricKind.Gauge, "", "1 for the copy of a resource with roles that is the primary.",
            ResourceSamples.CopyPrimarySamples)
        { Labels = ["resource", "node"], NeedsQuorum = true },
        new(
            "membership.resource.copy.in_sync", MetricKind.Gauge, "",
            "1 for each copy of replicated data that has every acknowledged write.",
            ResourceSamples.CopyInSyncSamples)
        { Labels = ["resource", "node"], NeedsQuorum = true },
        new(
            "membership.resource.copy.lag", MetricKind.Gauge, "By", "How far a replicating secondary is behind its primary.",
            ResourceSamples.CopyLagSamples)
        { Labels = ["resource", "node"], NeedsQuorum = true },
        new(
            "membership.resource.copy.replay_lag", MetricKind.Gauge, "By", "How far a secondary's replay is behind its primary.",
            ResourceSamples.CopyReplayLagSamples)
        { Labels = ["resource", "node"], NeedsQuorum = true },
        new(
            "membership.resource.copy.position", MetricKind.Gauge, "By",
            "How far a primary has written its log, or a secondary has replayed it.", ResourceSamples.CopyPositionSamples)
        { Labels = ["resource", "node"], NeedsQuorum = true },
        new(
            "membership.resource.copy.pending_restart", MetricKind.Gauge, "", "1 while a changed parameter waits for the copy's restart.",
            ResourceSamples.CopyPendingRestartSamples)
        { Labels = ["resource", "node"], NeedsQuorum = true },
        new(
            "membership.balancer.server.up", MetricKind.Gauge, "", "1 while a balancer's server passes its health check.",
            BalancerSamples.HealthSamples)
        { Labels = ["resource", "server"], NeedsQuorum = true },
        new(
            "membership.balancer.server.weight", MetricKind.Gauge, "",
            "The weight of a balancer's server, or 0 while it gets no new connections.", BalancerSamples.WeightSamples)
        { Labels = ["resource", "server"], NeedsQuorum = true },
        new(
            "membership.balancer.server.connections", MetricKind.Gauge, "{connection}",
            "Number of open TCP connections or recent UDP flows of a balancer's server.", BalancerSamples.ConnectionSamples)
        { Labels = ["resource", "server"], NeedsQuorum = true },
        new(
            "membership.resource.section.differs", MetricKind.Gauge, "",
            "1 while the resources section of this node's configuration file differs from the active one.",
            ResourceSamples.ConfigurationDiffersSamples)
        { NeedsQuorum = true },
        new(
            "membership.keeper.answering", MetricKind.Gauge, "",
            "1 while the local keeper (the resource executor) responds. At 0, no resource can start on this node.",
            ResourceSamples.KeeperSamples)
        { Remarks = "Absent if the file has no resources." },

        new(
            "membership.fencing.devices.answering", MetricKind.Gauge, "",
            "1 while a node's fence devices respond to this node. At 0, this node cannot fence that node.",
            FencingSamples.DeviceReachability)
        { Labels = ["machine"], NeedsQuorum = true },
        new(
            "membership.fencing.switched.off", MetricKind.Gauge, "{time}", "Number of times the cluster fenced a node in the last hour.",
            FencingSamples.FencingCounts)
        { Labels = ["machine"], NeedsQuorum = true },
        new(
            "membership.watchdog.time", MetricKind.Gauge, "s",
            "Watchdog timeout after which this host is reset if its keeper stops responding. 0 if there is no usable watchdog.",
            FencingSamples.WatchdogTimeout)
        { NeedsQuorum = true, Remarks = "Absent if none is configured." },

        new("membership.client.connected", MetricKind.UpDown, "{client}", "Number of open client streams.", s =>
            [Sample.Create(s.Process.Clients.Streams.Connected)]),
        new(
            "membership.client.queue", MetricKind.UpDown, "By",
            "Bytes of the group log not yet sent to sessions, including interleaved events of other groups.",
            s => [Sample.Create(s.Process.Clients.Streams.QueuedBytes)]),
        new(
            "membership.client.disconnects", MetricKind.Counter, "{client}", "Number of client disconnections, by reason.",
            ClientDisconnectSamples)
        { Labels = ["reason"], Remarks = "`reason` is closed, or slow if the daemon disconnected a client that did not read." },
        new(
            "membership.client.wait", MetricKind.Counter, "s",
            "Time that the ring thread, and with it the whole ring, paused so that slow clients could catch up.",
            s => [Sample.Create(s.Ring.Metrics.BackpressurePauseTime.TotalSeconds)]),
        new(
            "membership.process.stall", MetricKind.Histogram, "s",
            "Duration of stalls in which the ring thread was due to run but was not scheduled.",
            s => [Sample.Create(s.Ring.Metrics.Stall)]),
        new(
            "membership.disturbance.duration", MetricKind.Histogram, "s",
            "Time without a renewal of the lease, for each disturbance that this node rode out.",
            s => [Sample.Create(s.Ring.Metrics.Disturbances)]),
        new(
            "membership.disturbance.margin", MetricKind.Gauge, "s",
            "Time that was left of the lease and the grace when the last disturbance ended.",
            s => s.Ring.Metrics.LastDisturbanceMargin is { } margin ? [Sample.Create(margin.TotalSeconds)] : [])
        { Remarks = "Absent before the first." },
        new(
            "membership.health.score", MetricKind.Gauge, "",
            "Local slowness score: 0 is healthy, and each stall in the last few minutes adds 1, up to 8.",
            s => [Sample.Create(s.Ring.Metrics.GetHealthScore)])
        { Remarks = "Each 30 s without a stall subtracts 1." },
        new(
            "membership.key.age", MetricKind.Gauge, "s", "Time since the key file was last modified, reported for each key in it.",
            KeyAgeSamples)
        { Labels = ["key_id", "state"], Remarks = "A key that was already in the file is older than this." },
        new(
            "membership.certificate.left", MetricKind.Gauge, "s",
            "Time until the TLS certificate for remote clients, or one of its CA certificates, expires. Negative after expiry.",
            s => s.Process.CertificateTimeToExpiry is { } left ? [Sample.Create(left.TotalSeconds)] : [])
        { Remarks = "Absent without `api.tcp`." },
        new(
            "rpc.server.call.duration", MetricKind.Histogram, "s",
            "Duration of completed client calls, including streams and rejected calls.", CallDurationSamples)
        { Labels = ["method", "status"] },
        new("rpc.server.call.active", MetricKind.UpDown, "{call}", "Number of client calls in progress.", s =>
            s.Process.Clients.Calls.Active.Select(static call => Sample.Create(call.Count, new Label("method", call.Method))))
        { Labels = ["method"] },
        new(
            "membership.auth.denied", MetricKind.Counter, "{call}", "Number of calls denied because the caller lacked the required role.",
            DeniedCallSamples)
        { Labels = ["rpc", "role"] },
        new("membership.audit.dropped", MetricKind.Counter, "{line}", "Number of audit log lines that were dropped.", s =>
            [Sample.Create(s.Process.Clients.AuditDropped)]),
        new("membership.disk.errors", MetricKind.Counter, "{error}", "Number of failed writes to the state directory.", s =>
            [Sample.Create(s.Process.Clients.DiskErrors)]) { Remarks = "The daemon stops after such a failure." },
        new("membership.disk.free", MetricKind.Gauge, "By", "Free space on the file system of the state directory.", s =>
            s.Process.StateFreeBytes is { } free ? [Sample.Create(free)] : []),
        new(
            "membership.ring.answering", MetricKind.Gauge, "",
            "1 while the ring thread responds. At 0, the ring metrics show the last known values.",
            s => [Sample.Create(s.IsFresh ? 1 : 0)]),

        new("process.cpu.time", MetricKind.Counter, "s", "User and system CPU time of the daemon.", s =>
            [Sample.Create(s.Process.Cpu.TotalSeconds)]) { PrometheusName = "process_cpu_seconds_total" },
        new("process.memory.usage", MetricKind.UpDown, "By", "Resident memory of the daemon.", s =>
            [Sample.Create(s.Process.ResidentBytes)]) { PrometheusName = "process_resident_memory_bytes" },
        new("process.start.time", MetricKind.Gauge, "s", "Start time of the daemon since the Unix epoch.", s =>
            [Sample.Create(s.Process.StartTime)]) { PrometheusName = "process_start_time_seconds" },
        new("dotnet.gc.collections", MetricKind.Counter, "{collection}", "Number of garbage collections since the daemon started.", _ =>
            GarbageCollectionSamples()) { IsProvidedByRuntime = true, Labels = ["gc_heap_generation"] },
        new("dotnet.gc.pause.time", MetricKind.Counter, "s", "Time that threads were paused for garbage collection.", _ =>
            [Sample.Create(GC.GetTotalPauseDuration().TotalSeconds)]) { IsProvidedByRuntime = true },
        new(
            "dotnet.gc.heap.total_allocated", MetricKind.Counter, "By", "Bytes allocated since the daemon started.",
            _ => [Sample.Create(GC.GetTotalAllocatedBytes())])
            {
                IsProvidedByRuntime = true,
                PrometheusName = "dotnet_gc_heap_allocated_bytes_total",
            },
        new("dotnet.thread_pool.queue.length", MetricKind.UpDown, "{work_item}", "Number of work items queued for the thread pool.", _ =>
            [Sample.Create(ThreadPool.PendingWorkItemCount)]) { IsProvidedByRuntime = true },
        new("target.info", MetricKind.Gauge, "", "Identity of the daemon that exports these metrics.", TargetInfoSamples),
    ];

    private static IEnumerable<Sample> ProblemSamples(TelemetrySnapshot s) =>
        s.Problems.Where(static problem => problem.HiddenMs == 0)
            .Select(static problem =>
                Sample.Create(
                    1, new Label("about", problem.About), new Label("kind", ProblemKind.GetKindName(problem.Id)),
                    new Label("level", problem.Level.ToString().ToLowerInvariant())));

    private static IEnumerable<Sample> MemberSamples(TelemetrySnapshot s) =>
        Enum.GetValues<NodeMembershipState>()
            .Select(
                state => Sample.Create(s.Ring.NodeStates.Count(node => node.NodeStates == state), new Label("state", FormatState(state))));

    private static IEnumerable<Sample> NodeStateSamples(TelemetrySnapshot s) =>
        from node in s.Ring.NodeStates
        from state in Enum.GetValues<NodeMembershipState>()
        select Sample.Create(
            node.NodeStates == state ? 1 : 0, new Label("node", s.Configuration.NameOf(node.Node)), new Label("state", FormatState(state)));

    private static string FormatState(NodeMembershipState nodeState) => nodeState switch
    {
        NodeMembershipState.Member => "member",
        NodeMembershipState.HeldOut => "held_out",
        _ => "unreachable",
    };

    private static IEnumerable<Sample> VersionSamples(TelemetrySnapshot s) =>
        s.Ring.Peers.Where(static peer => peer.ProductVersion.Length > 0)
            .Select(peer => CreateVersionSample(s.Configuration.NameOf(peer.Node), peer.ProductVersion))
            .Prepend(CreateVersionSample(s.Identity.Self.Name, DaemonVersion.Text));

    private static Sample CreateVersionSample(string node, string version) =>
        Sample.Create(1, new Label("node", node), new Label("version", version));

    private static IEnumerable<Sample> ViewCountSamples(TelemetrySnapshot s) =>
        Enum.GetValues<ViewChangeCause>()
            .Select(cause => Sample.Create(s.Ring.Metrics.Views[(int)cause], new Label("cause", cause.ToString().ToLowerInvariant())));

    private static Sample[] VoteSamples(TelemetrySnapshot s) =>
    [
        Sample.Create(s.Ring.Quorum.Votes, new Label("kind", "present")),
        Sample.Create(s.Ring.Quorum.Needed, new Label("kind", "needed")),
        Sample.Create(s.Ring.Quorum.Expected, new Label("kind", "expected")),
    ];

    private static IEnumerable<Sample> SlowestInputSamples(TelemetrySnapshot s) =>
        s.Ring.Metrics.SlowestInputs.Select(
            static slowest => Sample.Create(slowest.Processor.TotalSeconds, new Label("input", slowest.Input)));

    private static IEnumerable<Sample> SamplesByDeliveryLevel(IReadOnlyList<long> counts) =>
        DeliveryLevelLabels.Select((level, index) => Sample.Create(counts[index], new Label("delivery", level)));

    private static IEnumerable<Sample> DeliveryLatencySamples(TelemetrySnapshot s) =>
        DeliveryLevelLabels.Select((level, index) => Sample.Create(s.Ring.Metrics.Delivery[index], new Label("delivery", level)));

    private static IEnumerable<Sample> LinkTrafficSamples(TelemetrySnapshot s) => s.Ring.Links.SelectMany(static link => new[]
    {
        Sample.Create(link.BytesReceived, new Label("direction", "receive"), new Label("link", link.Link.ToString())),
        Sample.Create(link.BytesSent, new Label("direction", "transmit"), new Label("link", link.Link.ToString())),
    });

    private static IEnumerable<Sample> DroppedDatagramSamples(TelemetrySnapshot s) =>
        s.Ring.Dropped.Append(("duplicate", s.Ring.FramesDuplicate))
            .Select(static drop => Sample.Create(drop.Item2, new Label("reason", drop.Item1)));

    private static IEnumerable<Sample> SamplesPerLink(TelemetrySnapshot s, Func<LinkStatus, Sample> createSample) =>
        from peer in s.Ring.Peers
        from link in peer.Links
        select createSample(link) with
        {
            Labels = [new Label("link", link.Link.ToString()), new Label("peer", s.Configuration.NameOf(peer.Node))],
        };

    private static IEnumerable<Sample> GroupMemberSamples(TelemetrySnapshot s)
    {
        var metrics = s.Ring.Metrics;
        return metrics.ExportedGroups.Select(static shown => Sample.Create(shown.Members, new Label("group", shown.Group)))
            .Append(
                Sample.Create(metrics.GroupMembers - metrics.ExportedGroups.Sum(static shown => shown.Members), new Label("group", "")));
    }

    private static Sample[] ClientDisconnectSamples(TelemetrySnapshot s)
    {
        var clients = s.Process.Clients.Streams;
        return
        [
            Sample.Create(clients.Closed, new Label("reason", "closed")),
            Sample.Create(clients.DisconnectedAsSlow, new Label("reason", "slow")),
        ];
    }

    private static IEnumerable<Sample> KeyAgeSamples(TelemetrySnapshot s) =>
        s.Process.KeyAge is not { } age ? [] : s.Process.Keys.Select(key => Sample.Create(
            age.TotalSeconds, new Label("key_id", key.Id.ToString(CultureInfo.InvariantCulture)),
            new Label("state", key.IsActive ? "active" : "accepted")));

    private static IEnumerable<Sample> CallDurationSamples(TelemetrySnapshot s) =>
        s.Process.Clients.Calls.Completed
            .Select(static call => Sample.Create(call.Durations, new Label("method", call.Method), new Label("status", call.Status)));

    private static IEnumerable<Sample> DeniedCallSamples(TelemetrySnapshot s) =>
        s.Process.Clients.Denied.Select(
            static denied => Sample.Create(denied.Count, new Label("rpc", denied.Rpc), new Label("role", denied.Role)));

    private static IEnumerable<Sample> GarbageCollectionSamples() =>
        Enumerable.Range(0, GC.MaxGeneration + 1).Select(static generation => Sample.Create(
            GC.CollectionCount(generation) - (generation < GC.MaxGeneration ? GC.CollectionCount(generation + 1) : 0),
            new Label("gc_heap_generation", string.Create(CultureInfo.InvariantCulture, $"gen{generation}"))));

    private static Sample[] TargetInfoSamples(TelemetrySnapshot s) =>
    [
        Sample.Create(
            1, [.. OtelResourceAttributes.Create(s.Identity).Select(static pair => new Label(pair.Key.Replace('.', '_'), pair.Value))]),
    ];
}
