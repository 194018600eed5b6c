using Membership.V1;

namespace Membership.Client;

/// <summary>The state of a <see cref="ClusterResource"/>.</summary>
public enum ResourcePhase
{
    /// <summary>The resource may be running, for example on a node that this daemon cannot reach.</summary>
    Unknown = ResourceState.Unspecified,

    /// <summary>Not running, and the cluster will not start it.</summary>
    Stopped = ResourceState.Stopped,

    /// <summary>The owner is starting the resource.</summary>
    Starting = ResourceState.Starting,

    /// <summary>Running on the owner.</summary>
    Running = ResourceState.Running,

    /// <summary>The owner is stopping the resource.</summary>
    Stopping = ResourceState.Stopping,

    /// <summary>Failed on every eligible node. The cluster retries with a backoff.</summary>
    Failed = ResourceState.Failed,

    /// <summary>Should run, but cannot start yet.</summary>
    Blocked = ResourceState.Blocked,

    /// <summary>Not running, because a VRRP or CARP router outside the cluster serves the virtual IP.</summary>
    Backup = ResourceState.Backup,
}
