using System.Diagnostics;
using Membership.Invariants;
using Membership.Links;
using Membership.Quorum;
using Membership.Simulation.RideThrough;
using Membership.Totem;
using Membership.Virtual;
using Membership.Virtual.Witness;

namespace Membership.Simulation;

/// <summary>The outcome of a simulation run.</summary>
public enum RunOutcome
{
    /// <summary>The run had enough activity and violated no invariant.</summary>
    Passed,

    /// <summary>The run is inconclusive: it violated no invariant, but had too little activity to prove anything.</summary>
    Void,

    /// <summary>An invariant was violated, or a node threw an exception.</summary>
    Failed,
}

/// <summary>The outcome and statistics of one simulation run.</summary>
public sealed record SimulationRunResult(
    ulong Seed,
    RunOutcome Outcome,
    IReadOnlyList<Violation> Violations,
    ulong TraceHash,
    TimeSpan Simulated,
    TimeSpan ProcessingTime,
    long Events,
    int Views,
    long Sends,
    long Deliveries,
    int[] Steps,
    long[] NetworkFaults,
    TimeSpan Convergence,
    GroupStatistics Groups,
    FencingStatistics Power)
{
    /// <summary>Runs a scenario that has no plan of steps, and returns its result. An exception is a violation.</summary>
    /// <param name="began">The <see cref="Stopwatch"/> timestamp at which the run began.</param>
    internal static SimulationRunResult Capture(ulong seed, SimulatedCluster world, long began, Action scenario)
    {
        List<Violation> violations = [];
        try
        {
            scenario();
        }
        catch (Exception thrown)
        {
            violations.Add(Simulator.ToViolation(thrown));
        }

        return new SimulationRunResult(
            seed, violations.Count > 0 ? RunOutcome.Failed : RunOutcome.Passed, violations, world.TraceHash,
            TimeSpan.FromMicroseconds(world.Now / 1000), Stopwatch.GetElapsedTime(began), world.EventsProcessed,
            world.History.RegularViewCount, 0, 0, new int[Enum.GetValues<StepKind>().Length],
            new long[SimulationCampaign.NetworkFaultKindCount], TimeSpan.Zero, default, world.FencingStatistics);
    }
}

/// <summary>Runs the deterministic cluster simulation for one seed.</summary>
public static class Simulator
{
    /// <summary>The minimum number of message deliveries. A run with fewer is void (inconclusive).</summary>
    public const int DeliveriesMin = 200;

    /// <summary>The minimum number of regular views. A run with fewer is void (inconclusive).</summary>
    public const int ViewsMin = 1;

    private const int StackFramesShown = 6;
    private const long Second = 1_000_000_000;

    /// <summary>
    /// The time allowed, on top of two rotations, for the release of a held token. The request may reach the holder just before the token
    /// does, and is then repeated after 10 ms.
    /// </summary>
    private const long TokenReleaseAllowance = 15_000_000;

    private static readonly TimeSpan QuietPeriod = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan MergeAllowance = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan HoldDownMax = TimeSpan.FromSeconds(60);

    /// <summary>
    /// Simulates one seed. <paramref name="keep"/> lists the indexes of the plan's steps to execute; null executes all of them.
    /// </summary>
    public static SimulationRunResult Run(
        ulong seed, SimulationRunOptions? options = null, IReadOnlyList<int>? keep = null, Action<string>? trace = null)
    {
        if (options is { Copies: true }) return CopySimulator.Run(seed, trace, options.Grace);
        if (options is { Applies: true }) return ApplySimulator.Run(seed, trace);
        if (options is { RideThrough: true }) return RideThroughSimulator.Run(seed, trace);
        if (options is { Mounts: true }) return Mounts.MountSimulator.Run(seed, trace);
        if (options is { Checkpoints: true }) return Checkpoints.CheckpointSimulator.Run(seed, trace);
        if (options is { Edits: { } hasFaults }) return Edits.EditSimulator.Run(seed, hasFaults, trace);
        if (options is { Hiccups: true }) return HiccupSimulator.Run(seed, trace);
        if (options is { ChosenLeases: true }) options = options with { LockRestarts = true };
        if (options is { LockRestarts: true }) options = options with { LockContention = false, KeeperFaults = false, Fencing = false };
        var swarm = RandomizedRunSettings.Generate(seed, options ?? new SimulationRunOptions());
        var plan = SimulationPlan.Generate(swarm, seed);
        return Run(seed, swarm, keep is null ? plan : [.. keep.Select(index => plan[index])], trace);
    }

    public static SimulationRunResult Run(ulong seed, RandomizedRunSettings swarm, IReadOnlyList<PlanStep> steps, Action<string>? trace)
    {
        var began = Stopwatch.GetTimestamp();
        ICipherSuite ciphers = swarm.HasRealCipher ? new AesGcmSuite() : new KeyedHashCipherSuite();
        var world = new SimulatedCluster(swarm.ClusterOptions, seed, ciphers) { TraceSink = trace };
        world.Network.Options = swarm.Network;
        var random = new SeededRandom(seed).Fork(9);
        var witness = swarm.ClusterOptions.Quorum is { Witness: not WitnessAlgorithm.None } quorum
            ? new VirtualWitness(world, quorum.Witness, quorum.WitnessVotes)
            : null;
        var runner = new PlanStepRunner(world, swarm.ClusterOptions, steps, random.Fork(1)) { Witness = witness };
        var convergence = TimeSpan.Zero;
        var violations = new List<Violation>();
        var isVoid = false;
        try
        {
            world.History.RequiresSingleQuoratePartition = swarm.HasSingleQuoratePartition;
            world.History.ChecksExclusiveIntervals = swarm.HasDisjointExclusivePeriods;
            world.History.RequiresPrimaryViewOverlap = witness is null;
            world.ChecksStartsBeforeFencing = swarm.HasSingleQuoratePartition;
            if (swarm.HasSingleQuoratePartition && !swarm.FaultKinds.Contains(StepKind.CrashWithoutDisk))
                world.EnableOperatorCommandCheck();
            swarm.ScheduleUpgrades(world, seed);
            StartAllHosts(world, swarm, random);
            swarm.ScheduleQuorumChanges(world, seed);
            swarm.ScheduleOperatorCommands(world, seed);
            swarm.ScheduleConfirmDownCommands(world, seed);
            swarm.ScheduleResourceMoves(world, seed);
            swarm.ServiceFaults?.Schedule(world, seed);
            swarm.ReadinessFaults?.Schedule(world, seed);
            swarm.PlacementFaults?.Schedule(world, seed);
            if (swarm.Contention is { } contention) world.StartLockContention(contention);
            else foreach (var host in world.Hosts) host.StartLockClients(swarm.LockClientsPerNode, swarm.LockClientsMigrate);
            if (swarm.HasLockRestarts) LockRestartFaults.Schedule(world, seed);
            if (swarm.HasChosenLeases) ChosenLeaseFaults.Schedule(world, seed);
            swarm.ScheduleConfigurationChanges(world, seed);
            if (world.RunTo((long)RandomizedRunSettings.FaultPhaseDuration.TotalNanoseconds))
                convergence = EndFaultsAndConverge(world, swarm, runner, seed);
        }
        catch (OutsideGuaranteesException)
        {
            isVoid = true;
        }
        catch (Exception thrown)
        {
            violations.Add(ToViolation(thrown));
        }
        violations.AddRange(world.History.Violations);
        var outcome = violations.Count > 0 ? RunOutcome.Failed
            : isVoid || world.History.DeliveryCount < DeliveriesMin || world.History.RegularViewCount < ViewsMin ? RunOutcome.Void
            : RunOutcome.Passed;
        return new SimulationRunResult(
            seed, outcome, violations, world.TraceHash, TimeSpan.FromMicroseconds(world.Now / 1000), Stopwatch.GetElapsedTime(began),
            world.EventsProcessed,
            world.History.RegularViewCount, world.History.SendCount, world.History.DeliveryCount, runner.StepCounts,
            [
                world.Network.LostDatagramCount, world.Network.DuplicatedDatagramCount, world.Network.ReorderedDatagramCount,
                world.Network.CorruptedDatagramCount, world.Network.ReplayedDatagramCount,
            ], convergence,
            world.GroupStatistics, world.FencingStatistics);
    }

    /// <summary>
    /// Converts an exception into a violation that is reported with the run's seed. A node must never throw, whatever it receives from the
    /// network.
    /// </summary>
    internal static Violation ToViolation(Exception thrown) => thrown switch
    {
        InvariantBrokenException broken => new Violation(broken.Id, $"a node stopped: {broken.Message}", GetTopStackFrames(broken)),
        InvariantViolationException broken => new Violation(broken.Id, broken.Message, []),
        LivelockException => new Violation("livelock", thrown.Message, GetTopStackFrames(thrown)),
        _ => new Violation("exception", thrown.Message, [thrown.GetType().Name, .. GetTopStackFrames(thrown)]),
    };

    private static string[] GetTopStackFrames(Exception thrown) =>
        [.. (thrown.StackTrace ?? "").Split('\n').Take(StackFramesShown).Select(line => line.Split(" in ")[0].Trim())];

    private static void StartAllHosts(SimulatedCluster world, RandomizedRunSettings swarm, SeededRandom random)
    {
        var isSimultaneous = random.Chance(0.5);
        foreach (var host in world.Hosts)
        {
            host.ClockOffset = random.Between(0, 1_000_000 * Second);
            if (swarm.HasClockDrift) host.ClockDriftPpm = swarm.GetDriftPpm(random.Between(-200, 200));
            host.DiskLatency = (long)random.NextLogUniform(50_000, 200_000_000);
            if (isSimultaneous) host.Start(hasDisk: true);
            else world.ScheduleAt(random.Between(0, 2 * Second), () => host.Start(hasDisk: true));
        }
    }

    /// <summary>
    /// Ends all faults, and checks that the nodes form one view, deliver every message and then remain stable. Returns the time that
    /// convergence took.
    /// </summary>
    private static TimeSpan EndFaultsAndConverge(SimulatedCluster world, RandomizedRunSettings swarm, PlanStepRunner runner, ulong seed)
    {
        swarm.ServiceFaults?.End(world);
        runner.EndAllFaults();
        swarm.RestoreInitialConfiguration(world);
        world.WakeFrozenLockClients();
        new PowerRestoreCheck(world).WaitUntilAllPoweredOn();
        var began = world.Now;
        if (swarm.Contention is null) StopAllLockClients(world);
        var bound = (3 * (swarm.ClusterOptions.TokenTimeout + swarm.ClusterOptions.ConsensusTimeout)) + MergeAllowance
            + (runner.MayHaveNodeInHoldDown ? HoldDownMax : TimeSpan.Zero)
            + (swarm.ConfigurationChangeInterval is null ? TimeSpan.Zero : MergeAllowance);
        var deadline = began + (long)bound.TotalNanoseconds;

        // Silence that began during the faults can still cause a peer to be declared down. The calm period (I15) starts only after that
        // timeout.
        world.RunTo(began + (2 * (long)swarm.ClusterOptions.LinkDownTimeout.TotalNanoseconds));
        var check = 0;
        var settled = world.RunTo(deadline, () => ++check % 64 == 0 && IsSettled(world));
        if (world.History.Violations.Count > 0) return TimeSpan.Zero;

        var (convergedAt, calmSince) = (world.Now, world.Now);
        if (settled)
        {
            if (swarm.ClusterOptions.KeeperTiming is not null)
            {
                new AvailabilityCheck(world, swarm, seed).VerifyFailoverAfterPowerLoss();
                world.RunTo(world.Now + (long)MergeAllowance.TotalNanoseconds, () => ++check % 64 == 0 && IsSettled(world));
                calmSince = world.Now;
            }

            if (swarm.HasChosenLeases) calmSince = ChosenLeaseFaults.AwaitExpiry(world);
            world.RunTo(calmSince + Second);
            if (swarm.Contention is not null) calmSince = DrainLockContention(world, swarm);
            foreach (var host in world.Hosts)
                runner.Submit(host, 100, 3, host.NodeIndex % 2 == 0 ? DeliveryLevel.Safe : DeliveryLevel.Agreed);
            runner.SendToGroupsWhenQuiet();
            swarm.RevertOperatorCommands(world);
            world.RunTo(calmSince + (QuietPeriod.Ticks * 100 / 2));
            CheckIdleRingLatency(world, runner, world.Hosts[(int)(seed % (ulong)world.Hosts.Count)]);
            world.RunTo(calmSince + (long)QuietPeriod.TotalNanoseconds);
        }
        else StopAllLockClients(world);
        if (world.History.Violations.Count > 0) return TimeSpan.Zero;
        foreach (var host in world.Hosts)
        {
            host.CheckGroupCounters();
            host.CheckQuorumAtRest();
            host.CheckResourcesAtRest();
            host.CheckLocksAtRest();
            host.CheckDecisionReplay();
            world.History.RecordEndOfObservation(host.IncarnationIndex, world.Now);
        }
        ResourceStatusChecker.Check(world);
        world.History.RunFinalChecks(new HistoryEnding
        {
            IsQuiesced = true,
            StableSince = settled ? calmSince : null,
            ConnectedPartitions = [[.. world.Hosts.Select(host => host.IncarnationIndex)]],
        });
        return TimeSpan.FromMicroseconds((convergedAt - began) / 1000);
    }

    private static void StopAllLockClients(SimulatedCluster world)
    {
        foreach (var host in world.Hosts) host.StopLockClients();
    }

    /// <summary>
    /// Lets clients contend for locks without faults, and then has them release everything. Returns the time from which all nodes should be
    /// idle.
    /// </summary>
    private static long DrainLockContention(SimulatedCluster world, RandomizedRunSettings swarm)
    {
        world.BeginFaultFreePhase();
        world.RunTo(world.Now + (2 * Second));
        StopAllLockClients(world);
        var check = 0;
        // Each waiter in turn acquires its lock and releases it.
        world.RunTo(world.Now + (long)MergeAllowance.TotalNanoseconds, () =>
            ++check % 64 == 0 && world.Hosts.All(static host => host.Node?.Locks.Entries.Any() is not true));
        // A node that lost a member of its view waits this long.
        var idleAt = world.Now + (2 * (long)swarm.ClusterOptions.LinkDownTimeout.TotalNanoseconds);
        world.RunTo(idleAt);
        return idleAt;
    }

    /// <summary>
    /// Checks D5: the node that holds the token of an idle ring releases it on request. A message must reach all nodes within two
    /// rotations, without waiting for the hold time.
    /// </summary>
    private static void CheckIdleRingLatency(SimulatedCluster world, PlanStepRunner runner, SimulatedHost sender)
    {
        if (world.History.Violations.Count > 0) return;
        var network = world.Network.Options;
        var (began, position) = (world.Now, sender.Node?.Replication.Position);
        var limit = began + (2 * (world.Hosts.Count + 1) * (network.Latency + network.Jitter)) + TokenReleaseAllowance;
        var missing = world.Hosts.Select(host => host.Id).ToHashSet();
        world.MessageDelivered = (host, delivery, _) => missing.Remove(host.Id); // the ring is idle, so no other message is delivered
        runner.Submit(sender, 100, 1, DeliveryLevel.Agreed);
        world.RunTo(limit, () => missing.Count == 0);
        world.MessageDelivered = null;
        if (missing.Count == 0 || world.History.Violations.Count > 0) return;
        if (sender.Node!.Replication.Position != position)   // not null: the sender is running
        {
            CheckIdleRingLatency(world, runner, sender);   // retry: the ring was not idle, because a node sent a resource operation
            return;
        }

        throw new InvariantViolationException(
            "D5",
            $"a message from node {sender.Id} on an idle ring did not reach node {missing.Min(node => node.Value)} within "
            + $"{(limit - began) / 1e6:F0} ms, because the token was held");
    }

    private static bool IsSettled(SimulatedCluster world)
    {
        var view = world.Hosts[0].LastRegularView;
        if (view is null || view.Members.Count != world.Hosts.Count) return false;
        foreach (var host in world.Hosts)
        {
            if (host.Node is not { RingState: TotemState.Operational, QueuedBytes: 0 } || host.LastRegularView is not { } own
                || own.Id != view.Id)
                return false;
        }
        return true;
    }
}
