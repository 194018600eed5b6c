using Membership.Explorer;
using Membership.Failover;
using Membership.KeeperContract;
using Membership.Virtual;
using static Membership.Exploration.Cluster.Services.ServiceScenario;

namespace Membership.Exploration.Cluster.Services;

/// <summary>A cluster that runs an exclusive service and an address. The explorer chooses among the variants.</summary>
/// <remarks>
/// Watchdogs and probes always have pending callbacks, which a snapshot cannot copy. Each iteration therefore boots its own cluster.
/// </remarks>
internal sealed record ServiceSetup(params IReadOnlyList<SimulatedClusterOptions> Quorums)
{
    public const long WatchdogTimeout = 2 * Second;
    public const long LateSwitchDelayMax = 7 * Second;

    private const int SeedCount = 64;

    public bool HasFenceDevices { get; init; } = true;

    public bool HasWatchdogs { get; init; }

    /// <summary>The name of a clone that also runs on every node; null for none.</summary>
    public string? CloneName { get; init; }

    public IReadOnlyList<ResourceSpec> OtherResources { get; init; } = [];

    /// <summary>Adjusts the options of the fence devices and watchdogs.</summary>
    public Func<VirtualFencingOptions, VirtualFencingOptions> Fencing { get; init; } = options => options;

    public ClusterSuite CreateSuite(string name, string safety, Action<ServiceScenario> script) =>
        new(
            name, safety, "all nodes are in one view, each resource runs on exactly one node, and the status agrees with that (I61)",
            CreateState,
            run =>
            {
                var scenario = new ServiceScenario(run);
                script(scenario);
                scenario.RepairAndAwaitRecovery();
            });

    private InitialClusterState CreateState(IExploration exploration)
    {
        var quorum = Quorums[Quorums.Count == 1 ? 0 : exploration.NextInteger(Quorums.Count)];
        var options = quorum with
        {
            Resources = [DatabaseSpec, new ResourceSpec(Address, "ip", "{}"), .. ListCopies(quorum.NodeCount), .. OtherResources],
            KeeperTiming = new KeeperDelays { MaxResponseTime = Second / 10, MaxStartTime = Second / 5, MaxStopTime = Second / 5 },
            Fencing = Fencing(ChooseFencing(exploration, quorum.NodeCount)),
            RecallsConfirmations = true,
        };
        return new ClusterTemplate { Options = options, IsRingFormed = false, Seed = (ulong)exploration.NextInteger(SeedCount) }
            .CreateState();
    }

    private IEnumerable<ResourceSpec> ListCopies(int nodes) =>
        from id in Enumerable.Range(1, CloneName is null ? 0 : nodes)
        select new ResourceSpec($"{CloneName}@n{id}", "ocf", "{}") { CopyOf = CloneName, Only = [new((ushort)id)] };

    private VirtualFencingOptions ChooseFencing(IExploration exploration, int nodes) => new()
    {
        PowerSupplyCounts = [.. Enumerable.Repeat(HasFenceDevices ? 1 + exploration.NextInteger(2) : 0, nodes)],
        StatusAfterPowerLoss = PowerStatus.Off,
        PowerOffTimeout = TimeSpan.FromSeconds(4),
        TwoNodeFencingDelay = TimeSpan.FromSeconds(8),
        MaxSwitchTime = Second / 2,
        FalseSuccessRate = 0,
        WatchdogTimeouts = [.. Enumerable.Repeat(HasWatchdogs ? WatchdogTimeout : 0, nodes)],
        MaxBootTime = Second,
        HungStopRate = 0,
        LevelCount = HasFenceDevices ? 1 + exploration.NextInteger(2) : 1,
        LevelFailureRate = 0.5,
    };
}
