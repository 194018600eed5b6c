using Membership.Cpg;
using Membership.Exploration.Cluster.Copying;
using Membership.Links;
using Membership.Quorum;
using Membership.Totem;
using Membership.Virtual;

namespace Membership.Exploration.Cluster;

/// <summary>The state in which the iterations of a suite start: a simulated cluster and its pending events.</summary>
internal sealed class InitialState(World world, PendingEvents pending)
{
    public World World { get; } = world;

    public PendingEvents Pending { get; } = pending;
}

/// <summary>Describes the initial state of a suite's cluster. Most suites start with a formed ring and a joined group, so that no explored steps are spent on setup.</summary>
internal sealed record ClusterTemplate
{
    private const ulong Seed = 20260813;
    private const long FormationTimeout = 60_000_000_000;
    private const long QuietTime = 1_500_000_000;

    /// <summary>The group that the first session of every node has joined.</summary>
    public const string Group = "a";

    public required WorldOptions Options { get; init; }

    /// <summary>Whether the ring is already formed. If false, no node has been started.</summary>
    public bool IsFormed { get; init; } = true;

    /// <summary>The number of nodes that are not started.</summary>
    public int AbsentNodes { get; init; }

    /// <summary>The clock drift of each host in parts per million, indexed by position. Positive values are faster. Empty means no drift.</summary>
    public IReadOnlyList<long> ClockDriftPpm { get; init; } = [];

    /// <summary>An additional setup step that runs after the ring has formed and before the snapshot is taken.</summary>
    public Action<World>? Prepare { get; init; }

    /// <summary>The options for three nodes. Buffers are small, because production-sized buffers would dominate the cost of a copy. Datagrams keep the size that they have
    /// before path MTU discovery, which also keeps MTU probes out of the schedules.</summary>
    public static WorldOptions ThreeNodeOptions { get; } = CreateOptions(3);

    public static WorldOptions CreateOptions(int nodes) =>
        new() { Nodes = nodes, WindowFrames = 256, WindowBytes = 40_000, VisitBytes = 20_000, QueueBytesMax = 64 * 1024, DatagramBytesMax = 1232 };

    /// <summary>Builds the initial state and takes a snapshot of it. Each iteration on the calling thread starts from a copy of that snapshot.</summary>
    public Snapshot<InitialState> Build()
    {
        var pending = new PendingEvents();
        var world = new World(Options, Seed, new KeyedHashCipherSuite(), pending);
        world.Network.Options = new NetworkOptions { Unreachable = 0 };
        foreach (var host in world.Hosts) host.DiskLatency = 3_000_000;
        for (var position = 0; position < ClockDriftPpm.Count; position++) world.Hosts[position].ClockDriftPpm = ClockDriftPpm[position];
        if (IsFormed) FormRing(world);
        Prepare?.Invoke(world);
        if (world.History.Violations.Count > 0) throw new InvalidOperationException($"an invariant was violated during setup, before the exploration started: {world.History.Violations[0]}");
        return new Snapshot<InitialState>(new InitialState(world, pending), Sharing);
    }

    private void FormRing(World world)
    {
        var present = world.Hosts.Take(world.Hosts.Count - AbsentNodes).ToList();
        foreach (var host in present) host.Start(hasDisk: true);
        if (!world.RunTo(FormationTimeout, () => present.TrueForAll(host => host.View?.Members.Count == present.Count))) throw new InvalidOperationException("no ring was formed");
        foreach (var host in present) host.JoinGroup(0, Group);
        world.RunTo(world.Now + QuietTime);
    }

    private static SharingRules Sharing { get; } = new()
    {
        ScratchBytesMin = 60_000,
        IsShared = type =>
            type == typeof(NodeTable) || type == typeof(View) || type == typeof(QuorumRecord) || type == typeof(VotingConfiguration) || type == typeof(VoterSet) || type == typeof(ClusterConfigurationState) ||
            type == typeof(LinkOptions) || type == typeof(TotemOptions) || type == typeof(QuorumOptions) || type == typeof(CpgOptions) || type == typeof(WorldOptions) ||
            type == typeof(NetworkOptions) || type == typeof(ClusterKey) || type == typeof(GroupChange) ||
            typeof(ICipher).IsAssignableFrom(type) || typeof(ICipherSuite).IsAssignableFrom(type),
    };
}
