using Membership.Simulation.Plans;
using Membership.Simulation.Runs;
using Membership.Virtual;

namespace Membership.Simulation.Faults;

/// <summary>A kind of fault, under the verb that plans use for it.</summary>
internal sealed record FaultKind(string Name, Action<Fault> Begin)
{
    /// <summary>How often it may end a node's membership without a restart. Three times in a minute cause a hold-down.</summary>
    public int Exclusions { get; init; }
}

/// <summary>One occurrence of a fault. Its victim and its duration are chosen when its kind first asks for them.</summary>
internal sealed class Fault(SimulationRun run, Step step, Func<SimulatedHost> chooseVictim, Func<long> chooseDuration)
{
    private const long PollInterval = 2_000_000;

    private long? _duration;

    public SimulationRun Run => run;

    public Step Step => step;

    public SimulatedHost Victim => field ??= chooseVictim();

    public long Duration => _duration ??= run.Schedule.Limit(chooseDuration());

    /// <summary>Ends the fault after its duration, or after another time.</summary>
    public void Until(Action end, long? duration = null) => run.Faults.EndAfter(duration ?? Duration, end);

    /// <summary>Acts as soon as a condition holds, if that is within the given time and before the faults end.</summary>
    public void When(Func<bool> condition, Action act, long timeout = 20 * SimulationRun.Second)
    {
        if (run.Schedule.Limit(timeout) <= PollInterval) return;
        if (condition()) act();
        else run.Schedule.After(PollInterval, () => When(condition, act, timeout - PollInterval));
    }

    /// <summary>Applies a counted change (+1), and reverts it (-1) at the end.</summary>
    public void During(Action<int> change, long? duration = null)
    {
        change(1);
        Until(() => change(-1), duration);
    }

    /// <summary>Blocks paths between hosts, on one link or on all.</summary>
    public void Block(Func<SimulatedHost, SimulatedHost, bool> isBlocked, long? duration = null, int? link = null) => During(
        change =>
        {
            foreach (var (from, to) in ListPaths().Where(path => isBlocked(path.From, path.To)))
            {
                foreach (var each in Enumerable.Range(0, run.Options.LinkCount).Where(each => each == (link ?? each)))
                    run.World.Network.ChangeLinkBlockCount(from.NodeIndex, to.NodeIndex, each, change);
            }
        },
        duration);

    /// <summary>Separates some hosts from the others.</summary>
    public void Partition(IReadOnlyList<SimulatedHost> side, long? duration = null) =>
        Block((from, to) => side.Contains(from) != side.Contains(to), duration);

    public IEnumerable<(SimulatedHost From, SimulatedHost To)> ListPaths() =>
        run.Hosts.SelectMany(_ => run.Hosts, static (from, to) => (From: from, To: to)).Where(static path => path.From != path.To);
}
