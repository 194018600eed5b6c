namespace Membership.Partitions.Monitors;

/// <summary>I14 and I32: after healing, all nodes have a lease in one view, and receive group messages from all.</summary>
internal sealed class OneViewMonitor() : LivenessMonitor(health => health.HasOneView);

/// <summary>I48: after healing, the client on every node gets the lock.</summary>
internal sealed class LockGrantedMonitor() : LivenessMonitor(health => health.EveryWaiterGotTheLock);

/// <summary>I52: after healing, every resource runs.</summary>
internal sealed class ResourcesRunMonitor() : LivenessMonitor(health => health.AllResourcesRun);

/// <summary>I110: after healing, every replica is listed and has a write acknowledged.</summary>
internal sealed class ReplicasWriteMonitor() : LivenessMonitor(health => health.AllReplicasWrite);

/// <summary>Hot while a cluster without faults misses a goal. Coyote fails an iteration that ends with a hot monitor.</summary>
internal abstract class LivenessMonitor(Func<ClusterHealth, bool> goal) : Monitor
{
    [Start, Hot]
    [OnEventDoAction(typeof(ClusterHealth), nameof(OnHealth))]
    private sealed class Waiting : State;

    [Cold]
    [OnEventDoAction(typeof(ClusterHealth), nameof(OnHealth))]
    private sealed class Reached : State;

    private void OnHealth(Event e)
    {
        if (goal((ClusterHealth)e)) RaiseGotoStateEvent<Reached>();
        else RaiseGotoStateEvent<Waiting>();
    }
}
