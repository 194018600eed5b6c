using Membership.Configuration;
using Membership.Daemon.History;
using Membership.Daemon.Timeline;
using Membership.Failover;

namespace Membership.Daemon.Alerts;

/// <summary>Selects the events of the timeline that are alerts.</summary>
internal static class TimelineAlerts
{
    /// <summary>Returns the alerts for an event. One that this daemon has learned of late was for the nodes that saw it to send.</summary>
    /// <param name="worded">The event's entry in the history, which supplies only its time and its sentences.</param>
    public static IEnumerable<AlertEvent> From(ClusterEvent happened, HistoryEntry worded)
    {
        return happened switch
        {
            { IsLate: true } => [],
            ClusterEvent.ServiceChanged { Status.State: ResourceState.Running, From: { } from, Owner: { } to } move when from != to =>
                [CreateMove(move, from, to)],
            ClusterEvent.ServiceFailed failed => [Create(AlertKinds.ResourceFailed, failed.Name) with { Node = failed.Node }],
            ClusterEvent.Fencing { Step.Code: FencingEvent.Off or FencingEvent.ConfirmedOff or FencingEvent.WatchdogReset } fenced =>
                [Create(AlertKinds.NodeFenced, fenced.Node)],
            ClusterEvent.NodesLost lost => lost.Nodes.Select(node => CreateLoss(lost, node)),
            _ => [],
        };

        AlertEvent Create(string kind, string about) =>
            new(kind, $"{happened.Id} {about}", worded.At, about, worded.Text) { Detail = worded.Reason };

        AlertEvent CreateMove(ClusterEvent.ServiceChanged move, string from, string to) =>
            AlertEvent.CreateMove($"{move.Id} {move.Status.Spec.Name}", worded.At, move.Status.Spec.Name, from, to) with
            {
                Detail = worded.Reason,
                HasOutsideCause =
                    move.Cause.Code is not ("" or StopCodes.Failed or StopCodes.Leader or StopCodes.NodeIneligible or StopCodes.Failback),
            };

        // A partition that is not the larger one may itself have been cut off.
        AlertEvent CreateLoss(ClusterEvent.NodesLost lost, string node)
        {
            var remaining = NameListFormatter.Join(lost.Members);
            var text = lost.Members.Count > lost.Nodes.Count ? $"{node} is lost" : $"{remaining} lost contact with {node}";
            return Create(AlertKinds.NodeLost, node) with { Text = text, Detail = $"remaining members: {remaining}" };
        }
    }
}
