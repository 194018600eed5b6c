using Membership.Failover;
using Membership.Links;

namespace Membership.Daemon.Timeline;

/// <summary>A period in which a resource does not run. It lasts across failed starts on any number of nodes.</summary>
internal sealed class Outage
{
    /// <summary>The last status in which the resource ran. Null if it has not run yet, or if this daemon did not see its end.</summary>
    public ResourceStatus? Interrupted { get; init; }

    /// <summary>The name of the node on which the resource last ran, or null if that is not known.</summary>
    public string? From { get; init; }

    /// <summary>When service ended, or null if that is not known.</summary>
    public Instant? Since { get; set; }

    public OutageCause Cause { get; set; } = OutageCause.None;

    /// <summary>The names of the nodes on which a start failed, in order.</summary>
    public List<string> FailedStartNodes { get; } = [];

    public int FailedStartCount { get; set; }

    /// <summary>The resource has failed on every node. The periodic retries are no events, or they would displace the history.</summary>
    public bool IsRetrying { get; set; }

    /// <summary>The start of the current retry. It is an event only if that retry succeeds.</summary>
    public ClusterEvent.ServiceChanged? PendingStart { get; set; }

    /// <summary>The run has been frozen or silenced, and continues.</summary>
    public bool WasSuspended { get; set; }

    /// <summary>For a part of the outage, the resource was not meant to run.</summary>
    public bool WasUnwanted { get; set; }

    /// <summary>The member of the resource's group whose failure has caused the outage, which may be the resource itself.</summary>
    public string? FailedService { get; set; }
}
