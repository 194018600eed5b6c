using System.Runtime.CompilerServices;
using Membership.Exploration.Cluster.Copying;
using Membership.Explorer;
using Membership.Virtual;

namespace Membership.Exploration.Cluster;

/// <summary>
/// A cluster scenario for the schedule explorer: its initial state, the faults and actions that may occur, and the safety and liveness
/// properties to check.
/// </summary>
public sealed class ClusterSuite
{
    private readonly Action<ClusterIteration> _script;
    private readonly ClusterTemplate _template;
    private readonly ConditionalWeakTable<Thread, ObjectGraphSnapshot<InitialClusterState>> _initialStates = [];

    internal ClusterSuite(string name, string safety, string liveness, ClusterTemplate template, Action<ClusterIteration> script)
    {
        (Name, SafetyProperty, LivenessProperty, _template, _script) = (name, safety, liveness, template, script);
    }

    /// <summary>The suite's name, in lower case with hyphens between words.</summary>
    public string Name { get; }

    /// <summary>
    /// The safety property that this suite targets, which must hold after every step. Every suite also checks all invariants of
    /// tests/support/Invariants.
    /// </summary>
    public string SafetyProperty { get; }

    /// <summary>The liveness property, which must eventually hold once the faults have ended.</summary>
    public string LivenessProperty { get; }

    /// <summary>This suite in the form that the runner executes.</summary>
    public ExplorationSuite AsSuite =>
        new()
        {
            Name = Name,
            CheckedProperty = $"{SafetyProperty}. Eventually: {LivenessProperty}.",
            RunIteration = exploration => Run(exploration),
        };

    /// <summary>The initial state that the current thread copies for each iteration.</summary>
    internal ObjectGraphSnapshot<InitialClusterState> InitialSnapshot =>
        _initialStates.GetValue(Thread.CurrentThread, _ => _template.Build());

    /// <param name="distort">Falsifies what the simulation reports, so that tests can verify that the checks detect a violation.</param>
    internal ClusterIteration Run(IExploration exploration, Action<SimulatedCluster>? distort = null)
    {
        var run = new ClusterIteration(exploration, InitialSnapshot.Copy());
        distort?.Invoke(run.World);
        _script(run);
        return run;
    }

    public override string ToString() => Name;
}
