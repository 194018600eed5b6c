using Membership.Daemon.WhatIf;
using Membership.Failover;
using Membership.Links;

namespace Membership.Daemon.Tests.WhatIf;

/// <summary>Tests which predicted changes count as the effect of an operator's command.</summary>
public sealed class CommandEffectsTests
{
    private static readonly Operation MoveWeb = new Operation.ResourceCommand("web", ResourceAction.Move, new NodeId(2));

    [Fact]
    public void Restart_of_a_crashed_service_is_no_effect_of_moving_another() => Assert.Equal(
        ["job"],
        CommandEffects.FindUnaffected(
            [MoveWeb], [On("web", 1), On("job", 0)], with: [On("web", 2), On("job", 3)], without: [On("web", 1), On("job", 3)]));

    [Fact]
    public void Crashed_service_that_the_command_sends_elsewhere_is_affected() => Assert.Empty(
        CommandEffects.FindUnaffected(
            [new Operation.Standby(new NodeId(3), true)], [On("job", 0)], with: [On("job", 1)], without: [On("job", 3)]));

    [Fact]
    public void Restart_on_the_same_node_is_an_effect()
    {
        var restarted = On("web", 1) with { LastStop = new RecordedStop(1, new NodeId(1), StopReason.OperatorRestart) };

        Assert.Empty(CommandEffects.FindUnaffected(
            [new Operation.ResourceCommand("web", ResourceAction.Restart, default)], [On("web", 1)], [restarted], [On("web", 1)]));
    }

    [Fact]
    public void Move_that_anticipates_a_pending_failback_is_an_effect()
    {
        foreach (var command in (Operation[])[MoveWeb, new Operation.Standby(new NodeId(1), true)])
            Assert.Empty(CommandEffects.FindUnaffected([command], [On("web", 1)], with: [On("web", 2)], without: [On("web", 2)]));
    }

    private static ResourceStatus On(string name, ushort node) => new(
        new ResourceSpec(name, "process", "{}"), node == 0 ? ResourceState.Blocked : ResourceState.Running,
        node == 0 ? null : new NodeId(node), null, "", 1, false, false, null, [], [], null, Quorum.Outlook.Serving.Plain);
}
