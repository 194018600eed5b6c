using System.Diagnostics;
using Membership.Distribution;
using Membership.Failover;
using Membership.Invariants;
using Membership.Quorum;
using Membership.Virtual;
using Membership.Virtual.Witness;

namespace Membership.Simulation;

/// <summary>Simulates operators who apply configurations while faults strike, in a quorum mode that the seed selects.</summary>
internal sealed class ApplySimulator
{
    private const int EpisodeCount = 10;
    private const long Second = 1_000_000_000;

    /// <summary>Covers the hold-down of a flapping node, a hung disk and the witness's wait.</summary>
    private const int ConvergenceSecondsMax = 100;

    private const int OperatorDelaySeconds = 20;

    private static readonly QuorumOptions[] Quorums =
    [
        .. CopySimulator.Quorums,
        CopySimulator.Majority(4),
        CopySimulator.Majority(4) with { Witness = WitnessAlgorithm.FiftyFiftySplit, WitnessVotes = 1 },
    ];

    private static readonly StepKind[] Faults =
    [
        StepKind.Partition, StepKind.Partition, StepKind.Partition, StepKind.Crash, StepKind.Crash, StepKind.PowerLoss, StepKind.CrashAll,
        StepKind.Leave, StepKind.Pause, StepKind.DiskFailure, StepKind.CutOneWay, StepKind.WitnessCut, StepKind.WitnessRestart,
    ];

    private static readonly ResourceSpec[] Resources = [new("address", "ip", "{}"), new("a", "process", "{}"), new("b", "process", "{}")];

    private readonly SeededRandom _random;
    private readonly QuorumOptions _quorum;
    private readonly SimulatedCluster _world;
    private readonly ManagedCluster _cluster;
    private readonly PlanStepRunner _runner;
    private readonly bool _changesVoters;
    private readonly long _faultsEndAt = 3 * Second;

    private ApplySimulator(ulong seed, Action<string>? trace)
    {
        _random = new SeededRandom(seed);
        var quorum = Quorums[_random.Next(Quorums.Length)] with { LastManStandingWindow = TimeSpan.FromSeconds(1) };
        var options = new SimulatedClusterOptions
        {
            NodeCount = quorum.Voters.Count,
            Quorum = quorum,
            Resources = Resources[..2],
            WindowFrames = 512,
            WindowBytes = 40_000,
            BytesPerTokenVisit = 20_000,
        };
        _world = new SimulatedCluster(options, seed, new KeyedHashCipherSuite()) { TraceSink = trace };
        (_cluster, _quorum) = (new ManagedCluster(_world), _world.GetInitialConfiguration(quorum.Self));
        trace?.Invoke($"{options.NodeCount} nodes, {quorum.Mode}, witness {quorum.Witness}, tie-breaker {quorum.TieBreaker}");

        // Until the life cycle begins, the simulated witness knows only the initial votes.
        var witness = quorum.Witness == WitnessAlgorithm.None ? null : new VirtualWitness(_world, quorum.Witness, quorum.WitnessVotes);
        _changesVoters = witness is null && quorum.Mode != QuorumMode.TwoNode && _random.Chance(0.6);
        _world.History.RequiresSingleQuoratePartition = witness is null && !_changesVoters
            && quorum is { Mode: QuorumMode.Majority, AllowDownscale: false, TieBreaker: TieBreakerKind.None };
        _world.History.ChecksExclusiveIntervals = true;
        _cluster.Checker.MayAdoptOlderVoters = quorum.Mode == QuorumMode.TwoNode;

        // An unmanaged node that had quorum alone would activate its own file, which is intended.
        if (_world.History.RequiresSingleQuoratePartition && _random.Chance(0.2)) _cluster.Installers[^1].IsManaged = false;
        List<PlanStep> faults = [];
        for (var i = 0; i < EpisodeCount; i++, _faultsEndAt += PickDuration(0.5, witness is null ? 6 : 12))
            PlanEpisode(_faultsEndAt, faults);
        if (_random.Chance(0.3)) _world.ScheduleAt(_random.Between(3 * Second, _faultsEndAt), () => LoseStateDirectory(PickHost()));
        _runner = new PlanStepRunner(_world, options, faults, _random.Fork(1)) { Witness = witness };
    }

    /// <summary>Runs one seed. The result counts the applies as messages and the committed versions as deliveries.</summary>
    public static SimulationRunResult Run(ulong seed, Action<string>? trace)
    {
        var (began, run) = (Stopwatch.GetTimestamp(), new ApplySimulator(seed, trace));
        var (world, checker, outcome) = (run._world, run._cluster.Checker, RunOutcome.Passed);
        List<Violation> violations = [];
        try
        {
            run.Execute();
        }
        catch (OutsideGuaranteesException)
        {
            outcome = RunOutcome.Void;
        }
        catch (Exception thrown)
        {
            outcome = RunOutcome.Failed;
            violations.Add(Simulator.ToViolation(thrown));
        }

        return new SimulationRunResult(
            seed, outcome, violations, world.TraceHash, TimeSpan.FromMicroseconds(world.Now / 1000), Stopwatch.GetElapsedTime(began),
            world.EventsProcessed, world.History.RegularViewCount, checker.Results.Count, (long)(checker.Newest?.Version ?? 0),
            run._runner.StepCounts, new long[SimulationCampaign.NetworkFaultKindCount], TimeSpan.Zero, default, world.FencingStatistics);
    }

    private void Execute()
    {
        foreach (var host in _world.Hosts)
        {
            host.DiskLatency = PickDuration(0.001, 0.15);
            host.Start(hasDisk: true);
        }

        Advance(_faultsEndAt);
        var delayedUntil = _world.Hosts.Max(host => Math.Max(host.BusyUntil, _cluster.Installers[host.NodeIndex].HangsUntil));
        _runner.EndAllFaults();
        foreach (var installer in _cluster.Installers) (installer.IsManaged, installer.RefusesUntil, installer.HangsUntil) = (true, 0, 0);
        Advance(Math.Max(0, delayedUntil - _world.Now));   // inputs that a pause or a hung disk has delayed keep their times
        Converge();

        _cluster.Apply(_world.Hosts[0], _quorum, Resources);
        Converge();
        if (_cluster.Checker.Results[^1] is { Outcome: not ApplyOutcome.Committed } last)
            throw new InvariantViolationException("I73", $"an apply without faults ended as {last.Outcome}: {last.Reason}");
        _world.History.RequiresSingleQuoratePartition = false;   // that check counts the initial votes
        new LifeCycleSteps(_world, _cluster, _runner.Witness, _quorum, _random.Fork(2), Advance, Converge).Run();
    }

    /// <summary>Plans one apply or two concurrent ones, and faults that strike during staging, the commit or the installation.</summary>
    private void PlanEpisode(long at, List<PlanStep> faults)
    {
        _world.ScheduleAt(at, ApplyRandomEdit);
        if (_random.Chance(0.3)) _world.ScheduleAt(at + PickDuration(0.0001, 0.2), ApplyRandomEdit);
        if (_random.Chance(0.4))
        {
            var (host, kind) = (PickHost(), _random.Chance(0.5) ? ApplyKind.DryRun : ApplyKind.Objectionable);
            _world.ScheduleAt(at + _random.Between(0, Second), () => _cluster.Apply(host, null, Resources[..1], kind: kind));
        }

        if (_random.Chance(0.15)) _world.ScheduleAt(at + PickDuration(0.01, 0.5), HangInstaller);
        if (_random.Chance(0.05)) _world.ScheduleAt(at, () => _cluster.Installers[PickHost().NodeIndex].RefusesUntil = at + Second);
        for (var left = _random.Next(3); left > 0; left--)
        {
            var kind = Faults[_random.Next(Faults.Length)];
            var target = kind == StepKind.Partition ? 1 + _random.Next((1 << _world.Hosts.Count) - 2) : PickHost().NodeIndex;
            faults.Add(new PlanStep(at + PickDuration(0.02, 1.5), kind, target, PickHost().NodeIndex, 0, PickDuration(0.3, 20)));
        }

        void HangInstaller()
        {
            var installer = _cluster.Installers[PickHost().NodeIndex];
            installer.HangsUntil = Math.Max(installer.HangsUntil, _world.Now + PickDuration(1, 15));
        }
    }

    private void ApplyRandomEdit() =>
        _cluster.Apply(
            PickHost(), _random.Chance(0.5) ? PickOptions() : null, _random.Chance(0.6) ? Resources[..(1 + _random.Next(3))] : null,
            _random.Chance(0.8) ? 100 : (16 * 1024 * (1 + _random.Next(3))) + _random.Next(2));

    private QuorumOptions PickOptions()
    {
        var options = _random.Chance(0.8)
            ? _quorum
            : _quorum with { LeaseDuration = TimeSpan.FromMilliseconds(1100), LinkDownTimeout = TimeSpan.FromMilliseconds(300) };
        if (!_changesVoters) return options;
        var others = options.Voters.Skip(1).SkipLast(_random.Chance(0.3) ? 1 : 0)
            .Select(voter => _random.Chance(0.7) ? voter : voter with { Votes = (ulong)_random.Next(4) });
        return options with { Voters = [options.Voters[0], .. others] };
    }

    /// <summary>Does nothing if the file omits a node or the host has the only record of a change; no guarantee covers these.</summary>
    private void LoseStateDirectory(SimulatedHost host)
    {
        if (host.QuorumRecordOnDisk is not { } record || host.ConfigurationFile.Voters.Count < _world.Hosts.Count) return;
        var newest = record.Pending.Append(record.Voting).Max(static voting => voting.Number);
        if (!_world.Hosts.Any(other => other != host && other.QuorumRecordOnDisk?.Voting.Number >= newest)) return;
        _world.WriteTraceLine(host, "loses its state directory");
        _runner.StepCounts[(int)StepKind.CrashWithoutDisk]++;
        host.Crash();
        host.Start(hasDisk: false);
    }

    /// <summary>Runs until no work has been left and no view has formed for longer than failure detection takes.</summary>
    private void Converge()
    {
        for (var (seconds, calmSeconds) = (0, 0); calmSeconds < 3 && seconds < ConvergenceSecondsMax;)
        {
            var views = _world.History.RegularViewCount;
            foreach (var host in _world.Hosts) host.Start(hasDisk: true);   // a node may have been leaving when the faults ended
            Advance(Second);
            if (++seconds % OperatorDelaySeconds == 0) RepairUnknownMembers();
            var isCalm = views == _world.History.RegularViewCount && _cluster.FindUnfinishedWork() is null;
            calmSeconds = isCalm ? calmSeconds + 1 : 0;
        }

        _cluster.CheckAtRest();
    }

    /// <summary>
    /// A node cannot join a ring with a member that it does not know. The operator copies the file to a node that missed an addition, and
    /// stops a node that was removed.
    /// </summary>
    private void RepairUnknownMembers()
    {
        var optional = _world.Hosts[^1];   // the only node that applies remove and add
        if (_cluster.Checker.Newest is not { } newest || optional.LastRegularView is not { Members.Count: > 1 }) return;
        var file = _cluster.GetFile(newest.Digest);
        foreach (var host in _world.Hosts.Where(host => host.Node?.RequiredNodes.Contains(optional.Id) == false))
        {
            if (file.Options.Voters.Count == _world.Hosts.Count) _cluster.Installers[host.NodeIndex].CopyByHand(file);
            else optional.Crash();
            Advance(5 * Second);
        }
    }

    private void Advance(long duration)
    {
        _world.RunTo(_world.Now + duration);
        if (_world.History.Violations is [var first, ..]) throw new InvariantViolationException(first.Id, first.Description);
    }

    private SimulatedHost PickHost() => _world.Hosts[_random.Next(_world.Hosts.Count)];

    private long PickDuration(double secondsMin, double secondsMax) => (long)(_random.NextLogUniform(secondsMin, secondsMax) * Second);
}
