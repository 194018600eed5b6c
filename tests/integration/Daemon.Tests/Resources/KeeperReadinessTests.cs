using Membership.Daemon.Keeper;
using Membership.Failover;
using Membership.KeeperContract;
using Membership.Links;

namespace Membership.Daemon.Tests.Resources;

/// <summary>Tests which resources the keeper is asked to watch.</summary>
public sealed class KeeperReadinessTests
{
    [Fact]
    public void Keeper_watches_what_it_may_run_and_learns_what_an_earlier_resource_may_provide()
    {
        ResourceSpec[] resources =
        [
            new("ip", "ip", "{}"),
            new("mount", "script", "{}") { With = "ip" },
            new("second-ip", "ip", "{}") { With = "mount" },
            new("db", "process", "{}") { With = "second-ip" },
            new("report", "process", "{}") { After = ["db"] },
            new("elsewhere", "process", "{}") { Only = [new NodeId(2)] },
            new("worker", "consumer", "{}"),
        ];

        var commands = KeeperReadiness.CreateCommands(resources, new NodeId(1)).ToList();

        Assert.IsType<KeeperCommand.WatchReadiness>(commands[^1]);
        Assert.Equal(
            [("ip", false), ("mount", false), ("second-ip", true), ("db", true), ("report", true)],
            commands.OfType<KeeperCommand.AddReadinessTarget>().Select(target => (target.Name, target.StartsAfterOthers)));
    }
}
