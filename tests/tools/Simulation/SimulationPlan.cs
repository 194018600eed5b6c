using System.Globalization;
using Membership.Virtual;

namespace Membership.Simulation;

/// <summary>
/// The action of one step of a simulation run. Each fault includes its own duration, so any subset of a plan is also a valid plan.
/// </summary>
public enum StepKind
{
    /// <summary>Node A submits B agreed messages of Value bytes each.</summary>
    SubmitAgreed,

    /// <summary>Node A submits B safe messages of Value bytes each.</summary>
    SubmitSafe,

    /// <summary>Datagrams from node A do not reach node B on any link.</summary>
    CutOneWay,

    /// <summary>Nodes A and B cannot reach each other.</summary>
    CutPair,

    /// <summary>The nodes in bit set A are partitioned from all other nodes.</summary>
    Partition,

    /// <summary>The network splits into three partitions: bit set A, bit set B and the remaining nodes.</summary>
    ThreeWaySplit,

    /// <summary>Link B of node A is down in both directions.</summary>
    LinkDown,

    /// <summary>Node A loses and regains all of its links several times.</summary>
    Flap,

    /// <summary>The daemon of node A crashes, and restarts after the duration.</summary>
    Crash,

    /// <summary>The daemon of node A crashes, and restarts with an empty disk after the duration.</summary>
    CrashWithoutDisk,

    /// <summary>All daemons crash at once and restart within the duration.</summary>
    CrashAll,

    /// <summary>Node A leaves the cluster gracefully, and restarts after the duration.</summary>
    Leave,

    /// <summary>Node A gets no CPU time for the duration.</summary>
    Pause,

    /// <summary>Node A takes Value nanoseconds to process each batch of inputs.</summary>
    Slow,

    /// <summary>Disk writes of node A fail.</summary>
    DiskFailure,

    /// <summary>Packet loss rises by Value per mille on the whole network.</summary>
    LossBurst,

    /// <summary>The path MTU shrinks: datagrams larger than Value bytes are dropped.</summary>
    PathShrinks,

    /// <summary>Node A receives datagrams of random bytes that appear to come from node B.</summary>
    Garbage,

    /// <summary>A process without the cluster key impersonates node A and sends to all nodes.</summary>
    WrongKey,

    /// <summary>Value previously recorded datagrams are replayed.</summary>
    ReplayBurst,

    /// <summary>
    /// Each time that the first node installs a new view, the nodes in bit set A are partitioned for Value nanoseconds. This repeats for
    /// the duration.
    /// </summary>
    CutAtInstall,

    /// <summary>
    /// For Value nanoseconds, node A's data frames are lost while its tokens get through. The node is then partitioned for the rest of the
    /// duration.
    /// </summary>
    LastFramesLost,

    /// <summary>
    /// During the next transfer of a lock table snapshot, node A's daemon crashes briefly, and the nodes in bit set B are partitioned for
    /// Value nanoseconds.
    /// </summary>
    LossWhileBehind,

    /// <summary>
    /// The daemon of node A crashes, and restarts at about the time when other nodes can detect that. Its keeper and services keep running.
    /// </summary>
    DaemonRestart,

    /// <summary>The daemon of node A restarts gracefully, and instructs its keeper to keep the resources running meanwhile.</summary>
    OrderlyRestart,

    /// <summary>The keeper of node A freezes while its resources keep running.</summary>
    KeeperFreeze,

    /// <summary>The keeper of node A dies. If Value is 1, its resources die too. A new keeper takes over after the duration.</summary>
    KeeperDeath,

    /// <summary>Host A loses power for the duration.</summary>
    PowerLoss,

    /// <summary>The fence devices of host A do not respond for the duration.</summary>
    DeviceDeath,

    /// <summary>
    /// Host A is partitioned and its keeper freezes, so its resources keep running with nothing on the host to stop them.
    /// </summary>
    CutAndFrozen,

    /// <summary>The witness client on node A hangs for the duration, while the rest of the node keeps running.</summary>
    WitnessHang,

    /// <summary>Node A cannot reach the witness for the duration.</summary>
    WitnessCut,

    /// <summary>The witness restarts. If Value is 1, it restarts with an empty disk.</summary>
    WitnessRestart,

    /// <summary>Session B of node A joins group Value.</summary>
    GroupJoin,

    /// <summary>Session B of node A leaves group Value.</summary>
    GroupLeave,

    /// <summary>The client process of session B on node A exits. The next session with that number belongs to a new process.</summary>
    SessionEnd,

    /// <summary>Session B of node A sends an agreed message of Value bytes to all of its groups.</summary>
    GroupSendAgreed,

    /// <summary>Session B of node A sends a safe message of Value bytes to all of its groups.</summary>
    GroupSendSafe,
}

/// <summary>
/// One step of a simulation plan: its start time, action, targets and duration. <see cref="StepKind"/> defines the meaning of A, B and
/// Value.
/// </summary>
public readonly record struct PlanStep(long At, StepKind Kind, int A, int B, long Value, long Duration)
{
    public bool IsSubmit => Kind is StepKind.SubmitAgreed or StepKind.SubmitSafe;

    /// <summary>Whether this step is an action of a client's group session.</summary>
    public bool IsSessionAction =>
        Kind is StepKind.GroupJoin or StepKind.GroupLeave or StepKind.SessionEnd or StepKind.GroupSendAgreed or StepKind.GroupSendSafe;

    public override string ToString() => string.Create(
        CultureInfo.InvariantCulture,
        $"{At / 1e6,10:F1} ms  {Kind} {TargetText} "
        + $"{(IsSessionAction ? $"session {B}, {Value}" : IsSubmit ? $"{Value} bytes x {B}" : $"value {Value} for {Duration / 1e6:F0} ms")}");

    private string TargetText => Kind switch
    {
        StepKind.Partition or StepKind.CutAtInstall => $"set {Convert.ToString(A, 2)}",
        StepKind.LossWhileBehind => $"{A + 1}, set {Convert.ToString(B, 2)}",
        StepKind.ThreeWaySplit => $"sets {Convert.ToString(A, 2)} and {Convert.ToString(B, 2)}",
        StepKind.CutOneWay or StepKind.CutPair or StepKind.Garbage => $"{A + 1}, {B + 1}",
        StepKind.CrashAll or StepKind.LossBurst or StepKind.PathShrinks or StepKind.ReplayBurst => "all",
        StepKind.LinkDown => $"{A + 1} link {(char)('A' + B)}",
        _ => $"{A + 1}",
    };
}

/// <summary>Generates all steps of a run before the run starts. When a run fails, this list is what the shrinker minimizes.</summary>
public static class SimulationPlan
{
    /// <summary>The size of the rare, very large message, in bytes.</summary>
    public const int HugeMessageBytes = 2 * 1024 * 1024;

    private const long Second = 1_000_000_000;
    private const long Millisecond = 1_000_000;

    /// <summary>The step kinds that inject faults.</summary>
    public static readonly StepKind[] FaultKinds =
    [
        .. Enum.GetValues<StepKind>()
            .Where(kind => kind is not (StepKind.SubmitAgreed or StepKind.SubmitSafe) && !new PlanStep(0, kind, 0, 0, 0, 0).IsSessionAction)
    ];

    public static IReadOnlyList<PlanStep> Generate(RandomizedRunSettings swarm, ulong seed)
    {
        var random = new SeededRandom(seed).Fork(8);
        var steps = new List<PlanStep>();
        GenerateFaults(steps, swarm, random.Fork(1));
        GenerateLoad(steps, swarm, random.Fork(2));
        GenerateSessionActions(steps, swarm, random.Fork(3));
        return [.. steps.OrderBy(step => step.At)];
    }

    private static void GenerateFaults(List<PlanStep> steps, RandomizedRunSettings swarm, SeededRandom random)
    {
        var end = (long)RandomizedRunSettings.FaultPhaseDuration.TotalNanoseconds;
        var at = random.Between(0, 3 * Second);
        while (at < end)
        {
            var kind = swarm.FaultKinds[random.Next(swarm.FaultKinds.Count)];
            var step = GenerateFault(at, kind, swarm, random);
            steps.Add(step with { Duration = Math.Min(step.Duration, end - at) });
            at += (long)(-Math.Log(1 - random.NextDouble()) * swarm.FaultInterval);
        }
    }

    private static PlanStep GenerateFault(long at, StepKind kind, RandomizedRunSettings swarm, SeededRandom random)
    {
        var nodes = swarm.ClusterOptions.NodeCount;
        var token = (long)swarm.ClusterOptions.TokenTimeout.TotalNanoseconds;
        var a = random.Next(nodes);
        var b = (a + 1 + random.Next(Math.Max(1, nodes - 1))) % nodes;
        var brief = (long)random.NextLogUniform(Millisecond, 2 * token);
        var faultDuration = (long)random.NextLogUniform(10 * Millisecond, 15 * Second);
        if (swarm.HasLeaseLengthFaults && random.Chance(0.6)) faultDuration = PickDurationNearLease(swarm, random);
        // Long enough for a node to be fenced.
        if (swarm.ClusterOptions.Fencing is not null && random.Chance(0.5)) faultDuration = random.Between(2 * Second, 30 * Second);
        return kind switch
        {
            StepKind.CutAtInstall =>
                new PlanStep(
                    at, kind, 1 + random.Next((1 << nodes) - 2), 0, (long)random.NextLogUniform(Millisecond, 2 * token),
                    Math.Max(faultDuration, Second)),
            StepKind.LossWhileBehind =>
                new PlanStep(at, kind, a, random.Next(1 << nodes), PickDurationNearLease(swarm, random), 15 * Second),
            StepKind.LastFramesLost =>
                new PlanStep(
                    at, kind, a, 0, (long)random.NextLogUniform(10 * Millisecond, 200 * Millisecond), Math.Max(faultDuration, Second)),
            StepKind.Partition => new PlanStep(at, kind, 1 + random.Next((1 << nodes) - 2), 0, 0, faultDuration),
            StepKind.ThreeWaySplit => GenerateThreeWaySplit(at, nodes, faultDuration, random),
            StepKind.LinkDown => new PlanStep(at, kind, a, random.Next(swarm.ClusterOptions.LinkCount), 0, faultDuration),
            StepKind.Flap => new PlanStep(at, kind, a, 0, random.Between(2, 8), random.Between(Second, 16 * Second)),
            StepKind.Crash or StepKind.CrashWithoutDisk or StepKind.Leave or StepKind.CrashAll =>
                new PlanStep(at, kind, a, 0, 0, random.Chance(0.3) ? random.Between(0, 100 * Millisecond) : faultDuration),
            StepKind.DaemonRestart =>
                new PlanStep(
                    at, kind, a, 0, 0, (long)random.NextLogUniform(Millisecond, 3 * swarm.ClusterOptions.LinkDownTimeout.TotalNanoseconds)),
            StepKind.OrderlyRestart => new PlanStep(at, kind, a, 0, 0, (long)random.NextLogUniform(20 * Millisecond, 14 * Second)),
            StepKind.KeeperDeath =>
                new PlanStep(at, kind, a, 0, random.Chance(0.3) ? 1 : 0, (long)random.NextLogUniform(100 * Millisecond, 6 * Second)),
            StepKind.WitnessHang => new PlanStep(at, kind, a, 0, 0, random.Between(Second, 25 * Second)),
            StepKind.WitnessRestart => new PlanStep(at, kind, a, 0, random.Chance(0.4) ? 1 : 0, 0),
            StepKind.Pause => new PlanStep(at, kind, a, 0, 0, random.Chance(0.6) ? PickPauseDuration(brief, swarm) : faultDuration),
            StepKind.Slow => new PlanStep(at, kind, a, 0, (long)random.NextLogUniform(Millisecond, 40 * Millisecond), faultDuration),
            StepKind.LossBurst => new PlanStep(at, kind, 0, 0, random.Between(50, 600), Math.Min(faultDuration, 4 * Second)),
            StepKind.PathShrinks => new PlanStep(at, kind, 0, 0, random.Between(1260, 1472), faultDuration),
            StepKind.Garbage => new PlanStep(at, kind, a, b, random.Between(1, 200), faultDuration),
            StepKind.ReplayBurst => new PlanStep(at, kind, 0, 0, random.Between(1, 200), 0),
            _ => new PlanStep(at, kind, a, b, 0, faultDuration),
        };
    }

    /// <summary>
    /// Returns a duration close to the lease: long enough for a view to form without the partitioned node, which may still return before
    /// its lease expires.
    /// </summary>
    private static long PickDurationNearLease(RandomizedRunSettings swarm, SeededRandom random) =>
        (long)(swarm.ClusterOptions.LinkDownTimeout.TotalNanoseconds * (0.9 + random.NextDouble()));

    /// <summary>
    /// Replaces half of the brief pauses with one near the threshold for a long pause. The other nodes have then just moved on, while the
    /// paused node still processes the datagrams in its socket.
    /// </summary>
    private static long PickPauseDuration(long brief, RandomizedRunSettings swarm) =>
        brief % 2 == 0 ? (long)(swarm.ClusterOptions.LinkDownTimeout.TotalNanoseconds * (0.6 + (0.6 * (brief / 2 % 1000) / 1000))) : brief;

    private static PlanStep GenerateThreeWaySplit(long at, int nodes, long duration, SeededRandom random)
    {
        var (first, second) = (0, 0);
        for (var node = 0; node < nodes; node++)
        {
            var partition = random.Next(3);
            if (partition == 0) first |= 1 << node;
            if (partition == 1) second |= 1 << node;
        }
        return new PlanStep(at, StepKind.ThreeWaySplit, first, second, 0, duration);
    }

    private static void GenerateLoad(List<PlanStep> steps, RandomizedRunSettings swarm, SeededRandom random)
    {
        var end = (long)RandomizedRunSettings.FaultPhaseDuration.TotalNanoseconds;
        var huge = 0;
        for (var at = Second / 2; at < end; at += (long)(-Math.Log(1 - random.NextDouble()) * 1e9 / swarm.MessagesPerSecond))
        {
            var kind = random.Chance(swarm.SafeMessageShare) ? StepKind.SubmitSafe : StepKind.SubmitAgreed;
            var size = random.Between(1, 400);
            var count = 1;
            if (random.Chance(swarm.LargeMessageShare)) size = (long)random.NextLogUniform(1_500, 200_000);
            else if (random.Chance(0.002)) count = (int)random.Between(20, 200);
            else if (swarm.LargeMessageShare > 0 && huge < 1 && random.Chance(0.0005)) (size, huge) = (HugeMessageBytes, huge + 1);
            steps.Add(new PlanStep(at, kind, random.Next(swarm.ClusterOptions.NodeCount), count, size, 0));
        }
    }

    private static void GenerateSessionActions(List<PlanStep> steps, RandomizedRunSettings swarm, SeededRandom random)
    {
        var end = (long)RandomizedRunSettings.FaultPhaseDuration.TotalNanoseconds;
        for (var at = Second / 4; at < end; at += (long)(-Math.Log(1 - random.NextDouble()) * 1e9 / swarm.GroupActionsPerSecond))
        {
            var (node, session) = (random.Next(swarm.ClusterOptions.NodeCount), random.Next(RandomizedRunSettings.SessionsPerNode));
            var roll = random.NextDouble();
            var size = random.Chance(swarm.LargeMessageShare) ? (long)random.NextLogUniform(1_500, 200_000) : random.Between(0, 300);
            steps.Add(roll switch
            {
                < 0.15 => new PlanStep(at, StepKind.GroupJoin, node, session, random.Next(RandomizedRunSettings.GroupCount), 0),
                < 0.22 => new PlanStep(at, StepKind.GroupLeave, node, session, random.Next(RandomizedRunSettings.GroupCount), 0),
                < 0.25 => new PlanStep(at, StepKind.SessionEnd, node, session, 0, 0),
                _ => new PlanStep(
                    at, random.Chance(swarm.SafeMessageShare) ? StepKind.GroupSendSafe : StepKind.GroupSendAgreed, node, session, size, 0),
            });
        }
    }
}
