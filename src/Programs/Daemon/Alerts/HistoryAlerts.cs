using Membership.Configuration;
using Membership.Daemon.Fencing;
using Membership.Daemon.History;
using Membership.Failover;

namespace Membership.Daemon.Alerts;

/// <summary>Selects the history entries that are alerts. Their ids are already the same on all nodes.</summary>
internal static class HistoryAlerts
{
    /// <summary>Returns the events of an entry. What this daemon has learned late was for the nodes that saw it to send.</summary>
    public static IEnumerable<AlertEvent> From(HistoryEntry entry) => entry switch
    {
        { LearnedLate: true } => [],
        { Kind: HistoryEntry.ResourceKind, State: "running", About: [var name, var from, var to] } =>
        [
            CreateMove($"{entry.Id} {name}", entry.At, name, from, to) with
            {
                Detail = entry.Reason,
                HasOutsideCause =
                    entry.Cause is not (null or StopCodes.Failed or StopCodes.Leader or StopCodes.NodeIneligible or StopCodes.Failback),
            },
        ],
        { Kind: "failure", About: [var name, var node] } =>
            [Create(AlertKinds.ResourceFailed, entry, name, entry.Text) with { Node = node }],
        { State: FencingEvent.Off or FencingEvent.ConfirmedOff or FencingEvent.WatchdogReset, About: [var node] } =>
            [Create(AlertKinds.NodeFenced, entry, node, entry.Text)],
        { Kind: "view", Members: { } members } when entry.Id.EndsWith(" lost", StringComparison.Ordinal) =>
            entry.About.Select(node => CreateLoss(entry, node, members)),
        _ => [],
    };

    public static AlertEvent CreateMove(string key, DateTimeOffset at, string name, string from, string to) =>
        new(AlertKinds.ResourceMoved, key, at, name, $"{name} moved from {from} to {to}") { Node = to, From = from };

    private static AlertEvent Create(string kind, HistoryEntry entry, string about, string text) =>
        new(kind, $"{entry.Id} {about}", entry.At, about, text) { Detail = entry.Reason };

    // A side that is not the larger one may itself have been cut off.
    private static AlertEvent CreateLoss(HistoryEntry entry, string node, IReadOnlyList<string> members)
    {
        var remaining = NameListFormatter.Join(members);
        var text = members.Count > entry.About.Count ? $"{node} is lost" : $"{remaining} lost contact with {node}";
        return Create(AlertKinds.NodeLost, entry, node, text) with { Detail = $"remaining members: {remaining}" };
    }
}
