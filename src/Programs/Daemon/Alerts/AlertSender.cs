using Membership.Links;

namespace Membership.Daemon.Alerts;

/// <summary>One run of a daemon that can send alerts.</summary>
/// <param name="StartedUnixMs">When the daemon started, on its own clock. A wrong clock changes only the order of the senders.</param>
internal readonly record struct AlertSender(NodeId Node, long StartedUnixMs)
{
    /// <summary>Puts the daemon that has run longest first, because it has seen the most. A node that returns displaces nobody.</summary>
    public static List<AlertSender> Order(IEnumerable<AlertSender> senders) =>
        [.. senders.OrderBy(static each => each.StartedUnixMs).ThenBy(static each => each.Node)];
}
