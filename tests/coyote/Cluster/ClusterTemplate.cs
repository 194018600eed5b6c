using Membership.Cpg;
using Membership.Exploration.Cluster.Copying;
using Membership.Links;
using Membership.Quorum;
using Membership.Totem;
using Membership.Virtual;

namespace Membership.Exploration.Cluster;

/// <summary>The state in which the iterations of a suite start: a simulated cluster and its pending events.</summary>
internal sealed class InitialClusterState(SimulatedCluster world, PendingEvents pending)
{
    public SimulatedCluster World { get; } = world;

    public PendingEvents Pending { get; } = pending;
}

/// <summary>
/// Describes the initial state of a suite's cluster. Most suites start with a formed ring and a joined group, so that no explored steps are
/// spent on setup.
/// </summary>
internal sealed record ClusterTemplate
{
    private const long FormationTimeout = 60_000_000_000;
    private const long QuietTime = 1_500_000_000;

    /// <summary>The group that the first session of every node has joined.</summary>
    public const string DefaultGroupName = "a";

    public required SimulatedClusterOptions Options { get; init; }

    /// <summary>The seed of the simulated delays, such as those of keepers and fence devices.</summary>
    public ulong Seed { get; init; } = 20260813;

    /// <summary>Whether the ring is already formed. If false, no node has been started.</summary>
    public bool IsRingFormed { get; init; } = true;

    /// <summary>The number of nodes that are not started.</summary>
    public int AbsentNodeCount { get; init; }

    /// <summary>
    /// The clock drift of each host in parts per million, indexed by position. Positive values are faster. Empty means no drift.
    /// </summary>
    public IReadOnlyList<long> ClockDriftPpm { get; init; } = [];

    /// <summary>An additional setup step that runs after the ring has formed and before the snapshot is taken.</summary>
    public Action<SimulatedCluster>? ExtraSetup { get; init; }

    /// <summary>
    /// The options for three nodes. Buffers are small, because production-sized buffers would dominate the cost of a copy. Datagrams keep
    /// the size that they have before path MTU discovery, which also keeps MTU probes out of the schedules.
    /// </summary>
    public static SimulatedClusterOptions ThreeNodeOptions { get; } = CreateOptions(3);

    public static SimulatedClusterOptions CreateOptions(int nodes) =>
        new()
        {
            NodeCount = nodes,
            WindowFrames = 256,
            WindowBytes = 40_000,
            BytesPerTokenVisit = 20_000,
            QueueBytesMax = 64 * 1024,
            DatagramBytesMax = 1232,
        };

    /// <summary>
    /// Builds the initial state and takes a snapshot of it. Each iteration on the calling thread starts from a copy of that snapshot.
    /// </summary>
    public ObjectGraphSnapshot<InitialClusterState> Build() => new(CreateState(), Sharing);

    /// <summary>Builds the initial state for a single iteration.</summary>
    public InitialClusterState CreateState()
    {
        var pending = new PendingEvents();
        var world = new SimulatedCluster(Options, Seed, new KeyedHashCipherSuite(), pending);
        world.Network.Options = new NetworkOptions { PortUnreachableProbability = 0 };
        foreach (var host in world.Hosts) host.DiskLatency = 3_000_000;
        for (var position = 0; position < ClockDriftPpm.Count; position++) world.Hosts[position].ClockDriftPpm = ClockDriftPpm[position];
        if (IsRingFormed) FormRing(world);
        ExtraSetup?.Invoke(world);
        if (world.History.Violations.Count > 0)
            throw new InvalidOperationException(
                $"an invariant was violated during setup, before the exploration started: {world.History.Violations[0]}");
        return new InitialClusterState(world, pending);
    }

    private void FormRing(SimulatedCluster world)
    {
        var present = world.Hosts.Take(world.Hosts.Count - AbsentNodeCount).ToList();
        foreach (var host in present) host.Start(hasDisk: true);
        if (!world.RunTo(FormationTimeout, () => present.TrueForAll(host => host.LastRegularView?.Members.Count == present.Count)))
            throw new InvalidOperationException("no ring was formed");
        foreach (var host in present) host.JoinGroup(0, DefaultGroupName);
        world.RunTo(world.Now + QuietTime);
    }

    private static ObjectSharingRules Sharing { get; } = new()
    {
        ScratchBytesMin = 60_000,
        IsShared = type =>
            type == typeof(NodeTable) || type == typeof(View) || type == typeof(QuorumRecord) || type == typeof(VotingConfiguration) ||
            type == typeof(VoterSet) || type == typeof(ClusterConfigurationState) ||
            type == typeof(LinkOptions) || type == typeof(TotemOptions) || type == typeof(QuorumOptions) || type == typeof(CpgOptions) ||
            type == typeof(SimulatedClusterOptions) ||
            type == typeof(NetworkOptions) || type == typeof(ClusterKey) || type == typeof(GroupChange) ||
            typeof(ICipher).IsAssignableFrom(type) || typeof(ICipherSuite).IsAssignableFrom(type),
    };
}
