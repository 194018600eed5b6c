using Membership.Failover;

namespace Membership.Virtual;

/// <summary>Checks that replaying a simulated node's decision log reproduces its failover decisions.</summary>
public sealed partial class SimulatedHost
{
    /// <summary>The decision log of the current daemon run, or null if this node records none (to keep runs fast).</summary>
    internal DecisionLog? Decisions { get; private set; }

    /// <summary>Starts a new decision log. Only the first node of each run records one.</summary>
    internal DecisionLog? StartDecisionLog() => Decisions = NodeIndex == 0 && _world.ReplaysDecisions ? new DecisionLog() : null;

    /// <summary>Checks I59: replaying the decision log, with real or anonymized names, gives the same decisions.</summary>
    internal void CheckDecisionReplay()
    {
        if (Decisions is not { } log) return;
        Decisions = null;
        var steps = log.Steps;
        if ((DecisionReplay.Run(Id, steps) ?? DecisionReplay.Run(Id, DecisionLogAnonymizer.Anonymize(steps))) is { } difference)
            throw new InvariantViolationException(
                "I59",
                $"node {Id} decided for {difference.Name}: {difference.Was}; a replay with the same code and inputs decides: "
                + $"{difference.Is} ({difference.Reason}), in step {difference.Step} after {difference.After}");
    }
}
