using System.Globalization;
using Membership.Quorum;
using Membership.Virtual;

namespace Membership.Simulation.Soak;

/// <summary>The kinds of persistent faults, which are not repaired until the end of a soak run.</summary>
internal enum LastingFaultKind
{
    /// <summary>A resource fails on every node, one period after each start.</summary>
    FailsEverywhere,

    /// <summary>A second resource fails on the target node and on all nodes with a higher id.</summary>
    FailsOnSomeNodes,

    /// <summary>A health check (probe) on the target node changes its result every period.</summary>
    FlappingProbe,

    /// <summary>The target node's fence devices do not respond.</summary>
    DeadFenceDevice,

    /// <summary>One of the target node's redundant links is down.</summary>
    DeadLink,

    /// <summary>The target node cannot reach the witness.</summary>
    UnreachableWitness,

    /// <summary>The target node has no power.</summary>
    NodeDown,

    /// <summary>The target node and all nodes with a lower id are partitioned from the others.</summary>
    Partition,

    /// <summary>No datagram from the target node reaches the node with the next id.</summary>
    OneWayCut,

    /// <summary>Writes to the target node's disk never complete.</summary>
    FailingDisk,

    /// <summary>The target node alternately loses and regains all links, once per period.</summary>
    FlappingNode,

    /// <summary>The target node's daemon crashes every period and is restarted a second later.</summary>
    CrashLoop,

    /// <summary>The network loses two percent of all datagrams.</summary>
    LossyNetwork,

    /// <summary>An exclusive resource fails on every node one period after each start, and cannot be stopped.</summary>
    StopFails,
}

/// <summary>One persistent fault of a soak run.</summary>
/// <param name="Kind">The kind of fault.</param>
/// <param name="At">The virtual time at which the fault starts, in nanoseconds.</param>
/// <param name="Node">The index of the target node, for kinds that have one.</param>
/// <param name="Period">The fault's period in nanoseconds, for kinds that have one.</param>
internal sealed record LastingFault(LastingFaultKind Kind, long At, int Node, long Period)
{
    private const double Second = 1e9;

    /// <summary>
    /// The CPU cost per node of one resource failure and of one view change, expressed as an equivalent number of simulator events.
    /// </summary>
    private const double FailureCost = 400;
    private const double ViewCost = 2500;

    /// <summary>Whether this fault may cause view changes or prevent healthy resources from running.</summary>
    public bool IsDisruptive => Kind >= LastingFaultKind.NodeDown;

    /// <summary>
    /// Generates the faults of a run: a resource that fails on every node, and up to four more faults. All start in the first fifth of the run.
    /// </summary>
    public static IReadOnlyList<LastingFault> Generate(WorldOptions world, TimeSpan duration, long budget, SeededRandom random)
    {
        var possible = Enum.GetValues<LastingFaultKind>().Skip(1).Where(kind => IsPossible(kind, world)).ToList();
        var kinds = Enumerable.Range(0, (int)random.Between(1, 4)).Select(_ => possible[random.Next(possible.Count)]);
        var victim = random.Next(world.Nodes);   // most faults hit one node, so that the others keep quorum
        var periodPerEvent = duration.TotalNanoseconds * world.Nodes / budget;
        return [.. kinds.Prepend(LastingFaultKind.FailsEverywhere).Distinct().Select(kind => new LastingFault(
            kind,
            (long)(duration.TotalNanoseconds * random.LogBetween(0.05, 0.2)),
            kind == LastingFaultKind.Partition ? random.Next(world.Nodes - 1) : random.Chance(0.8) ? victim : random.Next(world.Nodes),
            (long)PickPeriod(kind, world, periodPerEvent, random)))];
    }

    /// <inheritdoc/>
    public override string ToString() => string.Create(
        CultureInfo.InvariantCulture,
        $"{Kind} (node {Node + 1}, from {At / Second:F0} s{(Period > 0 ? $", period {Period / 1_000_000} ms" : "")})");

    private static bool IsPossible(LastingFaultKind kind, WorldOptions world) => kind switch
    {
        LastingFaultKind.DeadFenceDevice => world.Power is not null,
        LastingFaultKind.DeadLink => world.Links > 1,
        LastingFaultKind.UnreachableWitness => world.Quorum is { Witness: not WitnessAlgorithm.None },
        LastingFaultKind.NodeDown or LastingFaultKind.Partition or LastingFaultKind.OneWayCut or LastingFaultKind.FlappingNode =>
            world.Nodes > 1,
        _ => true,
    };

    /// <param name="periodPerEvent">The shortest period that fits the budget for a fault that costs one event per node.</param>
    private static double PickPeriod(LastingFaultKind kind, WorldOptions world, double periodPerEvent, SeededRandom random)
    {
        var linkDown = world.LinkDown.TotalNanoseconds;
        var tries = world.Nodes * (world.Resources.Single(static spec => spec.Name == SoakSettings.Broken).Restarts + 1);
        return kind switch
        {
            // The cost is spread over one round of start attempts and the one-minute pause that follows it.
            LastingFaultKind.FailsEverywhere =>
                Math.Max(random.LogBetween(0.05, 10) * Second, (FailureCost * periodPerEvent) - (60 * Second / tries)),
            LastingFaultKind.FailsOnSomeNodes or LastingFaultKind.FlappingProbe =>
                Math.Max(random.LogBetween(2, 900) * Second, FailureCost * periodPerEvent),
            LastingFaultKind.FlappingNode => Math.Max(random.LogBetween(linkDown, (2 * linkDown) + (100 * Second)), ViewCost * periodPerEvent),
            LastingFaultKind.CrashLoop => Math.Max(random.LogBetween(5, 1800) * Second, 4 * ViewCost * periodPerEvent),
            LastingFaultKind.StopFails => random.LogBetween(60, 3600) * Second,
            _ => 0,
        };
    }
}
