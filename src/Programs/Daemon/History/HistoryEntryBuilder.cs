using System.Diagnostics;
using System.Globalization;
using Membership.Daemon.Timeline;
using Membership.Failover;
using Membership.Links;

namespace Membership.Daemon.History;

/// <summary>Words the events of the timeline as history entries. It decides nothing.</summary>
/// <param name="self">The id of the local node.</param>
/// <param name="current">The active configuration, used for node names.</param>
internal sealed class HistoryEntryBuilder(NodeId self, CurrentConfiguration current)
{
    private string Self => current.GetDisplayName(self);

    /// <summary>Returns the entry for an event, or null for a new configuration in which nothing differs.</summary>
    public HistoryEntry? Create(ClusterEvent happened, WallClock clock)
    {
        if (Describe(happened, clock.ToTime(happened.At)) is not { } entry) return null;
        var loop = happened.Series is not { } series ? null : new CrashLoop(
            string.Create(CultureInfo.InvariantCulture, $"{series.Service} {series.Since.Nanoseconds:x} {series.LastKind} ")
            + (happened is ClusterEvent.ServiceFailed ? "" : entry.About[0]), clock.ToTime(series.Since), series.Count);
        return entry with { Id = happened.Id, LearnedLate = happened.IsLate, Loop = loop, Picture = happened.Picture };
    }

    private HistoryEntry? Describe(ClusterEvent happened, DateTimeOffset at) => happened switch
    {
        ClusterEvent.NodesJoined { IsFirstView: true } first => new(
            at, "view", $"{Self} joined the cluster with {NameListFormatter.Join(first.Nodes)}", first.Nodes)
        { Members = first.Members },
        ClusterEvent.NodesJoined joined => DescribeView(
            at, joined.Nodes, joined.Members, $"{(joined.Nodes.Count == 1 ? "has" : "have")} joined the cluster"),
        ClusterEvent.NodesLost lost => DescribeView(at, lost.Nodes, lost.Members, lost.Nodes.Count == 1 ? "is lost" : "are lost"),
        ClusterEvent.NodesLeft left => DescribeView(at, left.Nodes, left.Members, "left the cluster") with
        {
            Reason = left.Announcement switch
            {
                null => "",
                Operation.Departure => "its daemon was stopped",
                _ => "its daemon was stopped for a restart, and its resources keep running meanwhile",
            },
        },
        ClusterEvent.QuorumChanged { State: var quorum } => new(
            at, quorum.IsQuorate ? "quorum" : "no-quorum",
            quorum.IsQuorate ? $"{Self} has quorum" : $"{Self} has no quorum and cannot run resources", [Self])
        { Reason = quorum.Explanation.Format(current.NameOf) },
        ClusterEvent.LinkChanged link =>
            new(at, "link", $"link {link.Link} between {Self} and {link.Node} is {(link.IsUp ? "up again" : "down")}", [Self, link.Node]),
        ClusterEvent.Disturbed { Disturbance: var ended } =>
            new(at, "disturbance", $"{Self} {ended.Summary}", [Self]) { Reason = ended.Closeness },
        ClusterEvent.LocksFreed freed => DescribeLocks(freed, at),
        ClusterEvent.Fencing { Step: var step } fencing => new(
            at, step.IsResult ? HistoryEntry.FencingResultKind : HistoryEntry.FencingStepKind, step.Text, [fencing.Node])
        {
            Reason = fencing.IsRepeated ? "the earlier confirmation was repeated after the daemons restarted" : step.Detail,
            State = step.Code,
        },
        ClusterEvent.Reconfigured change => ConfigurationChangeEntry.Create(change.Differences, at, change.Id),
        ClusterEvent.ServiceFailed { Name: var name, Node: var node } failed => new(
            at, HistoryEntry.FailureKind, $"{name} failed {(failed.IsFailedStart ? "to start " : "")}on {node}", [name, node])
        { Reason = failed.Reason },
        ClusterEvent.ServiceChanged change => DescribeChange(change, at),
        ClusterEvent.ServiceRemoved { Last: var last } =>
            new(at, HistoryEntry.ResourceKind, DescribeRemoval(last), [last.Spec.Name]) { State = "removed" },
        ClusterEvent.Noted note => new(at, note.Kind, note.Text, note.About) { Reason = note.Reason },
        _ => throw new UnreachableException($"event {happened.GetType().Name}"),
    };

    private static HistoryEntry DescribeView(DateTimeOffset at, IReadOnlyList<string> nodes, IReadOnlyList<string> members, string verb) =>
        new(at, "view", $"{NameListFormatter.Join(nodes)} {verb}", nodes) { Members = members };

    private HistoryEntry DescribeLocks(ClusterEvent.LocksFreed released, DateTimeOffset at)
    {
        var freed = released.Locks;
        var (node, others) = (current.GetDisplayName(freed.Node), freed.Count - freed.Names.Count);
        var names = string.Join(", ", freed.Names.Select(static name => Printable.Escape(name)));
        var lockNames = others == 0 ? names : freed.Names.Count == 0 ? $"{others} locks" : $"{names} and {others} more";
        return new HistoryEntry(at, "lock", $"locks held by clients on {node} were released: {lockNames}", [node, .. freed.Names])
        {
            Reason = $"{node} {(released.HasLeftOrderly ? "left the cluster" : "is lost")}, and its clients no longer use these locks",
        };
    }

    private HistoryEntry DescribeChange(ClusterEvent.ServiceChanged change, DateTimeOffset at)
    {
        var (resource, cause, situation) = (change.Status, change.Cause, ResourceSituation.Of(change.Status));
        var (name, isRunning) = (resource.Spec.Name, resource.State == ResourceState.Running);

        // A length of 0 means that it is not known.
        var length = change.DownSince is { } since ? Math.Max(1, (long)(change.At - since).TotalMilliseconds) : 0;
        string[] sentences =
        [
            cause.SameAsReasonCode == resource.Code ? "" : cause.Text,
            isRunning && change.FailedStartCount > 0
                ? $"{Plural.Format(change.FailedStartCount, "start")} failed on {NameListFormatter.Join(change.FailedStartNodes)}"
                : "",
            resource.Reason.Format(current.NameOf),
        ];
        return new HistoryEntry(
            at, situation.IsTransition ? HistoryEntry.TransitionKind : HistoryEntry.ResourceKind,
            DescribeSituation(situation, name, change.Owner, change.From),
            [name, .. new[] { change.From, change.Owner }.OfType<string>().Distinct()])
        {
            Reason = string.Join("; ", sentences.Where(static sentence => sentence.Length > 0).Distinct()),
            SilentMs = isRunning ? length : 0,
            DownMs = isRunning ? 0 : length,
            Owner = change.Owner,
            State = situation.StateCode,
            Cause = cause.Code.Length > 0 ? cause.Code : null,
        };
    }

    private static string DescribeSituation(ResourceSituation situation, string name, string? owner, string? from) => situation.State switch
    {
        ResourceState.Running => $"{name} is running on {owner}{(from is not null && from != owner ? $", moved from {from}" : "")}",
        ResourceState.Starting => $"{name} is starting on {owner}",
        ResourceState.Stopping => situation.IsTransition ? $"{name} is stopping on {owner}" : $"{name} does not stop on {owner}",
        ResourceState.Blocked when situation.IsTransition => $"{name} is waiting to start",
        ResourceState.Blocked when situation.Wait == ReasonCodes.LostGrant => $"{name} cannot fail over, because it may still be running",
        ResourceState.Backup => $"{name} is the backup of a router outside the cluster",
        ResourceState.Stopped => $"{name} is stopped",
        ResourceState.Unknown => $"the state of {name} is unknown",
        _ => $"{name} is not running on any node",
    };

    private static string DescribeRemoval(ResourceStatus last) =>
        last.IsForgotten ? $"{last.Spec.Name} was removed during a hold: it keeps running without the cluster"
        : last.Code == ReasonCodes.Renamed ? $"{last.Spec.Name} was renamed: {last.Reason}"
        : $"{last.Spec.Name} was stopped and removed: it is no longer in the configuration";
}
