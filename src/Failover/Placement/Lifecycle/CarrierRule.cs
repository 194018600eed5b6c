using Membership.Failover.Planner;
using Membership.Links;

namespace Membership.Failover.Lifecycle;

/// <summary>Decides how long an address on one node may be without a carrier before it fails, and takes its group along.</summary>
/// <remarks>The owner decides this alone, from the members' readiness reports. It is no replicated decision.</remarks>
/// <param name="grace">The value of <c>timing.grace</c>.</param>
internal sealed class CarrierRule(InstanceCatalog catalog, Candidate[] members, NodeId node, TimeSpan grace)
{
    /// <summary>The ports of one switch lose and regain their carriers within this time of each other.</summary>
    public static readonly TimeSpan PortSpread = TimeSpan.FromSeconds(3);

    /// <summary>Stands for no limit. It is a number, because the keeper's contract has no other way to express that.</summary>
    public static readonly TimeSpan Unlimited = TimeSpan.FromDays(36500);

    private readonly IReadOnlyDictionary<string, NotReadyCause>? _ownFaults = Array.Find(members, member => member.Node == node).NotReady;

    /// <param name="isCostlyToMove">The group waits for the whole grace when its node is absent.</param>
    public TimeSpan GetGrace(Instance address, bool isCostlyToMove)
    {
        var usual = isCostlyToMove || grace < PortSpread ? grace : PortSpread;
        if (_ownFaults?.GetValueOrDefault(address.Name) != NotReadyCause.NoCarrier) return usual;

        // A node that has quorum alone cannot tell whether its peer is down, or has a carrier and serves as well.
        if (members.Length == 1 && catalog.Activity.Nodes.AllNodes.Length > 1) return grace;
        return IsAnotherNodeBetterOff(address) ? usual : Unlimited;
    }

    private bool IsAnotherNodeBetterOff(Instance address)
    {
        var wish = catalog[address.FindHead()].Wish;
        if (address.FailsAlone || wish.Cause is PlacementCause.Held or PlacementCause.KeptForHold) return false;
        return members.Any(member => member.Obstacle is null
            && (member.NotReady is not { } faults || !faults.TryGetValue(address.Name, out var cause)
                || cause == NotReadyCause.ServiceDown)
            && wish.Obstacles.All(obstacle => obstacle.Node != member.Node || IsLesserEvil(obstacle)));
    }

    /// <summary>Such a node is tried once the address has failed here.</summary>
    private static bool IsLesserEvil(in Obstacle obstacle) =>
        obstacle.Kind is ObstacleKind.Failed or ObstacleKind.WorseConnected or ObstacleKind.Unhealthy or ObstacleKind.NoReadableSecondary
        || obstacle.Detail is NotReadyCause.ServiceDown;
}
