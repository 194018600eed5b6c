using Membership.Failover;
using Membership.Links;

namespace Membership.Daemon.Resources;

/// <summary>
/// Builds the variables <c>OCF_RESKEY_CRM_meta_notify_*</c> for an OCF agent's <c>notify</c> action, as Pacemaker sets them.
/// </summary>
internal static class AgentNotification
{
    public static Dictionary<string, string> Create(string resource, RoleTransition transition, Func<NodeId, string> getNodeName)
    {
        var variables = new Dictionary<string, string>
        {
            ["type"] = transition.Phase == TransitionPhase.Before ? "pre" : "post",
            ["operation"] = GetName(transition.Step.Action),
        };
        foreach (var action in Enum.GetValues<RoleAction>())
            AddList(GetName(action), transition.Plan.Where(step => step.Action == action).Select(static step => step.Node));
        AddList("active", transition.Active);
        AddList("inactive", transition.Plan.Where(static step => step.Action == RoleAction.Start).Select(static step => step.Node)
            .Except(transition.Active));
        foreach (var name in (string[])["master", "promoted"]) AddList(name, transition.Primary is { } primary ? [primary] : []);
        foreach (var name in (string[])["slave", "unpromoted"]) AddList(name, transition.Active.Where(node => node != transition.Primary));
        return variables;

        // An empty list is one space.
        void AddList(string name, IEnumerable<NodeId> nodes)
        {
            var names = nodes.Select(getNodeName).ToList();
            variables[$"{name}_uname"] = names.Count == 0 ? " " : string.Join(' ', names);
            variables[$"{name}_resource"] = names.Count == 0 ? " " : string.Join(' ', names.Select(_ => resource));
        }
    }

    private static string GetName(RoleAction action) => action.ToString().ToLowerInvariant();
}
