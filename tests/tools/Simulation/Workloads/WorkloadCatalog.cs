using Membership.Simulation.Outages;
using Membership.Simulation.Restarts;
using Membership.Simulation.Runs;
using Membership.Virtual;

namespace Membership.Simulation.Workloads;

/// <summary>A workload's name, its share of the runs, and the runs in which it is possible.</summary>
internal sealed record WorkloadKind(string Name, int Weight, Func<SimulationRun, Workload> Create, string Description)
{
    /// <summary>The workload that it builds on, or null.</summary>
    public string? Needs { get; init; }

    public string[] Excludes { get; init; } = [];

    /// <summary>The quorum modes in which it is possible, or null for all.</summary>
    public string[]? Modes { get; init; }

    public bool HasEpisodes { get; init; }

    /// <summary>It runs alone, and its episodes end the run, because their faults are never repaired.</summary>
    public bool LeavesFaults { get; init; }

    /// <summary>Its episodes assert that nothing is disturbed, which holds only with the default timing and a quiet network.</summary>
    public bool IsCalm { get; init; }
}

/// <summary>All workloads, in the order in which they take their turns in each phase of a run.</summary>
internal static class WorkloadCatalog
{
    private static readonly string[] WithResources = ["resources", "edits", "mounts", "ride-through", "copies", "roles", "applies"];
    private static readonly string[] MajorityOrWitness = ["majority", "witness", "witness-last-man"];

    public static readonly WorkloadKind[] All =
    [
        new("messages", 5, static run => new MessageWorkload(run), "ordered messages, and sessions that join, leave and send to groups"),
        new("locks", 3, static run => new LockWorkload(run), "clients use locks and semaphores at random, and move between nodes"),
        new("contention", 2, static run => new ContentionWorkload(run), "clients contend for many locks at once, and deadlock")
        { Excludes = ["locks", "lock-restarts"] },
        new("lock-restarts", 1, static run => new LockRestartWorkload(run), "clients keep their locks while daemons restart"),
        new("chosen-leases", 1, static run => new ChosenLeaseWorkload(run), "clients with leases of their choice pause and die")
        { Needs = "lock-restarts" },
        new("resources", 12, static run => new ResourceWorkload(run), "slow keepers, exclusive resources and operator commands"),
        new("fencing", 5, static run => new FencingWorkload(run), "unreliable fence devices and watchdogs") { Needs = "resources" },
        new("services", 4, static run => new ServiceWorkload(run), "services started by hand, slow probes, reloads")
        { Needs = "resources" },
        new("health", 3, static run => new HealthWorkload(run), "failing programs, checks, probes and disks; wrong readiness reports")
        { Needs = "resources", Excludes = ["ride-through"] },
        new("placement", 2, static run => new PlacementWorkload(run), "clones, capacities, address sets, a balancer, a foreign router")
        { Needs = "resources" },
        new("edits", 3, static run => new EditWorkload(run), "commands and file edits; every stop needs a cause")
        { Excludes = [.. WithResources, "files"], Modes = MajorityOrWitness, HasEpisodes = true, IsCalm = true },
        new("mounts", 1, static run => new MountWorkload(run), "mounts and services changed by hand keep their order")
        { Excludes = WithResources, Modes = MajorityOrWitness, HasEpisodes = true, IsCalm = true },
        new("ride-through", 1, static run => new RideThroughWorkload(run), "a healthy quorum keeps its leases while the others fail")
        { Excludes = ["fencing"], HasEpisodes = true, IsCalm = true },
        new("hiccups", 1, static run => new HiccupWorkload(run), "disturbances shorter than the grace do no harm")
        { Needs = "copies", Excludes = ["resources", "ride-through", "roles"], HasEpisodes = true, IsCalm = true },
        new("copies", 3, static run => new CopyWorkload(run), "a replicated database loses no acknowledged write") { HasEpisodes = true },
        new("roles", 1, static run => new RoleWorkload(run), "an OCF agent with roles, notifications and durable attributes"),
        new("serving", 3, static run => new ServingWorkload(run), "no fault is repaired, and the survivors must serve if that is safe")
        { Modes = ["majority", "witness", "two-node"], LeavesFaults = true, IsCalm = true },
        new("restart", 0, static run => new RestartWorkload(run), "lasting faults in every quorum mode, for the comparison of --restarts")
        { LeavesFaults = true, IsCalm = true },
        new("outages", 0, static run => new OutageWorkload(run), "each node's history has the outages that really happened, each once")
        { Modes = ["majority", "witness"], LeavesFaults = true, IsCalm = true },
        new("checkpoints", 3, static run => new CheckpointWorkload(run), "present and former lock holders share a checkpoint"),
        new("votes", 1, static run => new VoteWorkload(run), "operators change the votes")
        { Modes = [.. QuorumModes.All.Select(static mode => mode.Name).Except(["two-node"])] },
        new("files", 2, static run => new FileWorkload(run), "nodes and timeouts change in files that reach the hosts at different times")
        { Modes = [.. QuorumModes.All.Select(static mode => mode.Name).Except(["witness-last-man"])] },
        new("applies", 2, static run => new ApplyWorkload(run), "managed configurations, key rotations and replaced nodes")
        {
            Excludes = [.. WithResources, "files", "votes"],
            Modes = [.. QuorumModes.All.Select(static mode => mode.Name).Except(["weighted", "tie-breaker-list"])],
        },
    ];

    /// <summary>Returns one to three workloads that can run together, in the given quorum mode if there is one.</summary>
    public static IReadOnlyList<string> Draw(SeededRandom random, string? mode)
    {
        var weighted = All.SelectMany(static kind => Enumerable.Repeat(kind.Name, kind.Weight)).ToList();
        List<string> names = [];
        for (var wanted = random.Chance(0.5) ? 1 : 2 + random.Next(2); wanted > 0 || names.Count == 0; wanted--)
        {
            var name = weighted[random.Next(weighted.Count)];
            if (!names.Contains(name) && FindConflict(Expand([.. names, name]), mode) is null) names.Add(name);
        }

        return names;
    }

    /// <summary>Returns the named workloads and those that they need.</summary>
    /// <exception cref="UsageException">A name is unknown, or the combination is impossible.</exception>
    public static IReadOnlyList<WorkloadKind> Resolve(IReadOnlyList<string> names, string? mode)
    {
        if (names.Except(All.Select(static kind => kind.Name)).FirstOrDefault() is { } unknown)
            throw new UsageException($"there is no workload \"{unknown}\"");
        if (mode is not null && QuorumModes.All.All(each => each.Name != mode))
            throw new UsageException($"there is no quorum mode \"{mode}\"");
        var kinds = Expand(names);
        return FindConflict(kinds, mode) is { } conflict ? throw new UsageException(conflict) : kinds;
    }

    public static List<string> ListQuorumModes(IReadOnlyList<WorkloadKind> kinds) =>
        [.. QuorumModes.All.Select(static mode => mode.Name).Where(mode => kinds.All(kind => kind.Modes?.Contains(mode) != false))];

    private static List<WorkloadKind> Expand(IReadOnlyList<string> names) =>
        [.. All.Where(kind => names.Contains(kind.Name) || All.Any(other => other.Needs == kind.Name && names.Contains(other.Name)))];

    private static string? FindConflict(List<WorkloadKind> kinds, string? mode) =>
        (from kind in kinds
         from other in kinds
         where other != kind && (kind.LeavesFaults || kind.Excludes.Contains(other.Name))
         select $"the workloads {kind.Name} and {other.Name} cannot run together")
        .Concat(
            from kind in kinds
            where mode is not null && kind.Modes?.Contains(mode) == false
            select $"the workload {kind.Name} cannot run in the quorum mode {mode}")
        .FirstOrDefault();
}
