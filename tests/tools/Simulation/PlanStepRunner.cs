using Membership.Checkpoints;
using Membership.Links;
using Membership.Node;
using Membership.Quorum;
using Membership.Replication;
using Membership.Totem;
using Membership.Virtual;
using Membership.Virtual.Witness;

namespace Membership.Simulation;

/// <summary>Applies the steps of a plan to the simulated cluster, and reverts each fault when its duration ends.</summary>
internal sealed class PlanStepRunner
{
    private const int GarbageBytesMax = 1500;
    private const int DisturbancesForHoldDown = 3;
    private const long PollInterval = 3_000_000;

    /// <summary>
    /// How long a keeper waits to be adopted by a restarted daemon, in nanoseconds. The real daemon uses this value when it cannot tell
    /// whether it will be restarted.
    /// </summary>
    private const long KeeperAdoptionTimeout = 10_000_000_000;

    private readonly SimulatedCluster _world;
    private readonly SimulatedClusterOptions _options;
    private readonly IReadOnlyList<PlanStep> _steps;
    private readonly SeededRandom _random;
    private readonly bool[] _isStepActive;
    private readonly byte[] _payload = new byte[SimulationPlan.HugeMessageBytes];
    private readonly HashSet<RingId> _seenRings = [];
    private readonly List<int> _stepsAwaitingInstall = [];
    private readonly HashSet<int> _partitionedSteps = [];
    private int _disturbanceCount;
    private bool _faultsEnded;

    public PlanStepRunner(SimulatedCluster world, SimulatedClusterOptions options, IReadOnlyList<PlanStep> steps, SeededRandom random)
    {
        (_world, _options, _steps, _random) = (world, options, steps, random);
        _isStepActive = new bool[steps.Count];
        world.FaultStepBeganOrEnded = (step, begins) =>
        {
            if (_faultsEnded) return;
            if (begins) BeginStep(step);
            else EndStep(step);
        };
        world.ViewInstalled = (_, view) => OnViewInstalled(view);
        for (var i = 0; i < steps.Count; i++) world.Schedule(steps[i].At, ScheduledEventKind.Step, i, 0, 0, null);
        for (var i = 0; i < _payload.Length; i += 8) BitConverter.TryWriteBytes(_payload.AsSpan(i), random.NextUInt64());
    }

    /// <summary>The simulated witness, or null if the run uses none.</summary>
    public VirtualWitness? Witness { get; init; }

    /// <summary>The number of executed steps of each kind.</summary>
    public int[] StepCounts { get; } = new int[Enum.GetValues<StepKind>().Length];

    /// <summary>
    /// Whether a node may be in hold-down, which excludes it for a while after its membership ends early three times within 60 s in one
    /// incarnation.
    /// </summary>
    public bool MayHaveNodeInHoldDown { get; private set; }

    /// <summary>Ends all faults: heals the network and starts or resumes every node.</summary>
    public void EndAllFaults()
    {
        _faultsEnded = true;
        _world.Network.HealAll();
        _world.EndFencingFaults();
        Witness?.RestoreAllConnectivity();
        Witness?.ResumeStalledClients();
        _world.Network.Options = _world.Network.Options with
        {
            LossProbability = 0,
            DuplicationProbability = 0,
            ReorderProbability = 0,
            CorruptionProbability = 0,
            ReplayProbability = 0,
        };
        foreach (var host in _world.Hosts)
        {
            host.DiskFails = false;
            host.ResumeDaemon();
            host.WakeKeeper();
            host.Start(hasDisk: true);
        }
    }

    /// <summary>Submits messages with a randomly marked payload, so that submissions can be told apart.</summary>
    public SubmitResult Submit(SimulatedHost host, int size, int count, DeliveryLevel level) =>
        host.Submit(CreatePayload(size), level, count);

    /// <summary>
    /// Has one session on each node join a group and send to it. In a quiet cluster, all of these messages must be delivered.
    /// </summary>
    public void SendToGroupsWhenQuiet()
    {
        foreach (var host in _world.Hosts)
        {
            host.JoinGroup(0, "at rest");
            host.SendToGroups(0, CreatePayload(50), DeliveryLevel.Safe);
        }
    }

    private ReadOnlySpan<byte> CreatePayload(int size)
    {
        var payload = _payload.AsSpan(0, size);
        var mark = _random.NextUInt64();
        for (var i = 0; i < Math.Min(8, size); i++) payload[i] = (byte)(mark >> (8 * i));
        return payload;
    }

    private static string GroupName(long number) => Groups[number];

    private static readonly string[] Groups = ["a", "b", "größe", "\U0001F980"];

    private void BeginStep(int index)
    {
        var step = _steps[index];
        StepCounts[(int)step.Kind]++;
        if (CanEndMembership(step.Kind)
            && (_disturbanceCount += step.Kind == StepKind.Flap ? (int)step.Value : 1) >= DisturbancesForHoldDown)
            MayHaveNodeInHoldDown = true;
        if (!step.IsSubmit && !step.IsSessionAction && _world.TraceSink is not null) _world.TraceSink($"---- {step}");
        if (step.Duration > 0)
        {
            _isStepActive[index] = true;
            _world.Schedule(_world.Now + step.Duration, ScheduledEventKind.StepEnd, index, 0, 0, null);
        }
        var host = _world.Hosts[Math.Min(step.A, _world.Hosts.Count - 1)];
        switch (step.Kind)
        {
            case StepKind.SubmitAgreed: Submit(host, (int)step.Value, step.B, DeliveryLevel.Agreed); break;
            case StepKind.SubmitSafe: Submit(host, (int)step.Value, step.B, DeliveryLevel.Safe); break;
            case StepKind.GroupJoin: host.JoinGroup(step.B, GroupName(step.Value)); break;
            case StepKind.GroupLeave: host.LeaveGroup(step.B, GroupName(step.Value)); break;
            case StepKind.SessionEnd: host.EndSession(step.B); break;
            case StepKind.GroupSendAgreed: host.SendToGroups(step.B, CreatePayload((int)step.Value), DeliveryLevel.Agreed); break;
            case StepKind.GroupSendSafe: host.SendToGroups(step.B, CreatePayload((int)step.Value), DeliveryLevel.Safe); break;
            case StepKind.Pause: host.PauseDaemon(step.Duration); break;
            case StepKind.Slow: host.BatchDelay = step.Value; break;
            case StepKind.DiskFailure: host.DiskFails = true; break;
            case StepKind.Crash or StepKind.CrashWithoutDisk: host.Crash(); break;
            case StepKind.DaemonRestart: host.Crash(); break;
            case StepKind.OrderlyRestart: host.LeaveForRestart(KeeperAdoptionTimeout); break;
            case StepKind.KeeperFreeze: host.FreezeKeeper(step.Duration); break;
            case StepKind.KeeperDeath: host.KillKeeper(step.Duration, withProcesses: step.Value == 1); break;
            case StepKind.PowerLoss: host.LosePower(); break;
            case StepKind.DeviceDeath: host.DisableFenceDevices(step.Duration); break;
            case StepKind.CutAndFrozen:
                host.FreezeKeeper(step.Duration);
                ChangeConnectivity(IsolateNode(step), 1);
                break;
            case StepKind.WitnessHang: Witness?.StallClient(step.A, step.Duration); break;
            case StepKind.WitnessCut: Witness?.SetReachable(step.A, false); break;
            case StepKind.WitnessRestart: Witness?.Restart(hasDisk: step.Value == 0); break;
            case StepKind.CrashAll: foreach (var each in _world.Hosts) each.Crash(); break;
            case StepKind.Leave: host.LeaveCluster(); break;
            case StepKind.LossBurst: _world.Network.ExtraLossProbability += step.Value / 1000.0; break;
            case StepKind.PathShrinks: _world.Network.ReducedPathMtuBytes = (int)step.Value; break;
            case StepKind.Garbage: InjectGarbage(step); break;
            case StepKind.WrongKey: new Intruder(_world, step.A).SendFor(step.Duration); break;
            case StepKind.ReplayBurst: _world.Network.ReplayRecorded(_world, (int)step.Value); break;
            case StepKind.Flap: Flap(step); break;
            case StepKind.LastFramesLost: BeginLastFrameLoss(index, step); break;
            case StepKind.CutAtInstall: _stepsAwaitingInstall.Add(index); MayHaveNodeInHoldDown = true; break;
            case StepKind.LossWhileBehind: WaitForLockSnapshot(index, step); MayHaveNodeInHoldDown = true; break;
            default: ChangeConnectivity(step, 1); break;
        }
    }

    private void EndStep(int index)
    {
        if (!_isStepActive[index]) return;
        _isStepActive[index] = false;
        var step = _steps[index];
        var host = _world.Hosts[Math.Min(step.A, _world.Hosts.Count - 1)];
        switch (step.Kind)
        {
            case StepKind.CutAtInstall: _stepsAwaitingInstall.Remove(index); break;
            case StepKind.LastFramesLost: EndLastFrameLoss(index, step); break;
            case StepKind.Pause or StepKind.Garbage or StepKind.WrongKey or StepKind.Flap or StepKind.LossWhileBehind
                or StepKind.KeeperFreeze or StepKind.KeeperDeath or StepKind.DeviceDeath or StepKind.WitnessHang:
                break;
            case StepKind.CutAndFrozen: ChangeConnectivity(IsolateNode(step), -1); break;
            case StepKind.WitnessCut: Witness?.SetReachable(step.A, true); break;
            case StepKind.Slow: host.BatchDelay = 0; break;
            case StepKind.DiskFailure: host.DiskFails = false; break;
            case StepKind.Crash or StepKind.DaemonRestart or StepKind.PowerLoss: host.Start(hasDisk: true); break;
            case StepKind.Leave or StepKind.OrderlyRestart: RestartAfterLeave(host); break;
            case StepKind.CrashWithoutDisk: StartOnNewDisk(host); break;
            case StepKind.CrashAll: foreach (var each in _world.Hosts) each.Start(hasDisk: true); break;
            case StepKind.LossBurst:
                _world.Network.ExtraLossProbability = Math.Max(0, _world.Network.ExtraLossProbability - (step.Value / 1000.0));
                break;
            case StepKind.PathShrinks: _world.Network.ReducedPathMtuBytes = 0; break;
            default: ChangeConnectivity(step, -1); break;
        }
    }

    /// <summary>
    /// Restarts a host with a replaced disk. In runs with keepers, the operator installs the current configuration file, which is the one
    /// that belongs to the newest voting configuration.
    /// </summary>
    /// <remarks>
    /// A host keeps its old disk if that file does not list it, or if it is the only member that knows the newest voting configuration.
    /// Without that host, the voter set would be unknown and an operator would have to specify it.
    /// </remarks>
    private void StartOnNewDisk(SimulatedHost host)
    {
        if (_options.KeeperTiming is null)
        {
            host.Start(hasDisk: false);
            return;
        }

        var newest = _world.Hosts.Select(static each => each.QuorumRecordOnDisk?.Voting).MaxBy(static voting => voting?.Number ?? 0);
        var currentConfiguration = newest?.VoterSet?.Options;
        // Not null: its options were found above.
        var losesDisk = currentConfiguration is not null && IsVoter(host)
            && _world.Hosts.Any(other => other != host && IsVoter(other) && other.QuorumRecordOnDisk?.Voting.Number == newest!.Number);
        if (losesDisk) host.ReplaceConfigurationFile(currentConfiguration!);   // not null: checked by isLost
        host.Start(hasDisk: !losesDisk);

        bool IsVoter(SimulatedHost candidate) => currentConfiguration.Voters.Any(voter => voter.Node == candidate.Id);
    }

    /// <summary>Kills a daemon that has not finished leaving, as a service manager does after its timeout, and starts it again.</summary>
    private static void RestartAfterLeave(SimulatedHost host)
    {
        host.Crash();
        host.Start(hasDisk: true);
    }

    private void Flap(PlanStep step)
    {
        var half = step.Duration / (2 * step.Value);
        for (var i = 0; i < step.Value; i++)
        {
            var change = new PlanStep(0, StepKind.Partition, 1 << step.A, 0, 0, 0);
            _world.ScheduleAt(_world.Now + (2 * i * half), () => { if (!_faultsEnded) ChangeConnectivity(change, 1); });
            _world.ScheduleAt(_world.Now + (((2 * i) + 1) * half), () => { if (!_faultsEnded) ChangeConnectivity(change, -1); });
        }
    }

    private void BeginLastFrameLoss(int index, PlanStep step)
    {
        MayHaveNodeInHoldDown = true;
        _world.Network.ChangeFrameLossFaultCount(step.A, 1);
        _world.ScheduleAt(_world.Now + step.Value, () =>
        {
            if (_faultsEnded || !_isStepActive[index]) return;
            _world.Network.ChangeFrameLossFaultCount(step.A, -1);
            ChangeConnectivity(new PlanStep(0, StepKind.Partition, 1 << step.A, 0, 0, 0), 1);
            _partitionedSteps.Add(index);
        });
    }

    private void EndLastFrameLoss(int index, PlanStep step)
    {
        if (_partitionedSteps.Remove(index)) ChangeConnectivity(new PlanStep(0, StepKind.Partition, 1 << step.A, 0, 0, 0), -1);
        else _world.Network.ChangeFrameLossFaultCount(step.A, -1);
    }

    /// <summary>
    /// Starts the pending partitions when the first member of a ring installs its view, just before the other members do.
    /// </summary>
    private void OnViewInstalled(View view)
    {
        if (_faultsEnded || view.IsTransitional || !_seenRings.Add(view.Id.Ring)) return;
        foreach (var index in _stepsAwaitingInstall)
        {
            var change = new PlanStep(0, StepKind.Partition, _steps[index].A, 0, 0, 0);
            ChangeConnectivity(change, 1);
            _world.ScheduleAt(_world.Now + _steps[index].Value, () => { if (!_faultsEnded) ChangeConnectivity(change, -1); });
        }
    }

    /// <summary>
    /// Polls until a lock table snapshot is in transfer, and then injects the fault. A transfer lasts several rotations, so polling does
    /// not miss it.
    /// </summary>
    private void WaitForLockSnapshot(int index, PlanStep step)
    {
        if (_faultsEnded || !_isStepActive[index]) return;
        if (!_world.Hosts.Any(static host => host.Node is { IsReceivingLockSnapshot: true }))
        {
            _world.ScheduleAt(_world.Now + PollInterval, () => WaitForLockSnapshot(index, step));
            return;
        }

        _isStepActive[index] = false;
        var (host, change) = (_world.Hosts[step.A], new PlanStep(0, StepKind.Partition, step.B, 0, 0, 0));
        host.Crash();
        _world.ScheduleAt(_world.Now + PollInterval, () => { if (!_faultsEnded) host.Start(hasDisk: true); });
        ChangeConnectivity(change, 1);
        _world.ScheduleAt(_world.Now + step.Value, () => { if (!_faultsEnded) ChangeConnectivity(change, -1); });
    }

    private void InjectGarbage(PlanStep step)
    {
        Span<byte> bytes = stackalloc byte[GarbageBytesMax];
        for (var i = 0; i < step.Value; i++)
        {
            var length = _random.Next(GarbageBytesMax + 1);
            for (var offset = 0; offset < length; offset++) bytes[offset] = (byte)_random.Next(256);
            if (length > 0 && _random.Chance(0.5)) bytes[0] = 1;
            _world.Network.Inject(
                _world, _random.Chance(0.5) ? step.B : -1, (byte)_random.Next(_options.LinkCount), step.A, bytes[..length]);
        }
    }

    private static PlanStep IsolateNode(PlanStep step) => new(0, StepKind.Partition, 1 << step.A, 0, 0, 0);

    private void ChangeConnectivity(PlanStep step, int change)
    {
        for (var from = 0; from < _options.NodeCount; from++)
        {
            for (var to = 0; to < _options.NodeCount; to++)
            {
                for (var link = 0; link < _options.LinkCount; link++)
                {
                    if (from != to && BlocksPath(step, from, to, link)) _world.Network.ChangeLinkBlockCount(from, to, link, change);
                }
            }
        }
    }

    private static bool BlocksPath(PlanStep step, int from, int to, int link) => step.Kind switch
    {
        StepKind.CutOneWay => from == step.A && to == step.B,
        StepKind.CutPair => (from == step.A && to == step.B) || (from == step.B && to == step.A),
        StepKind.Partition => (step.A >> from & 1) != (step.A >> to & 1),
        StepKind.ThreeWaySplit => GetPartitionIndex(step, from) != GetPartitionIndex(step, to),
        StepKind.LinkDown => link == step.B && (from == step.A || to == step.A),
        _ => false,
    };

    /// <summary>Returns whether this fault can end a node's membership without restarting its daemon.</summary>
    private static bool CanEndMembership(StepKind kind) =>
        kind is StepKind.CutOneWay or StepKind.CutPair or StepKind.Partition or StepKind.ThreeWaySplit or
            StepKind.LinkDown or StepKind.CutAndFrozen or StepKind.Flap or StepKind.Pause or StepKind.Slow or StepKind.LossBurst
            or StepKind.PathShrinks;

    private static int GetPartitionIndex(PlanStep step, int node) => (step.A >> node & 1) != 0 ? 0 : (step.B >> node & 1) != 0 ? 1 : 2;

    /// <summary>A process that has the cluster's configuration but not its key.</summary>
    private sealed class Intruder(SimulatedCluster world, int position) : INodeEffects, INodeObserver
    {
        private readonly MembershipNode _node = world.CreateNodeWithWrongKey(world.Nodes[position]);
        private long _end;

        public void SendFor(long duration)
        {
            _end = world.Now + duration;
            _node.Start(new Instant(world.Now), this);
            ScheduleNextTick();
        }

        private void ScheduleNextTick()
        {
            var next = Math.Max(_node.NextDeadline.Nanoseconds, world.Now + 1);
            if (next >= _end) return;
            world.ScheduleAt(next, () =>
            {
                _node.OnTick(new Instant(world.Now), this);
                ScheduleNextTick();
            });
        }

        INodeObserver INodeEffects.Observer => this;

        public void Transmit(LinkId link, NodeSet targets, ReadOnlySpan<byte> datagrams, int segmentBytes)
        {
            for (var start = 0; start < datagrams.Length; start += segmentBytes)
            {
                var one = datagrams.Slice(start, Math.Min(segmentBytes, datagrams.Length - start));
                foreach (var target in targets) world.Network.Inject(world, position, link.Index, target, one);
            }
        }

        public void PersistCheckpoints(StoredCheckpoints stored)
        {
        }

        public void PersistTables(PersistedTableState record)
        {
        }

        public void PersistQuorum(QuorumRecord record)
        {
        }

        public void ReserveRingSequence(ulong upTo) =>
            world.ScheduleAt(world.Now + 1, () => _node.OnReserved(new Instant(world.Now), upTo, this));

        public void NeighboursChanged(NodeSet neighbours)
        {
        }

        public void DiscardReceivedDatagrams()
        {
        }

        public void LeaveCompleted()
        {
        }
    }
}
