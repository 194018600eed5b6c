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
    public void Only_a_lone_address_is_checked_on_standbys_and_the_others_know_the_units_of_their_group()
    {
        const string Checked = """{"health":{"tcp":"127.0.0.1:80"}}""";
        ResourceSpec[] resources =
        [
            new("lone", "ip", Checked),
            new("unchecked", "ip", "{}"),
            new("by-command", "ip", """{"health":{"command":["/bin/true"]}}"""),
            new("data", "mount", "{}"),
            new("db", "systemd", Checked) { With = "data" },
            new("db-ip", "ip", Checked) { With = "db" },
            new("head", "ip", Checked),
            new("app", "systemd", "{}") { With = "head" },
            new("web@n1", "systemd", "{}") { CopyOf = "web", Only = [new NodeId(1)] },
            new("web@n2", "systemd", "{}") { CopyOf = "web", Only = [new NodeId(2)] },
            new("web-ip", "ip", Checked) { WithCopy = ["web"] },
        ];

        var targets = KeeperReadiness.CreateCommands(resources, new NodeId(1)).OfType<KeeperCommand.AddReadinessTarget>().ToList();

        Assert.Equal(["lone"], from target in targets where target.HasStandbyCheck select target.Name);
        Assert.Equal(
            ["db-ip: db", "head: app", "web-ip: web@n1"],
            from target in targets from unit in target.GroupUnits ?? [] select $"{target.Name}: {unit}");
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
