using Membership.KeeperContract;
using Membership.Links;

namespace Membership.Daemon.Keeper;

/// <summary>
/// Completes the variables <c>OCF_RESKEY_CRM_meta_notify_*</c> for an OCF agent's <c>notify</c> action, as Pacemaker sets them.
/// </summary>
internal static class AgentNotification
{
    /// <summary>Returns the order with two variables for each of its lists of nodes.</summary>
    /// <param name="getNodeName">Returns the name by which OCF agents know a node.</param>
    public static KeeperCommand.OrderCopy AddNodeNames(KeeperCommand.OrderCopy order, Func<NodeId, string> getNodeName)
    {
        if (order.Notification is not { } given) return order;
        var variables = new Dictionary<string, string>(given);
        foreach (var (list, nodes) in order.NotifiedNodes)
        {
            // An empty list is one space.
            variables[$"{list}_uname"] = nodes.Count == 0 ? " " : string.Join(' ', nodes.Select(id => getNodeName(new NodeId(id))));
            variables[$"{list}_resource"] = nodes.Count == 0 ? " " : string.Join(' ', nodes.Select(_ => order.Name));
        }

        return order with { Notification = variables };
    }
}
