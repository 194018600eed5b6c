using Membership.Failover;
using Membership.Links;
using Membership.Simulation.Faults;
using Membership.Simulation.Plans;
using Membership.Simulation.Runs;
using Membership.Virtual;

namespace Membership.Simulation.Workloads;

/// <summary>The client and operator actions of a run, and their checks. The run calls the methods in the order below.</summary>
internal abstract class Workload(SimulationRun run)
{
    protected const long Second = SimulationRun.Second;

    /// <summary>Covers the longest hold-down, a decision of the witness, a repeated fencing and the longest retry delay.</summary>
    protected const long RecoveryTimeout = 150 * Second;

    protected static KeeperDelays QuickKeepers => new() { MaxResponseTime = Second / 4, MaxStartTime = Second / 4, MaxStopTime = Second };

    protected SimulationRun Run => run;

    protected Choices Settings => run.Settings;

    protected Schedule Schedule => run.Schedule;

    protected FaultInjector Faults => run.Faults;

    protected SimulatedCluster World => run.World;

    protected IReadOnlyList<SimulatedHost> Hosts => run.Hosts;

    /// <summary>Adds to the options of the cluster, which does not exist yet.</summary>
    public virtual SimulatedClusterOptions Configure(SimulatedClusterOptions options) => options;

    /// <summary>Sets up checkers, and names the faults and victims that matter. No host has started yet.</summary>
    public virtual void Prepare() { }

    /// <summary>Waits until the workload's resources are ready for the episodes.</summary>
    public virtual void AwaitStart() { }

    /// <summary>Plays the episodes whose checks hold only under their own faults. The cluster is intact again afterwards.</summary>
    public virtual void PlayEpisodes() { }

    /// <summary>Schedules the actions of the fault phase.</summary>
    public virtual void BeginFaults() { }

    /// <summary>Undoes whatever would keep the nodes from forming one view, or the services from running.</summary>
    public virtual void EndFaults() { }

    /// <summary>Checks that the workload recovers. All nodes are in one view.</summary>
    public virtual void Recover() { }

    /// <summary>Ends the remaining activity. No fault follows.</summary>
    public virtual void Quiesce() { }

    protected static void Command(SimulatedHost console, ResourceAction action, string name, NodeId node = default) =>
        console.SubmitOperatorCommand(new Operation.ResourceCommand(name, action, node));

    protected static SimulatedClusterOptions AddResources(SimulatedClusterOptions options, params IEnumerable<ResourceSpec> resources) =>
        options with { Resources = [.. options.Resources, .. resources] };

    /// <summary>Returns <c>timing.grace</c>, or null for keepers that suspend nothing.</summary>
    protected TimeSpan? ChooseGrace() => Settings.Flag("no-grace", 0.15)
        ? null
        : TimeSpan.FromMilliseconds(
            (long)(1000 * Settings.Number("grace", 4, random => random.Chance(0.1) ? 0 : random.NextLogUniform(0.5, 8))));

    /// <summary>Lets time pass until a function has found no problem for some polls in a row. Throws if it keeps finding one.</summary>
    protected void AwaitCalm(string invariant, Func<string?> findProblem, int polls = 3)
    {
        var deadline = World.Now + RecoveryTimeout;
        for (var calm = 0; calm < polls; calm = findProblem() is null ? calm + 1 : 0)
        {
            if (World.Now > deadline && findProblem() is { } problem) throw new InvariantViolationException(invariant, problem);
            run.Advance(Second / 4);
        }
    }
}
