using Membership.Configuration;
using Membership.V1;

namespace Membership.Page;

/// <summary>A button for an action that the cluster would accept now.</summary>
/// <param name="Query">The query string that names the <see cref="PageAction"/>.</param>
/// <param name="Title">A clause that completes "What if".</param>
internal sealed record PageOffer(string Query, string Label, string Title)
{
    /// <summary>The role that the action needs.</summary>
    public string Role { get; private init; } = RoleText.Format(V1.Role.Operate);

    /// <summary>For an action that the page confirms without a simulation: its command line. Otherwise empty.</summary>
    public string Command { get; private init; } = "";

    /// <summary>What the action does, where the predicted moves do not show it.</summary>
    public string Effect { get; private init; } = "";

    public static IEnumerable<PageOffer> ListForResource(string name, GetResourceDetailsResponse details, ResourceTable table)
    {
        var isPrimaryRole = table.Resources.Any(each => each.Name == name && each.PrimaryRole);
        return details.Promotable.Select(node => CreatePromotion(name, node, PageAction.GetNodeName(table, node)))
            .Concat(details.Actions.Select(action => Create(action, PageAction.GetNodeName(table, action.Node), isPrimaryRole)));
    }

    public static PageOffer CreateFenceTest(Machine machine) =>
        new($"fence-test={machine.Node}", "Test the fence devices", $"Test the fence devices of {machine.Name}")
        {
            Command = $"mbr fence test {machine.Name}",
            Effect = "The devices are asked for the power state, which does not change.",
        };

    private static PageOffer CreatePromotion(string name, uint node, string nodeName) =>
        new($"promote={Uri.EscapeDataString(name)}/{node}", $"Promote on {nodeName}", $"Promote {name} on {nodeName}")
        {
            Role = RoleText.Format(V1.Role.Admin),
            Command = $"mbr resource promote {name} {nodeName}",
            Effect = $"The copy on {nodeName} becomes the first primary, and the other copies get its data.",
        };

    private static PageOffer Create(ActOnResourceRequest request, string node, bool isPrimaryRole)
    {
        var name = request.Name;
        var query = $"{request.Action.ToString().ToLowerInvariant()}={Uri.EscapeDataString(name)}";
        return request.Action switch
        {
            ResourceAction.Move when request.Node == 0 => new(query, "Forget the move", $"the move of {name} is forgotten")
            {
                Effect = "The configuration decides its node again.",
            },
            ResourceAction.Move => new(
                $"{query}/{request.Node}", $"{(isPrimaryRole ? "Promote on" : "Move to")} {node}",
                isPrimaryRole ? $"{node} takes over {name}" : $"{name} moves to {node}")
            {
                Effect = $"The cluster then prefers {node} for it, until you choose Forget the move.",
            },
            ResourceAction.Start => new(query, "Start", $"{name} is started"),
            ResourceAction.Stop => new(query, "Stop", $"{name} is stopped"),
            ResourceAction.Restart => new(query, "Restart", $"{name} is restarted"),
            ResourceAction.Clear => new(query, "Clear failures", $"the failures of {name} are cleared")
            {
                Effect = "The nodes on which it has failed may run it again.",
            },
            ResourceAction.Hold => new(query, "Hold", $"{name} is put on hold")
            {
                Effect = "The cluster leaves it as it is, and neither restarts nor moves it, until it is released.",
            },
            _ => new(query, "Release", $"{name} is released") { Effect = "The cluster manages it again." },
        };
    }
}
