using Membership.Failover;

namespace Membership.Daemon.History;

/// <summary>A period in which a resource does not run. It lasts across failed starts on any number of nodes.</summary>
internal sealed class Outage
{
    /// <summary>The last status in which the resource ran. Null if it has not run yet, or if this daemon did not see its end.</summary>
    public ResourceStatus? Interrupted { get; init; }

    /// <summary>The name of the node on which the resource last ran, or null if that is not known.</summary>
    public string? From { get; init; }

    /// <summary>When service ended, or null if that is not known.</summary>
    public DateTimeOffset? Since { get; set; }

    public OutageCause Cause { get; set; } = OutageCause.None;

    /// <summary>The names of the nodes on which a start failed, in order.</summary>
    public List<string> FailedStartNodes { get; } = [];

    public int FailedStartCount { get; set; }

    /// <summary>The resource has failed on every node. The periodic retries get no entries, or they would displace the history.</summary>
    public bool IsRetrying { get; set; }

    /// <summary>The entry for the current retry. It is recorded only if that retry succeeds.</summary>
    public HistoryEntry? PendingStart { get; set; }

    /// <summary>Returns the length up to a time in milliseconds, or 0 if the beginning is not known.</summary>
    public long GetLengthMs(DateTimeOffset until) => Since is { } since ? Math.Max(1, (long)(until - since).TotalMilliseconds) : 0;
}
