using Membership.Partitions.Hosting;

namespace Membership.Partitions.Monitors;

/// <summary>I94: while one failure lasts, all resources come to run on nodes that can serve, and a healthy owner keeps them.</summary>
internal sealed class ServingSideMonitor : Monitor
{
    /// <summary>The state of the nodes during the failure.</summary>
    /// <param name="ableNodes">The nodes that clients can reach.</param>
    /// <param name="healthyOwner">The owner, unless the failure has struck its host or its cable.</param>
    public sealed class Observed(IReadOnlyList<NodeStatus> ableNodes, NodeStatus? healthyOwner) : Event
    {
        public bool IsServed => ableNodes.Sum(node => node.Resources) == NodeSettings.Resources.Count;

        public bool IsOwnerHarmed => healthyOwner?.Resources < NodeSettings.Resources.Count;
    }

    [Start, Hot]
    [OnEventDoAction(typeof(Observed), nameof(OnObserved))]
    private sealed class Unserved : State;

    [Cold]
    [OnEventDoAction(typeof(Observed), nameof(OnObserved))]
    private sealed class Served : State;

    private void OnObserved(Event e)
    {
        var observed = (Observed)e;
        Assert(!observed.IsOwnerHarmed, "ServingSideMonitor: a healthy owner was fenced or has lost a resource");
        if (observed.IsServed) RaiseGotoStateEvent<Served>();
        else RaiseGotoStateEvent<Unserved>();
    }
}
