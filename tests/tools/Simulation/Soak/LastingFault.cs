using System.Globalization;
using Membership.Quorum;
using Membership.Virtual;

namespace Membership.Simulation.Soak;

/// <summary>Faults that nobody repairs before the end of a soak run.</summary>
internal enum LastingFaultKind
{
    /// <summary>A resource fails on every node, a period after each start.</summary>
    FailsEverywhere,

    /// <summary>Another resource fails on the node and on all with a higher id.</summary>
    FailsOnSomeNodes,

    /// <summary>A probe on the node changes its result each period.</summary>
    FlappingProbe,

    /// <summary>The node's fence devices do not answer.</summary>
    DeadFenceDevice,

    /// <summary>One of the node's several links is down.</summary>
    DeadLink,

    /// <summary>The node does not reach the witness.</summary>
    UnreachableWitness,

    /// <summary>The node has no power.</summary>
    NodeDown,

    /// <summary>The node and all with a lower id are cut off from the others.</summary>
    Partition,

    /// <summary>Nothing that the node sends reaches the next one.</summary>
    OneWayCut,

    /// <summary>No write to the node's disk completes.</summary>
    FailingDisk,

    /// <summary>The node loses or regains all links each period.</summary>
    FlappingNode,

    /// <summary>The node's daemon crashes each period and is restarted a second later.</summary>
    CrashLoop,

    /// <summary>The network loses two percent of all datagrams.</summary>
    LossyNetwork,

    /// <summary>An exclusive resource fails on every node a period after each start, and cannot be stopped.</summary>
    StopFails,
}

/// <summary>One lasting fault.</summary>
/// <param name="Kind">What is broken.</param>
/// <param name="At">When it begins, in nanoseconds.</param>
/// <param name="Node">Position of the node, where the kind has one.</param>
/// <param name="Period">In nanoseconds, where the kind has one.</param>
internal sealed record LastingFault(LastingFaultKind Kind, long At, int Node, long Period)
{
    private const double Second = 1e9;

    /// <summary>
    /// What one failure of a resource or one change of the view costs on each node, in simulator events of the same processor time.
    /// </summary>
    private const double FailureCost = 400;
    private const double ViewCost = 2500;

    /// <summary>It may change views or keep healthy resources from running.</summary>
    public bool Disrupts => Kind >= LastingFaultKind.NodeDown;

    /// <summary>
    /// Every run has a resource that fails everywhere, and up to four more faults. They begin in the first fifth of the run.
    /// </summary>
    public static IReadOnlyList<LastingFault> Draw(WorldOptions world, TimeSpan duration, long budget, SeededRandom random)
    {
        var possible = Enum.GetValues<LastingFaultKind>().Skip(1).Where(kind => IsPossible(kind, world)).ToList();
        var kinds = Enumerable.Range(0, (int)random.Between(1, 4)).Select(_ => possible[random.Next(possible.Count)]);
        var victim = random.Next(world.Nodes);   // most faults hit one node, so that the others keep quorum
        var share = duration.TotalNanoseconds * world.Nodes / budget;
        return [.. kinds.Prepend(LastingFaultKind.FailsEverywhere).Distinct().Select(kind => new LastingFault(
            kind,
            (long)(duration.TotalNanoseconds * random.LogBetween(0.05, 0.2)),
            kind == LastingFaultKind.Partition ? random.Next(world.Nodes - 1) : random.Chance(0.8) ? victim : random.Next(world.Nodes),
            (long)DrawPeriod(kind, world, share, random)))];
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

    /// <param name="share">The shortest period at which something that costs one event on each node fits the budget.</param>
    private static double DrawPeriod(LastingFaultKind kind, WorldOptions world, double share, SeededRandom random)
    {
        var linkDown = world.LinkDown.TotalNanoseconds;
        var tries = world.Nodes * (world.Resources.Single(static spec => spec.Name == SoakSettings.Broken).Restarts + 1);
        return kind switch
        {
            // A round of tries and the minute that follows it share the cost.
            LastingFaultKind.FailsEverywhere =>
                Math.Max(random.LogBetween(0.05, 10) * Second, (FailureCost * share) - (60 * Second / tries)),
            LastingFaultKind.FailsOnSomeNodes or LastingFaultKind.FlappingProbe =>
                Math.Max(random.LogBetween(2, 900) * Second, FailureCost * share),
            LastingFaultKind.FlappingNode => Math.Max(random.LogBetween(linkDown, (2 * linkDown) + (100 * Second)), ViewCost * share),
            LastingFaultKind.CrashLoop => Math.Max(random.LogBetween(5, 1800) * Second, 4 * ViewCost * share),
            LastingFaultKind.StopFails => random.LogBetween(60, 3600) * Second,
            _ => 0,
        };
    }
}
