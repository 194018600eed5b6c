using System.Runtime.CompilerServices;
using Membership.Exploration.Cluster.Copying;
using Membership.Explorer;
using Membership.Virtual;

namespace Membership.Exploration.Cluster;

/// <summary>A cluster scenario for the schedule explorer: its initial state, the faults and actions that may occur, and the safety and liveness properties to check.</summary>
public sealed class ClusterSuite
{
    private readonly Action<Play> _script;
    private readonly Template _template;
    private readonly ConditionalWeakTable<Thread, Snapshot<Start>> _beginnings = [];

    internal ClusterSuite(string name, string safety, string liveness, Template template, Action<Play> script)
    {
        (Name, Safety, Liveness, _template, _script) = (name, safety, liveness, template, script);
    }

    /// <summary>The suite's name, in lower case with hyphens between words.</summary>
    public string Name { get; }

    /// <summary>The safety property that this suite targets, which must hold after every step. Every suite also checks all invariants of tests/support/Invariants.</summary>
    public string Safety { get; }

    /// <summary>The liveness property, which must eventually hold once the faults have ended.</summary>
    public string Liveness { get; }

    /// <summary>This suite in the form that the runner executes.</summary>
    public Suite AsSuite => new() { Name = Name, Promise = $"{Safety}. Eventually: {Liveness}.", Explore = exploration => Run(exploration) };

    /// <summary>The initial state that the current thread copies for each iteration.</summary>
    internal Snapshot<Start> Beginning => _beginnings.GetValue(Thread.CurrentThread, _ => _template.Build());

    /// <param name="distort">Falsifies what the simulation reports, so that tests can verify that the checks detect a violation.</param>
    internal Play Run(IExploration exploration, Action<World>? distort = null)
    {
        var play = new Play(exploration, Beginning.Copy());
        distort?.Invoke(play.World);
        _script(play);
        return play;
    }

    public override string ToString() => Name;
}
