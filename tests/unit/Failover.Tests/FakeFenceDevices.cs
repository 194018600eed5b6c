using Membership.KeeperContract;

namespace Membership.Failover.Tests;

/// <summary>
/// The fake fence devices of a <see cref="FailoverTestCluster"/>. They respond to fencing actions and record them. A fenced node leaves the
/// views only when the test forms new ones.
/// </summary>
internal sealed class FakeFenceDevices(FailoverTestCluster cluster)
{
    /// <summary>The nodes that are powered off.</summary>
    public SortedSet<int> PoweredOffNodes { get; } = [];

    /// <summary>The nodes whose fence devices do not respond.</summary>
    public HashSet<int> NodesWithUnreachableDevices { get; } = [];

    /// <summary>The nodes whose fence devices report success without acting.</summary>
    public HashSet<int> NodesWithFalseSuccess { get; } = [];

    /// <summary>The nodes with a second fencing level that reports "on" before the level that cut their power has responded.</summary>
    public HashSet<int> NodesWithEarlyOnReport { get; } = [];

    /// <summary>
    /// The nodes with a second fencing level that does not respond, so that a power-on is never confirmed by all devices.
    /// </summary>
    public HashSet<int> NodesWithDeadFencingLevel { get; } = [];

    /// <summary>The members whose keeper accepts a command to power a node on or off but never responds.</summary>
    public HashSet<int> UnresponsiveExecutors { get; } = [];

    /// <summary>If true, the devices accept every action but respond to none before it times out.</summary>
    public bool AlwaysTimesOut { get; set; }

    /// <summary>The power-on and power-off commands, in order. Status queries are not recorded.</summary>
    public List<string> PowerCommands { get; } = [];

    public int StatusQueryCount { get; private set; }

    /// <summary>Configures every node with fence devices for all other nodes.</summary>
    public void Configure(double delay = 12, double offWithin = 10, bool staysOff = false)
    {
        foreach (var node in cluster.Nodes)
            node.LoadFencingPlan(new FencingPlan(
                [
                    .. cluster.Nodes.Where(other => other != node)
                        .Select(other => new FenceTarget(other.Id, TimeSpan.FromSeconds(offWithin), staysOff)),
                ],
                TimeSpan.FromSeconds(delay), false));
    }

    public (PowerStatus Respond, string Reason)? Respond(TestNode executor, KeeperCommand.FenceOrder order)
    {
        var target = order.Node;
        if (order.Action == FenceAction.QueryStatus) StatusQueryCount++;
        if (AlwaysTimesOut || (order.Action != FenceAction.QueryStatus && UnresponsiveExecutors.Contains(executor.Id.Value))) return null;
        if (NodesWithUnreachableDevices.Contains(target)) return (PowerStatus.Unknown, "no route to it");
        if (order.Action != FenceAction.QueryStatus)
            PowerCommands.Add($"{executor.Id} switches {target} {(order.Action == FenceAction.PowerOff ? "off" : "on")}");
        if (order.Action == FenceAction.PowerOff && !NodesWithFalseSuccess.Contains(target) && PoweredOffNodes.Add(target))
            cluster[target].PartitionMembers = [];
        if (order.Action == FenceAction.PowerOn && PoweredOffNodes.Remove(target)) cluster[target].Start();
        if (order.Action == FenceAction.QueryStatus && NodesWithEarlyOnReport.Contains(target))
            return (PowerStatus.On, "the second level is on");
        if (order.Action == FenceAction.PowerOn && NodesWithDeadFencingLevel.Contains(target))
            return (PowerStatus.Unknown, "the second level is dead");
        return PoweredOffNodes.Contains(target) ? (PowerStatus.Off, "it is off") : (PowerStatus.On, "it is on");
    }
}
