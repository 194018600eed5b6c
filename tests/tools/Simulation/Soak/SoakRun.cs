using System.Globalization;
using Membership.Failover;
using Membership.Invariants;
using Membership.Quorum;
using Membership.Totem;
using Membership.Virtual;
using Membership.Virtual.Witness;

namespace Membership.Simulation.Soak;

/// <summary>
/// One soak run: hours or days of virtual time with persistent faults, followed by a repair after which the cluster must recover fully.
/// </summary>
/// <remarks>
/// The run has twelve or more periods. Each period starts with some message and lock traffic. It ends with a check of the history so far, which is then discarded.
/// </remarks>
internal sealed class SoakRun
{
    /// <summary>The minimum duration of a soak run. A shorter run would have no quiet time between its bursts of traffic.</summary>
    public static readonly TimeSpan DurationMin = TimeSpan.FromMinutes(30);

    private const long Second = 1_000_000_000;
    private const long CheckInterval = 5 * Second;
    private const long PeriodMax = 1800 * Second;
    private const long LockBurst = 2 * Second;
    private const int PeriodsMin = 12;
    private const int ProgressLines = 6;
    private const int TrafficNodesMax = 3;

    /// <summary>The maximum size of the history. The run fails if the history reaches this size before it can be checked and truncated.</summary>
    private const int HistorySizeMax = 1_000_000;

    private readonly SoakSettings _settings;
    private readonly Action<string> _progress;
    private readonly World _world;
    private readonly SeededRandom _random;
    private readonly FaultInjector _faults;
    private readonly RetryMonitor _retries;
    private readonly AvailabilityMonitor _availability;
    private readonly GrowthMonitor _growth = new();
    private readonly int[] _joined;   // per node, the daemon generation that joined the group
    private (long From, Action<string> Sink)? _trace;

    /// <param name="settings">The configuration and faults of the run.</param>
    /// <param name="progress">Receives the settings, a few progress lines and the outcome.</param>
    public SoakRun(SoakSettings settings, Action<string> progress)
    {
        (_settings, _progress, _random) = (settings, progress, new SeededRandom(settings.Seed).Fork(41));
        _world = new World(settings.World, settings.Seed, new KeyedHashCipherSuite()) { ChecksStartsBeforeFencing = settings.HasSingleQuoratePartition };
        _world.Network.Options = settings.Network;
        var quorum = settings.Quorum;
        var witness = quorum.Witness == WitnessAlgorithm.None ? null : new VirtualWitness(_world, quorum.Witness, quorum.WitnessVotes);
        (_world.History.HasOneQuoratePartition, _world.History.HasContinuity) = (settings.HasSingleQuoratePartition, witness is null);
        if (settings.HasSingleQuoratePartition) _world.EnableOperatorCommandCheck();
        _faults = new FaultInjector(_world, settings, witness, _random.Fork(1));
        _retries = new RetryMonitor(_world, settings);
        _availability = new AvailabilityMonitor(_world, settings);
        _world.ResourcesChanged = _retries.Observe;
        _joined = new int[settings.World.Nodes];
    }

    /// <summary>The number of retries of the resource that fails on every node.</summary>
    public int Retries => _retries.Retries;

    /// <summary>The number of history segments that were checked and discarded.</summary>
    public int Segments { get; private set; }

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
            if (RunFaultPhase()) Recover();
        }
        catch (Exception thrown)
        {
            violations.Add(Simulator.ToViolation(thrown));
        }

        violations.AddRange(_world.History.Violations);
        Report(violations.Count == 0 ? "passed" : "failed");
        return violations;
    }

    private void Start()
    {
        // In two-node mode, the fencing turns require quartz-accurate clocks. Leases tolerate clock rates that differ by 20 %.
        var driftMax = (_settings.World.Power is null || _settings.Quorum.Mode != QuorumMode.TwoNode) && _random.Chance(0.3)
            ? 90_000
            : 200;
        foreach (var host in _world.Hosts)
        {
            host.ClockOffset = _random.Between(0, 3650L * 86_400 * Second);   // up to ten years of uptime
            host.ClockDriftPpm = _random.Between(-driftMax, driftMax);
            host.DiskLatency = (long)_random.LogBetween(50_000, 50_000_000);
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
                if (isTruncated) Segments++;
                if (!Advance()) return false;
            }

            if (_world.History.Size > HistorySizeMax)
                throw new InvariantViolationException("growth", "the cluster was never quiet for long enough to truncate its history");
            if (period > 1) SendTraffic();
            while (_world.Now < periodEnd)
            {
                if (!Advance()) return false;
            }

            _growth.Check(_world);
            if (period % (periods / ProgressLines) == 0) Report("running");
        }

        return true;
    }

    private bool Advance()
    {
        if (!RunFor(CheckInterval)) return false;
        _retries.Check(CheckInterval);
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
        foreach (var host in _world.Hosts.Take(TrafficNodesMax).Where(static host => host is { IsRunning: true, View: not null }))
        {
            if (_joined[host.Position] != host.Generation) host.JoinGroup(0, "soak");
            _joined[host.Position] = host.Generation;
            var payload = new byte[(int)_random.LogBetween(sizeof(ulong), Math.Min(_settings.World.MessageBytesMax, 100_000))];
            BitConverter.TryWriteBytes(payload, _random.NextUInt64());
            host.Submit(payload, DeliveryLevel.Agreed, count: 3);
            host.Submit(payload, DeliveryLevel.Safe);
            host.SendToGroups(0, payload.AsSpan(0, sizeof(ulong)), DeliveryLevel.Safe);
            if (host.Node is not { Quorum.IsQuorate: true }) continue;   // requests would wait in a bounded queue, which looks like a leak
            host.StartLockClients(clientCount: 1, migrate: false);
            _world.ScheduleAt(_world.Now + LockBurst, host.StopLockClients);
        }
    }

    /// <summary>Repairs all faults, and checks that the nodes form one view and run every resource, whatever state the faults left behind.</summary>
    private void Recover()
    {
        _world.ResourcesChanged = null;
        var fencing = _settings.World.Power is { } power
            ? (3 * (power.PowerOffTimeout + power.Delay)) + TimeSpan.FromMinutes(10)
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
            _world.History.Ended(host.Incarnation, _world.Now);
        }

        int[] all = [.. _world.Hosts.Select(static host => host.Incarnation)];
        _world.History.Finish(new HistoryEnding { IsQuiesced = true, Cliques = [all] });
    }

    private bool IsHealthy() => _world.Hosts.All(host =>
        host.View?.Members.Count == _world.Hosts.Count
        && host.Node is { State: TotemState.Operational, QueuedBytes: 0, Resources.IsClear: true } node
        && node.Resources.Resources.All(static resource => resource.State == ResourceState.Running)
        && node.Resources.Machines.All(static machine => machine.Shooter is null));

    private void Report(string state) => _progress(string.Create(
        CultureInfo.InvariantCulture,
        $"{state} at {_world.Now / 3600e9:F2} h ({_world.Now / Second} s): " +
        $"{_world.EventsProcessed / 1e6:F1} M events, {_world.History.RegularViews} views, {Retries} retries, " +
        $"{_world.FencingStatistics.SwitchedOff} fenced, {Segments} segments, history {_world.History.Size}, node {_growth.Items} items; " +
        $"process: {Environment.CpuUsage.TotalTime.TotalSeconds:F1} s of CPU time, heap {GC.GetTotalMemory(false) >> 20} MiB"));
}
