using Membership.Daemon.Resources;
using Membership.Failover;
using Membership.Links;
using Membership.Requests;

namespace Membership.Daemon.Tests.Resources;

/// <summary>Tests which commands the web page is told to offer.</summary>
public sealed class PossibleCommandsTests
{
    private static readonly NodeId[] Nodes = [new(1), new(2), new(3)];

    [Fact]
    public void Primary_is_not_offered_a_move_to_a_held_copy()
    {
        var actions = ListActions(isQuorate: true);

        Assert.Equal([Nodes[2]], actions.Where(static each => each.Action == ResourceAction.Move).Select(static each => each.Node));
    }

    [Fact]
    public void Nothing_is_offered_without_quorum() => Assert.Empty(ListActions(isQuorate: false));

    private static IEnumerable<(ResourceAction Action, NodeId Node)> ListActions(bool isQuorate)
    {
        var role = CreateRunning(new ResourceSpec("db", "ocf", "{}"), Nodes[0]);
        var copies = Nodes
            .Select(static node => CreateRunning(new ResourceSpec($"db@{node}", "ocf", "{}") { CopyOf = "db", Only = [node] }, node))
            .Select(static copy => copy with { IsHeld = copy.Owner == Nodes[1] });
        var state = FailoverState.Unknown with { IsPrimary = isQuorate, Resources = [role, .. copies] };
        return new PossibleCommands(state, [role], new CopyCommandChecks(static node => $"{node}"), static (_, _) => { })
            .ListActions(Nodes);
    }

    private static ResourceStatus CreateRunning(ResourceSpec spec, NodeId owner) =>
        new(spec, ResourceState.Running, owner, owner, "", 1, false, false, null, [], [], null, Quorum.Outlook.Serving.Plain);
}
