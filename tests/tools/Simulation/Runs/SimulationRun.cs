using Membership.Invariants;
using Membership.Links;
using Membership.Quorum;
using Membership.Simulation.Faults;
using Membership.Simulation.Plans;
using Membership.Simulation.Restarts;
using Membership.Simulation.Workloads;
using Membership.Virtual;
using Membership.Virtual.Witness;

namespace Membership.Simulation.Runs;

/// <summary>One simulated cluster with its workloads. It boots, plays their episodes, suffers faults, recovers and comes to rest.</summary>
internal sealed class SimulationRun
{
    public const long Second = 1_000_000_000;

    private readonly Plan _plan;
    private readonly IReadOnlyList<WorkloadKind> _kinds;
    private readonly List<Workload> _workloads;
    private readonly Surroundings _surroundings;

    private SimulationRun(Plan plan, Action<string>? trace)
    {
        Settings = new Choices(plan.Seed, "", plan.Settings, isReplay: plan.Steps is not null);
        var mode = plan.Settings.GetValueOrDefault("quorum");
        _plan = plan.Workloads.Count > 0 ? plan : plan with { Workloads = WorkloadCatalog.Draw(Settings.Stream("workloads"), mode) };
        _kinds = WorkloadCatalog.Resolve(_plan.Workloads, mode);
        _surroundings = new Surroundings(Settings, isCalm: _kinds.Any(static kind => kind.IsCalm));
        Options = _surroundings.ChooseOptions(QuorumModes.Choose(Settings, WorkloadCatalog.ListQuorumModes(_kinds), LeavesFaults));
        _workloads = [.. _kinds.Select(kind => kind.Create(this))];
        foreach (var workload in _workloads) Options = workload.Configure(Options);

        // The keyed hash detects the same tampering as the real cipher, and is faster.
        ICipherSuite ciphers = Settings.Flag("aes", 0.05) ? new AesGcmSuite() : new KeyedHashCipherSuite();
        World = new SimulatedCluster(Options, plan.Seed, ciphers) { TraceSink = trace };
        World.Exemptions.EnableAllChecks();
        Schedule = new Schedule(World, plan, Settings);
        Faults = new FaultInjector(this);
        if (Quorum.Witness != WitnessAlgorithm.None) Witness = new VirtualWitness(World, Quorum.Witness, Quorum.WitnessVotes);
        Witness?.FollowsConfiguration = true;
    }

    public Choices Settings { get; }

    public SimulatedClusterOptions Options { get; }

    public SimulatedCluster World { get; }

    public VirtualWitness? Witness { get; }

    public Schedule Schedule { get; }

    public FaultInjector Faults { get; }

    /// <summary>How the run has ended, for the statistics of a campaign; null if its workloads do not tell.</summary>
    public string? Outcome { get; set; }

    /// <summary>The outcome that <see cref="RestartSearch"/> compares; null for other workloads.</summary>
    public Ending? Ending { get; set; }

    public IReadOnlyList<SimulatedHost> Hosts => World.Hosts;

    public QuorumOptions Quorum => Options.Quorum!;   // not null: every run chooses a mode

    public NodeId[] Nodes => [.. Quorum.Voters.Select(static voter => voter.Node)];

    private bool LeavesFaults => _kinds[0].LeavesFaults;

    /// <exception cref="UsageException">The plan names an unknown workload, or a combination that is impossible.</exception>
    public static RunResult Execute(Plan plan, Action<string>? trace = null)
    {
        var run = new SimulationRun(plan, trace);
        var (world, violation, isVoid) = (run.World, (Violation?)null, false);
        try
        {
            run.Play();
        }
        catch (OutsideGuaranteesException)
        {
            isVoid = true;
        }
        catch (Exception thrown)
        {
            violation = RunResult.ToViolation(thrown);
        }

        return new RunResult(
            run._plan with { Settings = run.Settings.Made, Steps = run.Schedule.Executed },
            world.History.Violations is [var first, ..] ? first : violation, isVoid, world.TraceHash,
            TimeSpan.FromMicroseconds(world.Now / 1000), world.History.RegularViewCount,
            [.. Enum.GetValues<Exemption>().Where(world.Exemptions.Has)], run.Outcome, run.Ending);
    }

    public bool Has(string workload) => _kinds.Any(kind => kind.Name == workload);

    /// <summary>Lets time pass. The condition is evaluated after every event.</summary>
    public void Advance(long duration, Func<bool>? until = null)
    {
        World.RunTo(World.Now + duration, until);
        if (World.History.Violations is [var first, ..]) throw new InvariantViolationException(first.Id, first.Description);
    }

    /// <summary>Lets time pass until a condition holds, which is evaluated 20 times a second. Returns false at the timeout.</summary>
    public bool Await(long timeout, Func<bool> isDone)
    {
        for (var deadline = World.Now + timeout; !isDone(); Advance(Second / 20))
        {
            if (World.Now >= deadline) return false;
        }

        return true;
    }

    /// <summary>Returns true if the host is in a complete, clear view that has the witness's grant and its protocol version.</summary>
    public bool IsSettled(SimulatedHost host) =>
        host.LastRegularView?.Members.Count == Hosts.Count
        && host.Node is { Resources.IsClear: true, Quorum: var quorum }
        && quorum.ProtocolVersion == Hosts.Min(static each => each.SupportedProtocolVersion)
        && (Witness is null || quorum.WitnessGrantHolders.Contains(host.Id));

    private void Play()
    {
        var (upgrade, recovery) = (new RollingUpgrade(this), new Recovery(this));
        _surroundings.Apply(World);
        upgrade.InstallPreviousRelease();
        _workloads.ForEach(static workload => workload.Prepare());
        Boot();
        _workloads.ForEach(static workload => workload.AwaitStart());
        _workloads.ForEach(static workload => workload.PlayEpisodes());
        if (LeavesFaults) return;

        // Episodes have faults of their own, so half of those runs need no more.
        var isSkipped = _kinds.All(static kind => kind.HasEpisodes) && Settings.Stream("skip faults").Chance(0.5);
        Schedule.BeginFaults(Settings.Number("fault-seconds", plain: 0, _ => isSkipped ? 0 : 70));
        _surroundings.AddNoise(World.Network);
        _workloads.ForEach(static workload => workload.BeginFaults());
        upgrade.ScheduleUpgrades();
        Faults.ScheduleFaults();
        Advance(Schedule.FaultsEndAt - World.Now);

        upgrade.Complete();
        Faults.EndAll();
        _workloads.ForEach(static workload => workload.EndFaults());
        recovery.AwaitOneView();
        _workloads.ForEach(static workload => workload.Recover());
        recovery.AwaitOneView();
        _workloads.ForEach(static workload => workload.Quiesce());
        recovery.CheckAtRest();
    }

    private void Boot()
    {
        var spread = _kinds.Any(static kind => kind.IsCalm) ? 0 : Settings.Time("start-spread", 0.1, 2, plain: 0, share: 0.4);
        var random = Settings.Stream("starts");
        foreach (var host in Hosts) World.ScheduleAt(random.Between(0, spread), () => host.Start(hasDisk: true));

        // A cluster that has never had all of its nodes cannot serve, so most runs let it form.
        if (!Settings.Flag("early-faults", 0.15)) Advance(5 * Second);
    }
}
