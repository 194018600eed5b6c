using Membership.Virtual;

namespace Membership.Simulation.Plans;

/// <summary>Executes the steps of a run. It takes them from the plan in a replay, and otherwise draws them.</summary>
internal sealed class Schedule(SimulatedCluster world, Plan plan, Choices settings)
{
    private static readonly Dictionary<string, string> NoArguments = [];

    private readonly List<Step> _executed = [];
    private readonly List<double> _actionTimes = [];
    private long _faultsBeganAt;

    /// <summary>The length of the fault phase in seconds, during which the timed steps run.</summary>
    public double FaultSeconds { get; private set; }

    public long FaultsEndAt => _faultsBeganAt + (long)(FaultSeconds * 1e9);

    public bool AreFaultsActive => world.Now < FaultsEndAt;

    /// <summary>The times of the operator actions. Some faults are injected shortly after one of them.</summary>
    public IReadOnlyList<double> ActionTimes => _actionTimes;

    public IReadOnlyList<PlanStep> Executed => [.. _executed.Select(static step => step.Executed)];

    public void BeginFaults(double seconds) => (_faultsBeganAt, FaultSeconds) = (world.Now, seconds);

    /// <summary>Runs steps that let time pass themselves, one after the other.</summary>
    public void Episodes(string verb, int count, Action<Step> play)
    {
        foreach (var step in Create(verb, Enumerable.Repeat<double?>(null, count))) Execute(step, play);
    }

    /// <summary>In the given share of the runs, repeats an action during the faults, at a mean interval that each run draws.</summary>
    public void Every(string verb, double low, double high, double share, Action<Step> act)
    {
        var random = settings.Stream($"times of {verb}");
        var (interval, end) = (random.NextLogUniform(low, high), random.Chance(share) ? FaultSeconds : 0);
        List<double> times = [];
        for (var at = random.NextDouble() * interval; at < end; at -= Math.Log(1 - random.NextDouble()) * interval) times.Add(at);
        if (interval >= 2) _actionTimes.AddRange(times);
        At(verb, times, act);
    }

    /// <summary>Schedules an action for the given seconds of the fault phase, in the order in which a replay schedules them.</summary>
    public void At(string verb, IEnumerable<double> times, Action<Step> act)
    {
        foreach (var step in Create(verb, times.Select(static at => (double?)Math.Round(at, 3)).Distinct().Order()))
        {
            if (step.Executed.At is { } at && at < FaultSeconds)
                world.ScheduleAt(_faultsBeganAt + (long)(at * 1e9), () => Execute(step, act));
        }
    }

    /// <summary>Continues a step after a delay, but no later than at the end of the faults.</summary>
    public void After(long delay, Action next) => world.ScheduleAt(world.Now + Limit(delay), next);

    /// <summary>Shortens a duration that would outlast the fault phase.</summary>
    public long Limit(long duration) => AreFaultsActive ? Math.Min(duration, FaultsEndAt - world.Now) : duration;

    private IEnumerable<Step> Create(string verb, IEnumerable<double?> times) =>
        (plan.Steps?.Where(step => step.Verb == verb) ?? times.Select(at => new PlanStep(at, verb, NoArguments)))
        .Select((step, index) => new Step(world, plan.Seed, $"{verb} {index}", step, plan.Steps is not null));

    private void Execute(Step step, Action<Step> act)
    {
        _executed.Add(step);
        act(step);
        world.TraceSink?.Invoke($"---- {step.Executed}");
    }
}
