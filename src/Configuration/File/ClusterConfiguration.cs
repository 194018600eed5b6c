using System.Collections.ObjectModel;
using Membership.Cpg;
using Membership.Failover;
using Membership.Grpc.Tls;
using Membership.Links;
using Membership.Quorum;
using Membership.Settings;
using Membership.Totem;

namespace Membership.Configuration;

/// <summary>The parsed and validated configuration. An instance is always valid.</summary>
/// <remarks>
/// The values that <see cref="ConfigurationDigest.ToCanonicalText"/> writes apply to the whole cluster. The other values are local to this
/// node.
/// </remarks>
public sealed record ClusterConfiguration
{
    /// <summary>The absolute path of the configuration file.</summary>
    public required string FilePath { get; init; }

    /// <summary>The bytes from which the configuration was parsed; empty if it does not come from a file.</summary>
    public byte[] FileContent { get; init; } = [];

    /// <summary>Returns the absolute form of a path that may be relative to the configuration file.</summary>
    public string ResolvePath(string path) => Path.GetFullPath(path, Path.GetDirectoryName(FilePath) ?? "/");

    /// <summary>The cluster name, which is an input to the derivation of every encryption key.</summary>
    public required string ClusterName { get; init; }

    /// <summary>The absolute path of the key file.</summary>
    public required string KeyFile { get; init; }

    /// <summary>The failure detection timeouts.</summary>
    public required TimingConfiguration Timing { get; init; }

    /// <summary>How traffic is distributed over redundant links.</summary>
    public required LinkPolicy LinkPolicy { get; init; }

    /// <summary>
    /// The priority of each link, in link order. With the passive policy, the working link with the highest priority carries the traffic.
    /// </summary>
    public required IReadOnlyList<int> LinkPriorities { get; init; }

    /// <summary>
    /// The baud rate of each link, or null for a network link. Empty without a serial link. The setting is node-local: it only limits what
    /// this node accepts from its clients.
    /// </summary>
    public IReadOnlyList<int?> LinkRates { get; init; } = [];

    /// <summary>The code point that the type of service "low delay" amounts to.</summary>
    public const int DscpDefault = 4;

    /// <summary>The differentiated services code point of this node's cluster traffic. Nodes may differ in it.</summary>
    public int Dscp { get; init; } = DscpDefault;

    /// <summary>The largest UDP payload that path MTU probing tries, in bytes.</summary>
    public required int DatagramBytesMax { get; init; }

    /// <summary>The ring's message size limits and flow control windows.</summary>
    public required RingConfiguration Ring { get; init; }

    /// <summary>The quorum settings.</summary>
    public required QuorumConfiguration Quorum { get; init; }

    /// <summary>All nodes, sorted by id.</summary>
    public required IReadOnlyList<NodeConfiguration> Nodes { get; init; }

    /// <summary>The nodes in the order of the file. Only corosync's clients care: fence_scsi derives its keys from it.</summary>
    public IReadOnlyList<NodeId> NodeOrder { get; init; } = [];

    /// <summary>The daemon's listeners and access rules.</summary>
    public required ApiConfiguration Api { get; init; }

    /// <summary>The settings for exporting metrics and traces.</summary>
    public required TelemetryConfiguration Telemetry { get; init; }

    /// <summary>The receivers of alerts, in file order.</summary>
    public IReadOnlyList<AlertReceiver> Alerts { get; init; } = [];

    /// <summary>The resources that the cluster keeps running, in file order.</summary>
    public required IReadOnlyList<ResourceSpec> Resources { get; init; }

    /// <summary>The cluster-wide fencing settings.</summary>
    public FencingConfiguration Fencing { get; init; } = FencingConfiguration.Default;

    /// <summary>The table that maps node ids to the indexes used by the protocol cores.</summary>
    public required NodeTable NodeTable { get; init; }

    /// <summary>The digest of all settings that must be equal on all nodes.</summary>
    public ulong Digest => ConfigurationDigest.Compute(this);

    /// <summary>The digest of the settings that two nodes must share to communicate at all.</summary>
    public ulong RingDigest => ConfigurationDigest.ComputeRingDigest(this);

    /// <summary>
    /// The digest of <see cref="Resources"/>. It is separate because resources may change at run time, and a mismatch does not disconnect
    /// nodes. It omits what only protocol version 8 understands, so that it is the same in every release.
    /// </summary>
    public ulong ResourcesDigest => ResourceSpecCodec.Digest(ResourceSpec.ForVersion(Resources, ProtocolVersions.V7));

    /// <summary>The services without an <c>exclusive</c> key that cannot be fenced, or that run in a fenced pair.</summary>
    public ServiceProtection Protection { get; init; } = ServiceProtection.None;

    /// <summary>Returns the resources as a table understands them at its protocol version.</summary>
    public IReadOnlyList<ResourceSpec> GetResourcesFor(FailoverState table) => ResourceSpec.ForVersion(Resources, table.ProtocolVersion);

    /// <summary>Returns true if the resources of this file are the active ones in a table.</summary>
    public bool HasResourcesOf(FailoverState table) => ResourceSpecCodec.Digest(GetResourcesFor(table)) == table.ConfigurationDigest;

    /// <summary>Finds a node by name. Returns null if there is none.</summary>
    public NodeConfiguration? FindNode(string name) => Nodes.FirstOrDefault(n => n.Name == name);

    /// <summary>Finds a node by id. Returns null if there is none.</summary>
    public NodeConfiguration? FindNode(NodeId id) => Nodes.FirstOrDefault(n => n.Id == id);

    /// <summary>Returns the configured name of a node, or <c>node-ID</c> for an unknown id.</summary>
    public string NameOf(NodeId node) => Nodes.FirstOrDefault(n => n.Id == node)?.Name ?? $"node-{node}";

    /// <summary>
    /// Returns a copy with the given nodes added as non-voting ring members. Nodes that are already configured are skipped.
    /// </summary>
    /// <exception cref="ArgumentException">The total number of nodes exceeds <see cref="NodeTable.NodesMax"/>.</exception>
    public ClusterConfiguration WithNonVotingNodes(IEnumerable<NodeConfiguration> additional)
    {
        var listeners = additional.Where(node => !NodeTable.TryGetPosition(node.Id, out _))
            .DistinctBy(static node => node.Id)
            .Select(static node => node with { Votes = 0, IsNonVotingMember = true });
        NodeConfiguration[] nodes = [.. Nodes.Concat(listeners).OrderBy(static node => node.Id)];
        return this with { Nodes = nodes, NodeTable = new NodeTable(nodes.Select(static node => node.Id)) };
    }

    /// <summary>Creates the link layer options for the given node.</summary>
    public LinkOptions CreateLinkOptions(NodeId self, IReadOnlyList<ClusterKey> keys) => new()
    {
        ClusterName = ClusterName,
        Nodes = NodeTable,
        Self = self,
        LinkCount = Nodes[0].Links.Count,
        Policy = LinkPolicy,
        LinkPriorities = LinkPriorities,
        LinkDownTimeout = Timing.LinkDownTimeout,
        Keys = keys,
        DatagramBytesMax = DatagramBytesMax,
        ConfigurationDigest = Digest,
        RingDigest = RingDigest,
    };

    /// <summary>Creates the Totem ring options for the given node.</summary>
    public TotemOptions CreateTotemOptions(NodeId self) => new()
    {
        Nodes = NodeTable,
        Self = self,
        Votes = [.. Nodes.Select(n => n.Votes)],
        TokenTimeout = Timing.TokenTimeout,
        ConsensusTimeout = Timing.ConsensusTimeout,
        LinkDownTimeout = Timing.LinkDownTimeout,
        JoinRetransmitInterval = Timing.JoinInterval,
        HasSerialLink = LinkRates.Any(static rate => rate is not null),
        MessageBytesMax = Ring.MessageBytesMax,
        SendQueueBytesMax = Ring.QueueBytesMax,
        FlowControlWindowBytes = Ring.WindowBytes,
        BytesPerTokenVisitMax = Ring.VisitBytes,
        PostTokenBytes = Ring.PostTokenBytes,
        FramesInFlightMax = Ring.WindowFrames,
    };

    /// <summary>Creates the quorum options for the given node.</summary>
    public QuorumOptions CreateQuorumOptions(NodeId self) =>
        Quorum.CreateOptions(self, Nodes) with { LeaseDuration = Timing.MaxFailureDetectionTime, LinkDownTimeout = Timing.LinkDownTimeout };

    /// <summary>The voter set and shared settings from this file, in the form that the quorum core compares with other nodes.</summary>
    public VoterSet VoterSet => new(CreateQuorumOptions(default), ConfigurationDigest.ToCanonicalText(this));

    /// <summary>True if resources or fence devices are configured. The keeper (the privileged resource executor) operates both.</summary>
    public bool NeedsKeeper => Resources.Count > 0 || Nodes.Any(static node => node.FencingLevels.Count > 0);

    /// <summary>Creates the plan for fencing the other nodes from the fence devices in this file.</summary>
    public FencingPlan CreateFencingPlan(NodeId self) => CreatePlanWithOwnTimes(self) with
    {
        Version7 = Version7Fencing.AtProtocolVersion(this, ProtocolVersions.V7).CreatePlanWithOwnTimes(self),
    };

    private FencingPlan CreatePlanWithOwnTimes(NodeId self) => new(
        [
            .. Nodes.Where(node => node.Id != self && node.FencingLevels.Count > 0)
                .Select(static node =>
                    new FenceTarget(
                        node.Id, node.MaxFencingTime, node.StaysOffAfterFencing) { Devices = FenceSettingsFormatter.Format(node) }),
        ],
        Fencing.Delay, Fencing.FencesForBlockedLocks)
    {
        IsUrgentInPair = Fencing.FencesForBlockedLocks || MayFenceForLocks,
    };

    /// <summary>True if a lock manager can have a lost node fenced, which does not wait for the grace.</summary>
    public bool MayFenceForLocks =>
        (Fencing.FencesForBlockedLocks && Quorum.Mode == QuorumMode.TwoNode) || Resources.Any(static resource => resource.SharesLocks);

    /// <summary>
    /// Returns a copy with the fence devices, watchdogs, fencing settings and node attributes of another file. These are not part of the
    /// configuration that the nodes agree on.
    /// </summary>
    public ClusterConfiguration WithFencingFrom(ClusterConfiguration file) => this with
    {
        Fencing = file.Fencing,
        Nodes =
        [
            .. Nodes.Select(node =>
                file.FindNode(node.Id) is { } same && same.Name == node.Name
                    ? node with { FencingLevels = same.FencingLevels, Watchdog = same.Watchdog, Attributes = same.Attributes }
                    : node with { FencingLevels = [], Watchdog = null, Attributes = ReadOnlyDictionary<string, string>.Empty }),
        ],
    };

    /// <summary>Creates the process group options for the given node.</summary>
    public static CpgOptions CreateGroupOptions(NodeId self) => new() { Self = self };
}

/// <summary>The configuration of one cluster node.</summary>
/// <param name="Name">The node name that operators use.</param>
/// <param name="Id">The node id, from 1 to 65535.</param>
/// <param name="Links">The node's address on each link, starting with link A.</param>
/// <param name="Votes">The node's number of quorum votes.</param>
public sealed record NodeConfiguration(string Name, NodeId Id, IReadOnlyList<LinkAddress> Links, ulong Votes)
{
    /// <summary>True if the node takes part in the ring but is not in the cluster configuration. Quorum ignores such a node.</summary>
    public bool IsNonVotingMember { get; init; }

    /// <summary>
    /// The node's fencing levels, in order of preference. A level succeeds only if all of its devices are off at the same time.
    /// </summary>
    public IReadOnlyList<IReadOnlyList<FenceDevice>> FencingLevels { get; init; } = [];

    /// <summary>
    /// The maximum duration of a fencing operation on this node. The devices of one level run in parallel, and the levels run in sequence.
    /// </summary>
    public TimeSpan MaxFencingTime => new(FencingLevels.Sum(static level => level.Max(static device => device.OffWithin.Ticks)));

    /// <summary>True if the node stays off after fencing. <c>after: off</c> on any device of any level applies to the node.</summary>
    public bool StaysOffAfterFencing => FencingLevels.Any(static level => level.Any(static device => device.StaysOff));

    /// <summary>The watchdog that resets the node when its keeper stops feeding it (self-fencing), or null if there is none.</summary>
    public WatchdogConfiguration? Watchdog { get; init; }

    /// <summary>True if the node has a fencing level that the cluster would use.</summary>
    public bool HasFenceDevice => FencingLevels.Any(static level => level.All(static device => !device.HasAmbiguousTarget));

    /// <summary>True if the node has a fence device or a watchdog. In two-node mode, only the former proves that it is off.</summary>
    public bool CanBeProvedOff => HasFenceDevice || Watchdog is not null;

    /// <summary>The attributes under <c>has</c>. Placement sees them only through the resources that refer to them.</summary>
    public IReadOnlyDictionary<string, string> Attributes { get; init; } = ReadOnlyDictionary<string, string>.Empty;
}

/// <summary>The watchdog device of a node.</summary>
/// <param name="Device">The path of the device.</param>
/// <param name="IsTrusted">
/// True to accept the watchdog as proof of self-fencing even if only the kernel runs its timer (a software watchdog) or the host can be
/// paused.
/// </param>
public sealed record WatchdogConfiguration(string Device, bool IsTrusted);

/// <summary>The <c>fencing</c> section of the configuration.</summary>
/// <param name="Delay">
/// When a two-node cluster is partitioned, how long the node that ran fewer resources waits before fencing the other. It covers a view
/// change plus either node's fencing time.
/// </param>
/// <param name="FencesForBlockedLocks">True to also fence a missing node when a client is waiting for a lock that the node holds.</param>
public sealed record FencingConfiguration(TimeSpan Delay, bool FencesForBlockedLocks)
{
    /// <summary>The default fencing settings.</summary>
    public static readonly FencingConfiguration Default = new(ConfigurationLimits.FencingDelayDefault, false);

    /// <summary>The delay that follows from the times of <see cref="Version7Fencing"/>, or null if it is the same.</summary>
    public TimeSpan? Version7Delay { get; init; }

    /// <summary>True if the file sets a delay that is too short even for those times. A daemon of that version refuses it.</summary>
    public bool IsDelayRefusedByVersion7 { get; init; }
}

/// <summary>The failure detection timeouts, from a named profile or from three custom values.</summary>
/// <param name="Profile">The profile name: fast, lan, wan or custom.</param>
/// <param name="TokenTimeout">The token timeout. If no token arrives for this long, a new ring is formed.</param>
/// <param name="ConsensusTimeout">
/// The consensus timeout. Nodes that do not agree on the membership within this time are excluded. At least 1.2 x token.
/// </param>
/// <param name="LinkDownTimeout">The time after which a silent link is marked down. At most 0.75 x token.</param>
public sealed record TimingConfiguration(string Profile, TimeSpan TokenTimeout, TimeSpan ConsensusTimeout, TimeSpan LinkDownTimeout)
{
    /// <summary>The profile name for timeouts that are set individually.</summary>
    public const string CustomProfileName = "custom";

    public static readonly TimingConfiguration Fast =
        new("fast", TimeSpan.FromMilliseconds(250), TimeSpan.FromMilliseconds(300), TimeSpan.FromMilliseconds(150));
    public static readonly TimingConfiguration Lan =
        new("lan", TimeSpan.FromMilliseconds(1000), TimeSpan.FromMilliseconds(1200), TimeSpan.FromMilliseconds(600));
    public static readonly TimingConfiguration Wan = new("wan", TimeSpan.FromSeconds(5), TimeSpan.FromSeconds(6), TimeSpan.FromSeconds(3));

    public static IReadOnlyList<TimingConfiguration> Profiles { get; } = [Fast, Lan, Wan];

    /// <summary>The value of <c>timing.grace</c> if it differs from the default for these timeouts; otherwise null.</summary>
    public TimeSpan? CustomGrace { get; init; }

    /// <summary>How long a node may be without its lease before it is fenced, or its suspended resources are stopped.</summary>
    public TimeSpan Grace => CustomGrace ?? DefaultGrace;

    /// <summary>The grace of the fastest profile that is at least as slow as these timeouts. Slower ones get more.</summary>
    public TimeSpan DefaultGrace => TimeSpan.FromSeconds(
        LinkDownTimeout <= Fast.LinkDownTimeout ? 2
        : LinkDownTimeout <= Lan.LinkDownTimeout ? 8
        : Math.Max(20, Math.Ceiling(4 * LinkDownTimeout.TotalSeconds)));

    /// <summary>The predefined profile that has the same timeouts, or this instance if there is none.</summary>
    public TimingConfiguration MatchingProfile =>
        Profiles.FirstOrDefault(profile => profile == this with { Profile = profile.Profile }) ?? this;

    private static readonly TimeSpan MaxJoinInterval = TimeSpan.FromMilliseconds(50);

    /// <summary>The interval between Join messages while a ring is forming: 50 ms, or less if the token timeout is below 250 ms.</summary>
    public TimeSpan JoinInterval => TokenTimeout / 5 < MaxJoinInterval ? TokenTimeout / 5 : MaxJoinInterval;

    /// <summary>The interval between heartbeats to ring neighbours.</summary>
    public TimeSpan HeartbeatInterval => LinkOptions.GetHeartbeatInterval(LinkDownTimeout);

    /// <summary>The interval at which a held or lost token is sent again.</summary>
    public TimeSpan TokenRetransmitInterval => LinkDownTimeout / 3;

    /// <summary>The maximum time until a failed node is removed from the view, even if no link reports the failure.</summary>
    public TimeSpan MaxFailureDetectionTime => TokenTimeout + ConsensusTimeout;
}

/// <summary>The ring's size limits and flow control windows, in bytes unless the name gives another unit.</summary>
/// <param name="MessageBytesMax">The maximum size of a message.</param>
/// <param name="QueueBytesMax">The maximum amount of submitted data that may wait for the token.</param>
/// <param name="WindowBytes">The amount that all members together may multicast in one token rotation.</param>
/// <param name="VisitBytes">The amount that one member may multicast in one token visit.</param>
/// <param name="PostTokenBytes">
/// The part of a visit's data that may be sent after passing on the token (accelerated ring). 0 selects the classic ring.
/// </param>
/// <param name="WindowFrames">The maximum number of frames in flight. Must be a power of two.</param>
public sealed record RingConfiguration(
    int MessageBytesMax, int QueueBytesMax, int WindowBytes, int VisitBytes, int PostTokenBytes, int WindowFrames);

/// <summary>The <c>quorum</c> section of the configuration, as written in the file.</summary>
/// <param name="Mode">The quorum mode: majority, two-node or last-man-standing.</param>
/// <param name="WaitForAll">True to withhold quorum after startup until every node has been seen once.</param>
/// <param name="StartWait">
/// After startup, quorum is withheld until every node has been seen once or this time has passed. Zero disables the option.
/// </param>
/// <param name="LastManStandingWindow">How long the membership must go without losing a node before expected votes are lowered.</param>
/// <param name="TieBreaker">Selects the partition that stays quorate after an even split.</param>
/// <param name="TieBreakerNodes">The nodes of a list tie-breaker, in order of preference.</param>
/// <param name="AllowDownscale">True to lower the expected votes when a node leaves gracefully.</param>
/// <param name="ExpectedVotes">The total votes that quorum is calculated from, or null for the sum of the nodes' votes.</param>
/// <param name="TrackExpectedVotes">True to persist the highest expected votes on disk.</param>
/// <param name="Witness">The witness that may add votes, or null if there is none.</param>
public sealed record QuorumConfiguration(
    QuorumMode Mode,
    bool WaitForAll,
    TimeSpan StartWait,
    TimeSpan LastManStandingWindow,
    TieBreakerKind TieBreaker,
    IReadOnlyList<NodeId> TieBreakerNodes,
    bool AllowDownscale,
    ulong? ExpectedVotes,
    bool TrackExpectedVotes,
    WitnessConfiguration? Witness)
{
    /// <summary>The default quorum settings.</summary>
    public static readonly QuorumConfiguration Default = new(
        QuorumMode.Majority, false, TimeSpan.Zero, TimeSpan.FromSeconds(10), TieBreakerKind.None, [], false, null, false, null);

    /// <summary>Creates the quorum core's options for the given node.</summary>
    public QuorumOptions CreateOptions(NodeId self, IReadOnlyList<NodeConfiguration> nodes) => new()
    {
        Self = self,
        Voters = [.. nodes.Where(n => !n.IsNonVotingMember).Select(n => new Voter(n.Id, n.Votes)).OrderBy(voter => voter.Node)],
        Mode = Mode,
        WaitForAll = WaitForAll || StartWait > TimeSpan.Zero,
        WaitForAllTimeout = StartWait,
        LastManStandingWindow = LastManStandingWindow,
        TieBreaker = TieBreaker,
        TieBreakerNodes = TieBreakerNodes,
        AllowDownscale = AllowDownscale,
        TrackExpectedVotes = TrackExpectedVotes,
        ExpectedVotes = ExpectedVotes,
        Witness = Witness?.Algorithm ?? WitnessAlgorithm.None,
        WitnessVotes = Witness?.Votes ?? 0,
        WitnessName = Witness?.Address ?? "",
    };
}

/// <summary>The cluster's witness (quorum device): <c>membershipd --witness</c> running on a separate host.</summary>
/// <param name="Host">The host name or address of the witness. Its certificate is verified against this name.</param>
/// <param name="Port">The TCP port of the witness.</param>
/// <param name="Algorithm">The algorithm by which the witness grants its votes.</param>
/// <param name="Votes">The number of votes that the witness adds.</param>
/// <param name="Tls">This node's certificate and key, and the trusted CA certificates. Null with <see cref="Enrollment"/>.</param>
/// <param name="Timeout">If the witness is silent for this long, it is considered lost and its votes no longer count.</param>
/// <param name="Heuristics">Health check commands whose results count for or against this node's partition.</param>
/// <param name="TieBreaker">
/// Selects among equal partitions. With none, the witness prefers the partition that last had its votes, then the lowest node id.
/// </param>
/// <param name="TieBreakerNodes">The nodes of a list tie-breaker, in order of preference.</param>
public sealed record WitnessConfiguration(
    string Host,
    int Port,
    WitnessAlgorithm Algorithm,
    ulong Votes,
    TlsFiles? Tls,
    TimeSpan Timeout,
    HeuristicsOptions Heuristics,
    TieBreakerKind TieBreaker,
    IReadOnlyList<NodeId> TieBreakerNodes)
{
    /// <summary>
    /// False if the cluster has this witness but the local file lists no certificates for it, so this node cannot connect to it.
    /// <see cref="Tls"/> then holds the files from <c>api.tls</c>.
    /// </summary>
    public bool HasClientCertificate { get; init; } = true;

    /// <summary>The settings that replace <see cref="Tls"/> for a witness that joined by invitation; otherwise null.</summary>
    public WitnessEnrollment? Enrollment { get; init; }

    /// <summary>The witness address as host:port, for use in messages.</summary>
    public string Address => Host.Contains(':', StringComparison.Ordinal) ? $"[{Host}]:{Port}" : $"{Host}:{Port}";
}

/// <summary>The <c>telemetry</c> section of the configuration: export of metrics and traces, in addition to the HTTP endpoint.</summary>
/// <param name="Otlp">The OTLP collector that receives metrics and traces, or null to disable export.</param>
/// <param name="Protocol">The transport protocol for the collector.</param>
/// <param name="Interval">The interval between metric exports.</param>
/// <param name="Traces">True to export spans as well as metrics.</param>
/// <param name="Groups">The process groups whose member counts are reported under the group's name.</param>
public sealed record TelemetryConfiguration(
    Uri? Otlp, OtlpProtocol Protocol, TimeSpan Interval, bool Traces, IReadOnlyList<string> Groups)
{
    /// <summary>The default telemetry settings, which export nothing.</summary>
    public static readonly TelemetryConfiguration Default = new(null, OtlpProtocol.Grpc, TimeSpan.FromSeconds(10), true, []);

    /// <summary>The keys that the file sets, and that the environment therefore cannot override.</summary>
    public (bool Protocol, bool Interval, bool Traces) IsInFile { get; init; }

    /// <summary>Whether the collector receives metrics. Only the environment turns them off, for a collector that it names.</summary>
    public bool ExportsMetrics { get; init; } = true;

    /// <summary>Returns the protocol for a collector's port. The standard ports are 4318 for HTTP and 4317 for gRPC.</summary>
    public static OtlpProtocol GetDefaultProtocol(Uri? collector) => collector?.Port == 4318 ? OtlpProtocol.Http : OtlpProtocol.Grpc;
}

/// <summary>The transport protocol for an OTLP collector.</summary>
public enum OtlpProtocol
{
    /// <summary>gRPC, usually port 4317.</summary>
    Grpc,

    /// <summary>HTTP with protobuf bodies, usually port 4318.</summary>
    Http,
}
