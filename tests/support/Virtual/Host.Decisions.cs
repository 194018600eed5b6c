using Membership.Failover;

namespace Membership.Virtual;

/// <summary>What a simulated node decided follows from what it has kept of it.</summary>
public sealed partial class Host
{
    /// <summary>Of this start of the daemon; null: this node keeps nothing, so that runs do not take longer.</summary>
    internal DecisionLog? Decisions { get; private set; }

    /// <summary>One node of each run keeps them.</summary>
    internal DecisionLog? BeginDecisions() => Decisions = Position == 0 ? new DecisionLog() : null;

    /// <summary>I59.</summary>
    internal void CheckDecisions()
    {
        if (Decisions is not { } log) return;
        Decisions = null;
        var steps = log.Steps;
        if ((DecisionReplay.Run(Id, steps) ?? DecisionReplay.Run(Id, DecisionNames.Hide(steps))) is { } other) throw new PromiseBrokenException("I59", $"node {Id} decided of {other.Name}: {other.Was}; the same code, told the same, decides: {other.Is} ({other.Reason}), in step {other.Step} after {other.After}");
    }
}
