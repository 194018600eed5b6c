using Membership.Links;

namespace Membership.Failover;

/// <summary>How the cluster would fence a lost node, and which resources would wait for that.</summary>
/// <param name="Node">The lost node.</param>
/// <param name="Resources">The resources that cannot start elsewhere until the node is fenced.</param>
public sealed record FencingForecast(NodeId Node, IReadOnlyList<string> Resources)
{
    /// <summary>The member that would operate the fence devices; null if only the watchdog can fence the node.</summary>
    public NodeId? Executor { get; init; }

    /// <summary>The failover depends on fence devices that no member has queried yet.</summary>
    public bool IsUntested { get; init; }

    /// <summary>In a two-node cluster, how many times <c>fencing.delay</c> passes before the executor's turn; otherwise zero.</summary>
    public int Turn { get; init; }

    /// <summary>How long after its lease has expired the node counts as reset by its watchdog; null if it has no such proof.</summary>
    public TimeSpan? WatchdogWait { get; init; }
}
