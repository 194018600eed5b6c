using System.Security;
using Membership.KeeperContract;

namespace Membership.Keeper.Ocf.Shims;

/// <summary>The command <c>crm_mon</c>, which prints the cluster's state as XML.</summary>
/// <remarks>Agents search the output with grep, so the line breaks and the order of the XML attributes matter.</remarks>
internal static class ClusterStatusCommand
{
    public static ShimReply Run(ShimCall call)
    {
        var options = new ShimOptions(call.Arguments, "--one-shot -1", "--as-xml -X", "--output-as =", "--inactive -r", "--quiet -Q");
        if (!options.Has("--as-xml") && options.Get("--output-as") != "xml")
            throw new ShimRefusalException(ShimReply.UsageError, "only the output as XML is supported");
        var cluster = call.GetCluster();
        return ShimReply.Success(
        [
            options.Has("--as-xml") ? $"<crm_mon version=\"{PacemakerVersion.Release}\">" : "<pacemaker-result>",
            $"  <summary><current_dc present=\"true\" with_quorum=\"{Format(cluster.IsQuorate)}\"/></summary>",
            "  <nodes>",
            .. cluster.Nodes.Select(FormatNode),
            "  </nodes>",
            "  <resources>",
            .. cluster.Resources.Where(static each => !each.IsPrimaryRole)
            .SelectMany(each => FormatResource(each, IsPrimary(cluster, each))),
            "  </resources>",
            options.Has("--as-xml") ? "</crm_mon>" : "</pacemaker-result>",
        ]);
    }

    private static string FormatNode(ClusterNodeState node) =>
        $"    <node name=\"{SecurityElement.Escape(node.Name)}\" id=\"{node.Id}\" online=\"{Format(node.IsMember)}\" standby=\"false\" "
        + "unclean=\"false\" type=\"member\"/>";

    /// <summary>Returns whether a copy is the running primary, or null if its resource has no roles.</summary>
    public static bool? IsPrimary(KeeperCommand.SetClusterState cluster, ClusterResourceState copy) =>
        cluster.Resources.FirstOrDefault(each => each.IsPrimaryRole && each.Name == copy.Name.Split('@')[0]) is { } role
            ? role.IsRunning && role.Node == copy.Node
            : null;

    private static IEnumerable<string> FormatResource(ClusterResourceState resource, bool? isPrimary)
    {
        var role = !resource.IsRunning ? "Stopped" : isPrimary switch { true => "Master", false => "Slave", null => "Started" };
        var agent = resource.Agent is null ? resource.Type : $"ocf:{resource.Agent}";
        yield return $"    <resource id=\"{SecurityElement.Escape(resource.Name.Split('@')[0])}\" "
            + $"resource_agent=\"{SecurityElement.Escape(agent)}\" role=\"{role}\" "
            + $"active=\"{Format(resource.IsRunning)}\" orphaned=\"false\" managed=\"true\" failed=\"{Format(resource.IsFailed)}\">";
        if (resource is { IsRunning: true, Node: { } node }) yield return $"      <node name=\"{SecurityElement.Escape(node)}\"/>";
        yield return "    </resource>";
    }

    private static string Format(bool value) => value ? "true" : "false";
}
