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

    /// <summary>The forecast for a node that is missing from the table's view; null if it would need an operator, or no fencing.</summary>
    internal static FencingForecast? Of(LegacyResourceTable table, NodeId node)
    {
        if (table.HelpFor(node) is not { IsEnough: true }) return null;
        var executor = table.Power.FenceOperation is { HasFailed: false } shot && shot.Node == node ? (shot.Executor, true) : ExecutorFor(table, node);
        var watchdog = table.ResetAfter(node);
        if (executor is null && watchdog is null) return null;
        return new FencingForecast(node, WaitingFor(table, node))
        {
            Executor = executor?.Member,
            IsUntested = watchdog is null && executor is { IsTested: false },
            Turn = executor is { Member: var member } && table.Verdict?.NodesQuorateAlone.Contains(node) == true ? table.TurnOfPair(member, node) : 0,
            WatchdogWait = watchdog,
        };
    }

    /// <summary>A member that has not queried the devices yet counts only as long as no other member has found them failing.</summary>
    private static (NodeId Member, bool IsTested)? ExecutorFor(LegacyResourceTable table, NodeId node)
    {
        if (table.NeedOf(node) != FencingNeed.Off) return null;
        var members = table.MeansFor(node).ToList();
        var able = members.FindAll(static member => member.Means is { MayFence: true, DevicesRespond: true });
        if (able.FindIndex(static member => member.Means.WasQueried) is >= 0 and var tested) return (able[tested].Member, true);
        return able.Count > 0 && members.TrueForAll(static member => member.Means.DevicesRespond) ? (able[0].Member, false) : null;
    }

    /// <summary>The resources that wait for the node, and those that start with or after them.</summary>
    private static List<string> WaitingFor(LegacyResourceTable table, NodeId node)
    {
        var waiting = table.Entries.Where(entry => table.IsWaitingFor(entry, node)).Select(static entry => entry.Spec.Name).ToList();
        var others = table.Entries.Where(entry => entry.LegacyPhase == LegacyPhase.Idle && !waiting.Contains(entry.Spec.Name)).ToList();
        for (var next = 0; next < waiting.Count; next++)
        {
            var name = waiting[next];
            bool Follows(LegacyResourceEntry entry) => entry.Spec.With == name || entry.Spec.After.Contains(name);
            waiting.AddRange(others.Where(Follows).Select(static entry => entry.Spec.Name));
            others.RemoveAll(Follows);
        }

        return waiting;
    }
}
