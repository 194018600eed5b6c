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
    private readonly Func<IExploration, InitialClusterState> _createInitialState;

    /// <summary>Creates a suite whose iterations all start from a copy of the same state.</summary>
    internal ClusterSuite(string name, string safety, string liveness, ClusterTemplate template, Action<ClusterIteration> script)
        : this(name, safety, liveness, CopySnapshotOf(template), script)
    {
    }

    /// <summary>Creates a suite whose iterations each build their own initial state, so that the explorer can choose its options.</summary>
    internal ClusterSuite(
        string name, string safety, string liveness, Func<IExploration, InitialClusterState> createState, Action<ClusterIteration> script)
    {
        (Name, SafetyProperty, LivenessProperty, _createInitialState, _script) = (name, safety, liveness, createState, script);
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

    /// <param name="distort">Falsifies what the simulation reports, so that tests can verify that the checks detect a violation.</param>
    internal ClusterIteration Run(IExploration exploration, Action<SimulatedCluster>? distort = null)
    {
        var run = new ClusterIteration(exploration, _createInitialState(exploration));
        distort?.Invoke(run.World);
        _script(run);
        return run;
    }

    public override string ToString() => Name;

    /// <summary>Each thread has its own snapshot, because the copies of a snapshot share scratch buffers.</summary>
    private static Func<IExploration, InitialClusterState> CopySnapshotOf(ClusterTemplate template)
    {
        ConditionalWeakTable<Thread, ObjectGraphSnapshot<InitialClusterState>> snapshots = [];
        return _ => snapshots.GetValue(Thread.CurrentThread, _ => template.Build()).Copy();
    }
}
