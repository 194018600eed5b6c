using Membership.Simulation.Plans;
using Membership.Simulation.Runs;
using Membership.Virtual;

namespace Membership.Simulation.Faults;

/// <summary>Chooses the faults of a run, aims them, and ends them.</summary>
/// <remarks>
/// Most runs are aimed: they have few kinds of fault, which mostly strike a host that matters to a workload and outlast a takeover. The
/// others spread many kinds evenly, and find what nobody has thought of aiming at.
/// </remarks>
internal sealed class FaultInjector(SimulationRun run)
{
    private const int ExclusionsForHoldDown = 3;

    private readonly List<FaultKind> _added = [];
    private readonly List<string> _favoured = [];
    private readonly OrderedDictionary<string, Func<SimulatedHost?>> _targets = [];
    private readonly List<Action> _ends = [];
    private readonly bool _isAimed = run.Settings.Stream("aim").Chance(0.8);
    private int _exclusions;

    /// <summary>The conditions under which a host, or for null the witness, may lose its state directory.</summary>
    public List<Func<SimulatedHost?, bool>> StateLossConditions { get; } = [];

    /// <summary>Whether a keeper's resources may die with it.</summary>
    public bool KillsProcesses { get; set; } = true;

    public bool MayHaveNodeInHoldDown => _exclusions >= ExclusionsForHoldDown;

    private IEnumerable<FaultKind> Kinds =>
    [
        .. NetworkFaults.All, .. HostFaults.All, .. run.World.HasResources ? HostFaults.OfKeepers : [],
        .. run.Witness is null ? [] : HostFaults.OfWitness, .. _added,
    ];

    /// <summary>Adds a kind that only one workload has, and favours it.</summary>
    public void Add(FaultKind kind)
    {
        _added.Add(kind);
        Favour(kind.Name);
    }

    /// <summary>Names the kinds that are most likely to expose a workload's bugs.</summary>
    public void Favour(params IEnumerable<string> kinds) => _favoured.AddRange(kinds);

    /// <summary>Names a host that is worth striking, such as the present owner of a resource.</summary>
    public void AimAt(string role, Func<SimulatedHost?> find) => _targets[role] = find;

    /// <summary>Records that an episode has disturbed the ring by its own means.</summary>
    public void AllowHoldDown() => _exclusions += ExclusionsForHoldDown;

    public void ScheduleFaults()
    {
        var random = run.Settings.Stream("faults");
        var (kinds, times) = (ChooseKinds(random), ChooseTimes(random));
        var timesByKind = times.ToLookup(_ => kinds[random.Next(kinds.Count)].Name);
        foreach (var kind in Kinds)
            run.Schedule.At(kind.Name, timesByKind[kind.Name], step =>
                Inject(kind, new Fault(run, step, () => Aim(step), () => Last(step))));
    }

    /// <summary>Injects the fault that an episode has chosen.</summary>
    public void Inject(string kind, Step step, SimulatedHost victim, long duration) =>
        Inject(Kinds.First(each => each.Name == kind), new Fault(run, step, () => victim, () => duration));

    public void EndAfter(long duration, Action end)
    {
        _ends.Add(end);
        run.Schedule.After(duration, () => { if (_ends.Remove(end)) end(); });
    }

    /// <summary>Ends the faults that are active now.</summary>
    public void EndActive()
    {
        while (_ends is [var end, ..] && _ends.Remove(end)) end();
    }

    /// <summary>Ends all faults for good, and starts every node.</summary>
    public void EndAll()
    {
        EndActive();
        Surroundings.EndNoise(run.World.Network);
        run.World.EndFencingFaults();
        foreach (var host in run.Hosts)
        {
            host.ResumeDaemon();
            host.WakeKeeper();
            if (host.IsLeaving) host.Crash();
            host.Start(hasDisk: true);
        }
    }

    private void Inject(FaultKind kind, Fault fault)
    {
        _exclusions += kind.Exclusions;
        kind.Begin(fault);
    }

    private List<FaultKind> ChooseKinds(SeededRandom random)
    {
        var share = _isAimed ? 0.04 : random.NextLogUniform(0.1, 0.7);
        List<FaultKind> favoured = [.. Kinds.Where(kind => _favoured.Contains(kind.Name))];
        List<FaultKind> few = [.. Enumerable.Range(0, 1 + random.Next(4)).Select(_ => favoured[random.Next(favoured.Count)])];

        // Most takeovers begin with the loss of a host.
        if (run.World.HasResources && random.Chance(0.6)) few.Add(Kinds.First(static kind => kind.Name == "power-loss"));
        return [.. few, .. few, .. few, .. Kinds.Where(_ => random.Chance(share))];
    }

    /// <summary>Some faults closely follow an operator's action or another fault.</summary>
    private List<double> ChooseTimes(SeededRandom random)
    {
        var (interval, followerShare) = (random.NextLogUniform(1, 12), random.Chance(0.5) ? 0 : 0.5);
        List<double> times = [], triggers = [.. run.Schedule.ActionTimes];
        for (var at = 3 * random.NextDouble(); at < run.Schedule.FaultSeconds; at -= Math.Log(1 - random.NextDouble()) * interval)
        {
            triggers.Add(at);
            times.Add(random.Chance(followerShare) ? triggers[random.Next(triggers.Count)] + random.NextLogUniform(0.005, 2) : at);
        }

        return times;
    }

    private SimulatedHost Aim(Step step)
    {
        var role = step.Text(
            "aim", "anyone", random =>
                _isAimed && _targets.Count > 0 && random.Chance(0.7) ? _targets.GetAt(random.Next(_targets.Count)).Key : "anyone");
        return _targets.GetValueOrDefault(role)?.Invoke() ?? step.Host();
    }

    /// <summary>Returns a duration that outlasts a takeover, ends near the expiry of a lease, or is anywhere on the scale.</summary>
    private long Last(Step step)
    {
        var (linkDown, longShare) = (run.Options.LinkDownTimeout.TotalSeconds, _isAimed && run.World.HasResources ? 0.6 : 0.1);
        return (long)(1e9 * step.Number("for", plain: null, random => random.Chance(longShare) ? 8 + (22 * random.NextDouble())
            : random.Chance(0.4) ? linkDown * (0.6 + (1.3 * random.NextDouble()))
            : random.NextLogUniform(0.005, 15)));
    }
}
