using Membership.ActivitySearch;
using Membership.Explorer;

namespace Membership.Exploration.Cluster;

/// <summary>Samples the model of tests/tools/ActivitySearch with more faults than its exhaustive search can afford.</summary>
public sealed class ActivityModelSuites : ISuiteProvider
{
    private const int StepsPerIteration = 80;

    /// <inheritdoc/>
    public IEnumerable<ExplorationSuite> All =>
    [
        new ExplorationSuite
        {
            Name = "activity-model",
            CheckedProperty = "FAILOVER-1: in every quorum mode, the safety rule never lets an instance run twice. "
                + "Eventually: the instance starts once everything is repaired.",
            RunIteration = Walk,
        },
    ];

    private static void Walk(IExploration exploration)
    {
        var modes = Enum.GetValues<QuorumMode>();
        var scenario = Scenarios.Sampled(modes[exploration.NextInteger(modes.Length)]);
        if (exploration.IsLogging) exploration.Log(scenario.Name);
        var world = Model.Initial(scenario);
        for (var remaining = StepsPerIteration; remaining > 0 && Model.GetEnabledSteps(world) is { Count: > 0 } steps; remaining--)
        {
            var step = steps[exploration.NextInteger(steps.Count)];
            if (exploration.IsLogging) exploration.Log($"{step}");
            world = Model.Apply(world, step);
            if (Model.Check(world) is { } violation) exploration.Assert(false, violation);
        }

        if (Model.CheckProgress(world) is { } failure) exploration.Assert(false, failure);
    }
}
