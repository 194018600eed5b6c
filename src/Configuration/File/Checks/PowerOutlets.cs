using Membership.Settings;

namespace Membership.Configuration;

/// <summary>Recognizes the outlets of redundant power supplies, which prove that a node is off only if all of them are.</summary>
public static class PowerOutlets
{
    /// <summary>Returns true if two devices of a node may each feed one of its power supplies.</summary>
    /// <remarks>The <c>plug</c> of a known agent for a hypervisor, a cloud or a blade chassis names a whole host.</remarks>
    public static bool MayFeedOneSupplyEach(FenceDevice one, FenceDevice other) =>
        (IsOutlet(one) && IsOutlet(other)) || (one.Agent == other.Agent && !FenceAgents.CutsPower(one.Agent));

    /// <summary>Returns a finding if two levels switch different outlets, and the later one lacks <c>as_fallback</c>.</summary>
    public static FenceFinding? FindUnconfirmedFallback(NodeConfiguration node) =>
        (from later in node.FencingLevels.Index()
         where !later.Item.Any(static each => each.IsFallback)
         from earlier in node.FencingLevels.Take(later.Index)
         where !earlier.Select(SharedFenceDevices.GetOutletKey).ToHashSet().SetEquals(later.Item.Select(SharedFenceDevices.GetOutletKey))
         from device in later.Item
         where earlier.Any(other => MayFeedOneSupplyEach(device, other))
         select new FenceFinding(
             FenceRisk.SeparateOutlets, node, device,
             "is an outlet in another level than an earlier one, so the node would count as off while it runs on its other power supply",
             "Put the outlets in one level: fence: [[{ ... }, { ... }]]. "
             + "If each level cuts all power, add as_fallback: true to the later outlet."))
        .FirstOrDefault();

    private static bool IsOutlet(FenceDevice device) => FenceAgents.CutsPower(device.Agent)
        ? FenceAgents.SwitchesOutlet(device.Agent)
        : (device.GetParameter("plug") ?? device.GetParameter("port")) is not null;
}
