using System.Globalization;
using Membership.Quorum;
using Membership.Virtual;

namespace Membership.Simulation.Soak;

/// <summary>The kinds of persistent faults, which are not repaired until the end of a soak run.</summary>
internal enum PersistentFaultKind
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
internal sealed record PersistentFault(PersistentFaultKind Kind, long At, int Node, long Period)
{
    private const double Second = 1e9;

    /// <summary>
    /// The CPU cost per node of one resource failure and of one view change, expressed as an equivalent number of simulator events.
    /// </summary>
    private const double EventsPerResourceFailure = 400;
    private const double EventsPerViewChange = 2500;

    /// <summary>Whether this fault may cause view changes or prevent healthy resources from running.</summary>
    public bool IsDisruptive => Kind >= PersistentFaultKind.NodeDown;

    /// <summary>
    /// Generates the faults of a run: a resource that fails on every node, and up to four more faults. All start in the first fifth of the
    /// run.
    /// </summary>
    public static IReadOnlyList<PersistentFault> Generate(
        SimulatedClusterOptions world, TimeSpan duration, long budget, SeededRandom random)
    {
        var possible = Enum.GetValues<PersistentFaultKind>().Skip(1).Where(kind => IsPossible(kind, world)).ToList();
        var kinds = Enumerable.Range(0, (int)random.Between(1, 4)).Select(_ => possible[random.Next(possible.Count)]);
        var victim = random.Next(world.NodeCount);   // most faults hit one node, so that the others keep quorum
        var periodPerEvent = duration.TotalNanoseconds * world.NodeCount / budget;
        return [.. kinds.Prepend(PersistentFaultKind.FailsEverywhere).Distinct().Select(kind => new PersistentFault(
            kind,
            (long)(duration.TotalNanoseconds * random.NextLogUniform(0.05, 0.2)),
            kind == PersistentFaultKind.Partition ? random.Next(world.NodeCount - 1)
                : random.Chance(0.8) ? victim
                : random.Next(world.NodeCount),
            (long)PickPeriod(kind, world, periodPerEvent, random)))];
    }

    /// <inheritdoc/>
    public override string ToString() => string.Create(
        CultureInfo.InvariantCulture,
        $"{Kind} (node {Node + 1}, from {At / Second:F0} s{(Period > 0 ? $", period {Period / 1_000_000} ms" : "")})");

    private static bool IsPossible(PersistentFaultKind kind, SimulatedClusterOptions world) => kind switch
    {
        PersistentFaultKind.DeadFenceDevice => world.Fencing is not null,
        PersistentFaultKind.DeadLink => world.LinkCount > 1,
        PersistentFaultKind.UnreachableWitness => world.Quorum is { Witness: not WitnessAlgorithm.None },
        PersistentFaultKind.NodeDown or PersistentFaultKind.Partition or PersistentFaultKind.OneWayCut
            or PersistentFaultKind.FlappingNode =>
            world.NodeCount > 1,
        _ => true,
    };

    /// <param name="periodPerEvent">The shortest period that fits the budget for a fault that costs one event per node.</param>
    private static double PickPeriod(PersistentFaultKind kind, SimulatedClusterOptions world, double periodPerEvent, SeededRandom random)
    {
        var linkDown = world.LinkDownTimeout.TotalNanoseconds;
        var tries = world.NodeCount
            * (world.Resources.Single(static spec => spec.Name == SoakSettings.AlwaysFailingResourceName).Restarts + 1);
        return kind switch
        {
            // The cost is spread over one round of start attempts and the one-minute pause that follows it.
            PersistentFaultKind.FailsEverywhere =>
                Math.Max(random.NextLogUniform(0.05, 10) * Second, (EventsPerResourceFailure * periodPerEvent) - (60 * Second / tries)),
            PersistentFaultKind.FailsOnSomeNodes or PersistentFaultKind.FlappingProbe =>
                Math.Max(random.NextLogUniform(2, 900) * Second, EventsPerResourceFailure * periodPerEvent),
            PersistentFaultKind.FlappingNode =>
                Math.Max(random.NextLogUniform(linkDown, (2 * linkDown) + (100 * Second)), EventsPerViewChange * periodPerEvent),
            PersistentFaultKind.CrashLoop => Math.Max(random.NextLogUniform(5, 1800) * Second, 4 * EventsPerViewChange * periodPerEvent),
            PersistentFaultKind.StopFails => random.NextLogUniform(60, 3600) * Second,
            _ => 0,
        };
    }
}
