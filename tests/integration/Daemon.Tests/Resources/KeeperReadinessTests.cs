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

    [Fact]
    public void Keeper_learns_the_mount_points_on_which_each_resource_stands()
    {
        static ResourceSpec Mount(string name, string at) => new(name, "mount", $$"""{"device":"/dev/a","at":"{{at}}"}""");
        ResourceSpec[] resources =
        [
            Mount("share@n1", "/share") with { CopyOf = "share", Only = [new NodeId(1)] },
            Mount("data", "/data"),
            Mount("logs", "/logs") with { With = "data" },
            new("ip", "ip", "{}") { With = "data" },
            new("db", "systemd", "{}") { With = "ip", After = ["logs"] },
            new("neighbour", "systemd", "{}") { With = "data", IsIndependent = true },
            new("web", "systemd", "{}") { WithCopy = ["share"], After = ["data"] },
        ];

        var targets = KeeperReadiness.CreateCommands(resources, new NodeId(1)).OfType<KeeperCommand.AddReadinessTarget>();

        Assert.Equal(
            ["logs: /data", "db: /data /logs", "web: /share"],
            from target in targets where target.MountPoints is not null select $"{target.Name}: {string.Join(' ', target.MountPoints!)}");
    }
}
