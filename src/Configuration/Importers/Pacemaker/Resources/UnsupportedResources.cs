using System.Text.RegularExpressions;

namespace Membership.Import.Pacemaker.Resources;

/// <summary>Recognizes the resources that cannot be imported, whatever their constraints are.</summary>
internal static partial class UnsupportedResources
{
    /// <summary>Returns why the resource cannot be imported, as a clause that follows "because". Returns null if it can.</summary>
    public static string? FindReason(ResourceDraft draft)
    {
        var agent = draft.Definition.Agent;
        if (agent is { Class: "ocf", Type: "drbd" } && !draft.HasRoles)
            return "DRBD must be in a promotable clone";
        if (draft.HasRoles && (draft.GetMeta("promoted-max") ?? draft.GetMeta("master-max")) is not (null or "1"))
            return "its promoted-max is not 1, and a resource with roles has exactly one primary";
        if (draft.HasRoles && agent.Class != "ocf")
            return "only an OCF agent can have roles";
        if (ClusterStorage.FindObstacle(draft) is { } obstacle)
            return obstacle;
        if (agent is { Class: "ocf", Provider: "pacemaker", Type: "remote" })
            return "it connects a Pacemaker Remote node; make that host a member of the cluster instead";
        if (agent is { Class: "ocf", Type: "ClusterMon" })
            return "it reports Pacemaker's status; see docs/reference/metrics.md";
        if (agent.Class is not ("ocf" or "systemd" or "lsb" or "service"))
            return "only the resource classes ocf, systemd, lsb and service are supported";
        if ((draft.IsClone || draft.HasRoles)
            && (PacemakerValues.IsTrue(draft.GetMeta("globally-unique")) || draft.GetMetaScore("clone-node-max") > 1))
            return "it is a globally unique clone; copies are identical, and a node runs at most one";
        if (!NamePattern().IsMatch(draft.Name))
            return "a resource name has at most 64 letters, digits, dots, dashes or underscores; rename it in Pacemaker first";
        if (agent.Class == "ocf" ? agent.OcfName is null : !ServiceNamePattern().IsMatch(agent.Type))
            return "its agent does not have a valid name";
        return null;
    }

    [GeneratedRegex(@"^[A-Za-z0-9_][A-Za-z0-9._-]{0,63}\z")]
    private static partial Regex NamePattern();

    [GeneratedRegex(@"^[A-Za-z0-9][A-Za-z0-9._:@\\-]{0,199}\z")]
    private static partial Regex ServiceNamePattern();
}
