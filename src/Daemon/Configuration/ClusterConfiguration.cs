using System.Net;
using Membership.Cpg;
using Membership.Failover;
using Membership.Grpc.Tls;
using Membership.Links;
using Membership.Quorum;
using Membership.Totem;

namespace Membership.Daemon.Configuration;

/// <summary>The configuration as checked values. Cannot be invalid.</summary>
/// <remarks>What <see cref="ConfigurationDigest.Canonical"/> writes concerns the whole cluster; the rest is for this machine alone.</remarks>
internal sealed record ClusterConfiguration
{
    /// <summary>Where it was read, absolute.</summary>
    public required string File { get; init; }

    /// <summary>Name of the cluster; part of every key.</summary>
    public required string Cluster { get; init; }

    /// <summary>The key file, absolute.</summary>
    public required string KeyFile { get; init; }

    /// <summary>Timers.</summary>
    public required TimingConfiguration Timing { get; init; }

    /// <summary>How links share the traffic.</summary>
    public required LinkPolicy LinkPolicy { get; init; }

    /// <summary>Priority of each link, in the order of the links; the highest that is up carries passive traffic.</summary>
    public required IReadOnlyList<int> LinkPriorities { get; init; }

    /// <summary>Largest UDP payload that path MTU probing tries, in bytes.</summary>
    public required int DatagramBytesMax { get; init; }

    /// <summary>Sizes and windows of the ring.</summary>
    public required RingConfiguration Ring { get; init; }

    /// <summary>How quorum is decided.</summary>
    public required QuorumConfiguration Quorum { get; init; }

    /// <summary>Every node, ascending by id.</summary>
    public required IReadOnlyList<NodeConfiguration> Nodes { get; init; }

    /// <summary>Where clients reach the daemon.</summary>
    public required ApiConfiguration Api { get; init; }

    /// <summary>Where measurements go.</summary>
    public required TelemetryConfiguration Telemetry { get; init; }

    /// <summary>What the cluster keeps running, in the order of the file.</summary>
    public required IReadOnlyList<ResourceSpec> Resources { get; init; }

    /// <summary>How machines are switched off.</summary>
    public FencingConfiguration Fencing { get; init; } = FencingConfiguration.Default;

    /// <summary>The nodes as the cores number them.</summary>
    public required NodeTable Table { get; init; }

    /// <summary>Digest of everything that must be equal on all nodes.</summary>
    public ulong Digest => ConfigurationDigest.Of(this);

    /// <summary>Digest of what two nodes must share to understand each other at all.</summary>
    public ulong RingDigest => ConfigurationDigest.OfRing(this);

    /// <summary>Digest of <see cref="Resources"/> alone: they may change while nodes run, and another value parts nobody.</summary>
    public ulong ResourcesDigest => SpecText.Digest(Resources);

    /// <summary>The node of a name, or null.</summary>
    public NodeConfiguration? Find(string name) => Nodes.FirstOrDefault(n => n.Name == name);

    /// <summary>The node of a number, or null.</summary>
    public NodeConfiguration? Find(NodeId id) => Nodes.FirstOrDefault(n => n.Id == id);

    /// <summary>The configured name of a node.</summary>
    public string NameOf(NodeId node) => Nodes.FirstOrDefault(n => n.Id == node)?.Name ?? $"node-{node}";

    /// <summary>The same with further nodes, as far as they are not in it: they take part in the ring and have no vote.</summary>
    /// <exception cref="ArgumentException">Together they are more than <see cref="NodeTable.Max"/>.</exception>
    public ClusterConfiguration With(IEnumerable<NodeConfiguration> more)
    {
        var listeners = more.Where(node => !Table.TryPosition(node.Id, out _)).DistinctBy(static node => node.Id).Select(static node => node with { Votes = 0, IsListener = true });
        NodeConfiguration[] nodes = [.. Nodes.Concat(listeners).OrderBy(static node => node.Id)];
        return this with { Nodes = nodes, Table = new NodeTable(nodes.Select(static node => node.Id)) };
    }

    /// <summary>Settings of the links of one node.</summary>
    public LinkOptions LinkOptions(NodeId self, IReadOnlyList<ClusterKey> keys) => new()
    {
        ClusterName = Cluster,
        Nodes = Table,
        Self = self,
        LinkCount = Nodes[0].Links.Count,
        Policy = LinkPolicy,
        Priorities = LinkPriorities,
        LinkDown = Timing.LinkDown,
        Keys = keys,
        DatagramBytesMax = DatagramBytesMax,
        ConfigurationDigest = Digest,
        RingDigest = RingDigest,
        ProductVersion = DaemonVersion.Text,
    };

    /// <summary>Settings of the ring of one node.</summary>
    public TotemOptions TotemOptions(NodeId self) => new()
    {
        Nodes = Table,
        Self = self,
        Votes = [.. Nodes.Select(n => n.Votes)],
        Token = Timing.Token,
        Consensus = Timing.Consensus,
        LinkDown = Timing.LinkDown,
        Join = Timing.Join,
        MessageBytesMax = Ring.MessageBytesMax,
        QueueBytesMax = Ring.QueueBytesMax,
        WindowBytes = Ring.WindowBytes,
        VisitBytes = Ring.VisitBytes,
        PostTokenBytes = Ring.PostTokenBytes,
        WindowFrames = Ring.WindowFrames,
    };

    /// <summary>Settings of quorum of one node.</summary>
    public QuorumOptions QuorumOptions(NodeId self) => Quorum.Options(self, Nodes) with { Lease = Timing.DetectionWorstCase, LinkDown = Timing.LinkDown };

    /// <summary>What this file says, as quorum compares it with the others'.</summary>
    public Electorate Electorate => new(QuorumOptions(default), ConfigurationDigest.Canonical(this));

    /// <summary>A keeper runs what is configured, and speaks to devices.</summary>
    public bool NeedsKeeper => Resources.Count > 0 || Nodes.Any(static node => node.Fence.Count > 0);

    /// <summary>What this file says of the power of the other machines.</summary>
    public PowerPlan PowerPlan(NodeId self) => new(
        [.. Nodes.Where(node => node.Id != self && node.Fence.Count > 0).Select(static node => new PowerTarget(node.Id, node.OffWithin, node.StaysOff) { Devices = EffectiveFence.Text(node) })],
        Fencing.Delay, Fencing.ForLocks);

    /// <summary>The same with the devices, watchdogs and delays that another file says: they are no part of what nodes agree on.</summary>
    public ClusterConfiguration WithPowerOf(ClusterConfiguration file) => this with
    {
        Fencing = file.Fencing,
        Nodes = [.. Nodes.Select(node => file.Find(node.Id) is { } same && same.Name == node.Name ? node with { Fence = same.Fence, Watchdog = same.Watchdog } : node with { Fence = [], Watchdog = null })],
    };

    /// <summary>Limits of process groups of one node.</summary>
    public static CpgOptions GroupOptions(NodeId self) => new() { Self = self };
}

/// <summary>One node of the cluster.</summary>
/// <param name="Name">As the operator calls it.</param>
/// <param name="Id">1 to 65535.</param>
/// <param name="Links">Its address on each link, A first.</param>
/// <param name="Votes">Its weight.</param>
internal sealed record NodeConfiguration(string Name, NodeId Id, IReadOnlyList<IPEndPoint> Links, ulong Votes)
{
    /// <summary>It takes part in the ring, but the cluster's configuration does not have it: quorum does not know it.</summary>
    public bool IsListener { get; init; }

    /// <summary>What cuts its power: alternatives, the dearest first; all devices of one level must be off together.</summary>
    public IReadOnlyList<IReadOnlyList<FenceDevice>> Fence { get; init; } = [];

    /// <summary>The longest that an order to its devices may take: those of one level work side by side, the levels one after the other.</summary>
    public TimeSpan OffWithin => new(Fence.Sum(static level => level.Max(static device => device.OffWithin.Ticks)));

    /// <summary>Whether it stays off after fencing. <c>after: off</c> on any device of any level applies to the node.</summary>
    public bool StaysOff => Fence.Any(static level => level.Any(static device => device.StaysOff));

    /// <summary>What resets it when its keeper does not feed it any more; null: nothing.</summary>
    public WatchdogConfiguration? Watchdog { get; init; }
}

/// <summary>A watchdog of a machine.</summary>
/// <param name="Device">Its path.</param>
/// <param name="IsTrusted">It counts as proof though the kernel alone keeps its time, or the machine can be paused.</param>
internal sealed record WatchdogConfiguration(string Device, bool IsTrusted);

/// <summary>How machines are switched off.</summary>
/// <param name="Delay">Of a pair that is cut: how long the one that ran less waits for the other. Longer than a new view and the devices of either may take.</param>
/// <param name="ForLocks">Also for a lock that somebody has waited for.</param>
internal sealed record FencingConfiguration(TimeSpan Delay, bool ForLocks)
{
    /// <summary>What holds where the file says nothing.</summary>
    public static readonly FencingConfiguration Default = new(TimeSpan.FromSeconds(12), false);
}

/// <summary>Timers: a profile or three values.</summary>
/// <param name="Profile">fast, lan, wan or custom.</param>
/// <param name="Token">No token for this long: the ring is given up.</param>
/// <param name="Consensus">Members that do not agree for this long are left out; at least 1.2 x token.</param>
/// <param name="LinkDown">A silent link is down after this time; at most 0.75 x token.</param>
internal sealed record TimingConfiguration(string Profile, TimeSpan Token, TimeSpan Consensus, TimeSpan LinkDown)
{
    /// <summary>The name of three values that are no profile.</summary>
    public const string Custom = "custom";

    public static readonly TimingConfiguration Fast = new("fast", TimeSpan.FromMilliseconds(250), TimeSpan.FromMilliseconds(300), TimeSpan.FromMilliseconds(150));
    public static readonly TimingConfiguration Lan = new("lan", TimeSpan.FromMilliseconds(1000), TimeSpan.FromMilliseconds(1200), TimeSpan.FromMilliseconds(600));
    public static readonly TimingConfiguration Wan = new("wan", TimeSpan.FromSeconds(5), TimeSpan.FromSeconds(6), TimeSpan.FromSeconds(3));

    /// <summary>The same by the name of the profile that has these values, if one has.</summary>
    public TimingConfiguration Named => new[] { Fast, Lan, Wan }.FirstOrDefault(profile => profile == this with { Profile = profile.Profile }) ?? this;

    private static readonly TimeSpan JoinMax = TimeSpan.FromMilliseconds(50);

    /// <summary>Pace of joins while a ring is formed: 50 ms, faster when the token timeout is below 250 ms.</summary>
    public TimeSpan Join => Token / 5 < JoinMax ? Token / 5 : JoinMax;

    /// <summary>Pace of heartbeats to ring neighbours.</summary>
    public TimeSpan Heartbeat => LinkDown / 4;

    /// <summary>A held or lost token is sent again at this pace.</summary>
    public TimeSpan TokenRetransmit => LinkDown / 3;

    /// <summary>A lost node is out of the view after this time even when no link says anything.</summary>
    public TimeSpan DetectionWorstCase => Token + Consensus;
}

/// <summary>Sizes and windows of the ring, in bytes unless the name says otherwise.</summary>
/// <param name="MessageBytesMax">Largest message.</param>
/// <param name="QueueBytesMax">Submitted bytes that may wait for the token.</param>
/// <param name="WindowBytes">What all members together may multicast in one rotation.</param>
/// <param name="VisitBytes">What one member may multicast in one visit of the token.</param>
/// <param name="PostTokenBytes">The part of a visit that may follow the token (accelerated ring); 0 = classic ring.</param>
/// <param name="WindowFrames">Frames that may be in flight; a power of two.</param>
internal sealed record RingConfiguration(int MessageBytesMax, int QueueBytesMax, int WindowBytes, int VisitBytes, int PostTokenBytes, int WindowFrames);

/// <summary>How quorum is decided, as written.</summary>
/// <param name="Mode">majority, two-node or last-man-standing.</param>
/// <param name="WaitForAll">After a start no quorum before every node was seen once.</param>
/// <param name="StartWait">After a start no quorum before every node was seen once, or this time has passed; zero: that does not matter.</param>
/// <param name="LastManStandingWindow">How long no node may be lost before expected votes fall.</param>
/// <param name="TieBreaker">Which half goes on after an even split.</param>
/// <param name="TieBreakerNodes">Of a list: in order of preference.</param>
/// <param name="AllowDownscale">A node that leaves in order lowers the expected votes.</param>
/// <param name="ExpectedVotes">Votes that count as all; null = the sum of the nodes' votes.</param>
/// <param name="TrackExpectedVotes">Remember the highest expected votes on disk.</param>
/// <param name="Witness">The witness that may add votes; null = none.</param>
internal sealed record QuorumConfiguration(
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
    /// <summary>What holds where the file says nothing.</summary>
    public static readonly QuorumConfiguration Default = new(
        QuorumMode.Majority, false, TimeSpan.Zero, TimeSpan.FromSeconds(10), TieBreakerKind.None, [], false, null, false, null);

    /// <summary>The settings of one node's quorum core.</summary>
    public QuorumOptions Options(NodeId self, IReadOnlyList<NodeConfiguration> nodes) => new()
    {
        Self = self,
        Voters = [.. nodes.Where(n => !n.IsListener).Select(n => new Voter(n.Id, n.Votes)).OrderBy(voter => voter.Node)],
        Mode = Mode,
        WaitForAll = WaitForAll || StartWait > TimeSpan.Zero,
        StartWait = StartWait,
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

/// <summary>The witness (quorum device) of the cluster: <c>membershipd --witness</c> on a machine of its own.</summary>
/// <param name="Host">Name or address of the witness; the name its certificate is checked against.</param>
/// <param name="Port">Its TCP port.</param>
/// <param name="Algorithm">How it grants its votes.</param>
/// <param name="Votes">Votes it adds.</param>
/// <param name="Tls">Certificate and key of this node, and the certificates that sign those of witness and nodes.</param>
/// <param name="Timeout">A witness that is silent for this long is lost, and its votes with it.</param>
/// <param name="Heuristics">Commands that speak for or against this node's part.</param>
/// <param name="TieBreaker">Which part the witness prefers among equals; none = the one that had its votes before, then lowest.</param>
/// <param name="TieBreakerNodes">Of a list: in order of preference.</param>
internal sealed record WitnessConfiguration(
    string Host,
    int Port,
    WitnessAlgorithm Algorithm,
    ulong Votes,
    TlsFiles Tls,
    TimeSpan Timeout,
    HeuristicsOptions Heuristics,
    TieBreakerKind TieBreaker,
    IReadOnlyList<NodeId> TieBreakerNodes)
{
    /// <summary>False: the cluster has this witness, but this machine's file names no certificates for it, so that this node cannot have a session with it. <see cref="Tls"/> is then that of the api.</summary>
    public bool HasClient { get; init; } = true;

    /// <summary>host:port, for messages.</summary>
    public string Address => Host.Contains(':', StringComparison.Ordinal) ? $"[{Host}]:{Port}" : $"{Host}:{Port}";
}

/// <summary>Where measurements go, beside the page.</summary>
/// <param name="Otlp">Collector that metrics and traces are sent to; null = none.</param>
/// <param name="Protocol">How it is spoken to.</param>
/// <param name="Interval">Metrics are sent this often.</param>
/// <param name="Traces">Spans are sent, too.</param>
/// <param name="Groups">Process groups whose members are counted by name.</param>
internal sealed record TelemetryConfiguration(Uri? Otlp, OtlpProtocol Protocol, TimeSpan Interval, bool Traces, IReadOnlyList<string> Groups)
{
    /// <summary>Nothing leaves the machine.</summary>
    public static readonly TelemetryConfiguration Default = new(null, OtlpProtocol.Grpc, TimeSpan.FromSeconds(10), true, []);
}

/// <summary>How a collector is spoken to.</summary>
internal enum OtlpProtocol
{
    /// <summary>gRPC, usually port 4317.</summary>
    Grpc,

    /// <summary>HTTP with protobuf bodies, usually port 4318.</summary>
    Http,
}
