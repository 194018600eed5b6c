using System.Globalization;
using Membership.Failover;
using Membership.Invariants;
using Membership.Quorum;
using Membership.Simulation.Runs;
using Membership.Totem;
using Membership.Virtual;
using Membership.Virtual.Witness;

namespace Membership.Simulation.Soak;

/// <summary>
/// One soak run: hours or days of virtual time with persistent faults, followed by a repair after which the cluster must recover fully.
/// </summary>
/// <remarks>
/// The run has twelve or more periods. Each period starts with some message and lock traffic. It ends with a check of the history so far,
/// which is then discarded.
/// </remarks>
internal sealed class SoakRun
{
    /// <summary>The minimum duration of a soak run. A shorter run would have no quiet time between its bursts of traffic.</summary>
    public static readonly TimeSpan DurationMin = TimeSpan.FromMinutes(30);

    private const long Second = 1_000_000_000;
    private const long CheckInterval = 5 * Second;
    private const long PeriodMax = 1800 * Second;
    private const long LockBurstDuration = 2 * Second;
    private const int PeriodsMin = 12;
    private const int ProgressLineCount = 6;
    private const int TrafficNodesMax = 3;

    /// <summary>
    /// The maximum size of the history. The run fails if the history reaches this size before it can be checked and truncated.
    /// </summary>
    private const int HistorySizeMax = 1_000_000;

    private readonly SoakSettings _settings;
    private readonly Action<string> _progress;
    private readonly SimulatedCluster _world;
    private readonly SeededRandom _random;
    private readonly SoakFaultInjector _faults;
    private readonly RetryBackoffMonitor _retryMonitor;
    private readonly AvailabilityMonitor _availability;
    private readonly CollectionLeakDetector _leakDetector = new();
    private readonly int[] _generationsThatJoinedGroup;   // per node, the daemon generation that joined the group
    private (long From, Action<string> Sink)? _trace;

    /// <param name="settings">The configuration and faults of the run.</param>
    /// <param name="progress">Receives the settings, a few progress lines and the outcome.</param>
    public SoakRun(SoakSettings settings, Action<string> progress)
    {
        (_settings, _progress, _random) = (settings, progress, new SeededRandom(settings.Seed).Fork(41));
        _world = new SimulatedCluster(settings.World, settings.Seed, new KeyedHashCipherSuite());
        _world.Exemptions.EnableAllChecks();
        _world.Network.Options = settings.Network;
        var quorum = settings.Quorum;
        var witness = quorum.Witness == WitnessAlgorithm.None ? null : new VirtualWitness(_world, quorum.Witness, quorum.WitnessVotes);
        _faults = new SoakFaultInjector(_world, settings, witness, _random.Fork(1));
        _retryMonitor = new RetryBackoffMonitor(_world, settings);
        _availability = new AvailabilityMonitor(_world, settings);
        _world.ResourcesChanged = _retryMonitor.Observe;
        _generationsThatJoinedGroup = new int[settings.World.NodeCount];
    }

    /// <summary>The number of retries of the resource that fails on every node.</summary>
    public int ResourceRetryCount => _retryMonitor.HighestRetryCount;

    /// <summary>The number of history segments that were checked and discarded.</summary>
    public int CheckedHistorySegmentCount { get; private set; }

    /// <summary>Enables tracing from the given virtual time on. Tracing does not affect the run.</summary>
    public void TraceFrom(TimeSpan time, Action<string> trace) => _trace = ((long)time.TotalNanoseconds, trace);

    /// <summary>Executes the run and returns its violations. The list is empty if the run passed.</summary>
    public IReadOnlyList<Violation> Run()
    {
        _progress(_settings.ToString());
        List<Violation> violations = [];
        try
        {
            Start();
            if (RunFaultPhase()) RepairAndCheckRecovery();
        }
        catch (Exception thrown)
        {
            violations.Add(RunResult.ToViolation(thrown));
        }

        violations.AddRange(_world.History.Violations);
        ReportProgress(violations.Count == 0 ? "passed" : "failed");
        return violations;
    }

    private void Start()
    {
        // In two-node mode, the fencing turns require quartz-accurate clocks. Leases tolerate clock rates that differ by 20 %.
        var driftMax = (_settings.World.Fencing is null || _settings.Quorum.Mode != QuorumMode.TwoNode) && _random.Chance(0.3)
            ? 90_000
            : 200;
        foreach (var host in _world.Hosts)
        {
            host.ClockOffset = _random.Between(0, 3650L * 86_400 * Second);   // up to ten years of uptime
            host.ClockDriftPpm = _random.Between(-driftMax, driftMax);
            host.DiskLatency = (long)_random.NextLogUniform(50_000, 50_000_000);
            host.Start(hasDisk: true);
        }

        _faults.Schedule();
    }

    /// <summary>Runs the phase with faults. Returns false if the history shows a violation.</summary>
    private bool RunFaultPhase()
    {
        var end = (long)_settings.Duration.TotalNanoseconds;
        var periods = Math.Max(PeriodsMin, (end + PeriodMax - 1) / PeriodMax);
        for (var period = 1; period <= periods; period++)
        {
            var periodEnd = end / periods * period;
            var isTruncated = period == 1;
            while (!isTruncated && _world.Now < periodEnd)
            {
                isTruncated = _world.TryEndHistorySegment();
                if (isTruncated) CheckedHistorySegmentCount++;
                if (!Advance()) return false;
            }

            if (_world.History.SegmentItemCount > HistorySizeMax)
                throw new InvariantViolationException("growth", "the cluster was never quiet for long enough to truncate its history");
            if (period > 1) SendTraffic();
            while (_world.Now < periodEnd)
            {
                if (!Advance()) return false;
            }

            _leakDetector.Check(_world);
            if (period % (periods / ProgressLineCount) == 0) ReportProgress("running");
        }

        return true;
    }

    private bool Advance()
    {
        if (!RunFor(CheckInterval)) return false;
        _retryMonitor.Check(CheckInterval);
        _availability.Check();
        return true;
    }

    private bool RunFor(long time)
    {
        if (_trace is var (from, sink) && _world.Now + time > from) _world.TraceSink = sink;
        return _world.RunTo(_world.Now + time) && _world.History.Violations.Count == 0;
    }

    /// <summary>Has up to three nodes send to the ring and to a group, and use locks briefly.</summary>
    private void SendTraffic()
    {
        foreach (var host in _world.Hosts.Take(TrafficNodesMax)
            .Where(static host => host is { IsRunning: true, LastRegularView: not null }))
        {
            if (_generationsThatJoinedGroup[host.NodeIndex] != host.DaemonGeneration) host.JoinGroup(0, "soak");
            _generationsThatJoinedGroup[host.NodeIndex] = host.DaemonGeneration;
            var payload = new byte[(int)_random.NextLogUniform(sizeof(ulong), Math.Min(_settings.World.MessageBytesMax, 100_000))];
            BitConverter.TryWriteBytes(payload, _random.NextUInt64());
            host.Submit(payload, DeliveryLevel.Agreed, count: 3);
            host.Submit(payload, DeliveryLevel.Safe);
            host.SendToGroups(0, payload.AsSpan(0, sizeof(ulong)), DeliveryLevel.Safe);
            if (host.Node is not { Quorum.IsQuorate: true }) continue;   // requests would wait in a bounded queue, which looks like a leak
            host.StartLockClients(clientCount: 1, migrate: false);
            _world.ScheduleAt(_world.Now + LockBurstDuration, host.StopLockClients);
        }
    }

    /// <summary>
    /// Repairs all faults, and checks that the nodes form one view and run every resource, whatever state the faults left behind.
    /// </summary>
    private void RepairAndCheckRecovery()
    {
        _world.ResourcesChanged = null;
        var fencing = _settings.World.Fencing is { } power
            ? (3 * (power.PowerOffTimeout + power.TwoNodeFencingDelay)) + TimeSpan.FromMinutes(10)
            : TimeSpan.Zero;
        var deadline = _world.Now + (10 * _settings.ViewChangeTimeMax) + (long)(fencing + TimeSpan.FromMinutes(10)).TotalNanoseconds;
        for (var healthyChecks = 0; healthyChecks < 2 && _world.Now < deadline; healthyChecks = IsHealthy() ? healthyChecks + 1 : 0)
        {
            _faults.Repair();
            if (!RunFor(_settings.ViewChangeTimeMax)) return;
        }

        foreach (var host in _world.Hosts)
        {
            host.CheckGroupCounters();
            host.CheckQuorumAtRest();
            host.CheckResourcesAtRest();
            host.CheckLocksAtRest();
            host.CheckDecisionReplay();
            _world.History.RecordEndOfObservation(host.IncarnationIndex, _world.Now);
        }

        int[] all = [.. _world.Hosts.Select(static host => host.IncarnationIndex)];
        _world.History.RunFinalChecks(new HistoryEnding { IsQuiesced = true, ConnectedPartitions = [all] });
    }

    private bool IsHealthy() => _world.Hosts.All(host =>
        host.LastRegularView?.Members.Count == _world.Hosts.Count
        && host.Node is { RingState: TotemState.Operational, QueuedBytes: 0, Resources.IsClear: true } node
        && node.Resources.Resources.All(static resource => resource.State == ResourceState.Running)
        && node.Resources.Fencing.All(static machine => machine.Executor is null));

    private void ReportProgress(string state) => _progress(string.Create(
        CultureInfo.InvariantCulture,
        $"{state} at {_world.Now / 3600e9:F2} h ({_world.Now / Second} s): " +
        $"{_world.EventsProcessed / 1e6:F1} M events, {_world.History.RegularViewCount} views, {ResourceRetryCount} retries, " +
        $"{_world.FencingStatistics.FencedHostCount} fenced, {CheckedHistorySegmentCount} segments, "
        + $"history {_world.History.SegmentItemCount}, node {_leakDetector.LargestNodeItemCount} items; " +
        $"process: {Environment.CpuUsage.TotalTime.TotalSeconds:F1} s of CPU time, heap {GC.GetTotalMemory(false) >> 20} MiB"));
}
