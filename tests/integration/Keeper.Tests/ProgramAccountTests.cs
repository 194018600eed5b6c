using Membership.KeeperContract;
using Membership.Namespaces;

namespace Membership.Keeper.Tests;

/// <summary>Tests the settings <c>user</c> and <c>group</c>, with a keeper that sees the test's own account files.</summary>
[Trait("Depth", "daemons")]
public sealed class ProgramAccountTests : IDisposable
{
    private const string Identity = "echo $(id -u) $(id -G) $HOME $USER";

    private readonly string _directory = Directory.CreateTempSubdirectory("accounts").FullName;

    [NetworkFact]
    public async Task Programs_of_every_type_run_under_the_account_and_an_unknown_account_is_named()
    {
        await using var keeper = await StartKeeperAsync();
        await using var daemon = await keeper.ConnectDaemonAsync();
        var script = Path.Combine(_directory, "script");
        await File.WriteAllTextAsync(script, $"#!/bin/sh\n{Identity}\nexit 3\n");
        ExternalCommand.Run("chmod", "755", script, _directory);
        var command = $"""["{script}"]""";
        (string Type, string Settings, string Expected)[] cases =
        [
            ("process", $""" "command":{command},"user":"web" """, "4001 4002 4003 /srv/web web"),
            ("process", $""" "command":{command},"user":"4001","group":"logs" """, "4001 4003 4002 /srv/web web"),
            ("process", $$""" "command":{{command}},"user":"web","environment":{"HOME":"/x"} """, "4001 4002 4003 /x web"),
            ("process", $""" "command":{command},"group":"4999" """, "last output: 0 4999"),
            ("script", $""" "script":"{script}","user":"web" """, "4001 4002 4003 /srv/web web"),
            ("hook", $$""" "started":{{command}},"user":"web","start_timeout_ms":300,"health":{"command":{{command}} } """, "4001 4002"),
            ("process", """ "command":["/bin/sh","-c","echo reopened >/dev/stderr"],"user":"web" """, "last output: reopened"),
            ("process", $""" "command":{command},"user":"wbe" """, "user wbe does not exist on this node"),
            ("script", $""" "script":"{script}","group":"wbe" """, "group wbe does not exist on this node"),
        ];

        foreach (var (index, (type, settings, _)) in cases.Index())
            await daemon.StartResourceAsync($"r{index}", (ulong)index + 1, "{" + settings + "}", type: type);

        foreach (var (index, (_, _, expected)) in cases.Index())
            Assert.Contains(expected, (await daemon.WaitForStoppedAsync((ulong)index + 1)).Reason, StringComparison.Ordinal);
        await keeper.WaitForLogAsync($"r5: {script} exited with code 3; last output: 4001 4002");
    }

    [NetworkFact]
    public async Task Probe_runs_under_its_account_and_fails_without_it()
    {
        await using var keeper = await StartKeeperAsync();
        await using var daemon = await keeper.ConnectDaemonAsync();
        (string? User, string? Group, string Ids, bool Passes)[] cases =
        [
            ("web", null, "4001 4002", true), ("web", "logs", "4001 4003", true), (null, "logs", "0 4003", true),
            ("web", null, "0 0", false), ("wbe", null, "0 0", false),
        ];

        foreach (var (index, (user, group, ids, passes)) in cases.Index())
        {
            string[] command = ["/bin/sh", "-c", $"[ \"$(id -u) $(id -g)\" = '{ids}' ]"];
            var probe = new KeeperCommand.ProbeAs((ulong)index, command, 20_000, user, group);
            Assert.True(await daemon.Connection.SendAsync(probe, CancellationToken.None));
            Assert.Equal(passes, (await daemon.WaitForEventAsync<KeeperEvent.ProbeResult>(each => each.Number == probe.Number)).Succeeded);
        }

        await keeper.WaitForLogAsync("a probe cannot run: user wbe does not exist on this node");
    }

    [NetworkFact]
    public async Task Notify_command_of_a_balancer_runs_under_its_account()
    {
        using var network = new TwoHostNetwork();
        network.RunProgramOnKeeperHost("sh", "-c", "echo 1 >/proc/sys/net/ipv4/ip_forward");
        await using var keeper = await KeeperHarness.StartAsync(network.KeeperNamespace);
        await using var daemon = await keeper.ConnectDaemonAsync();
        const string Settings = """
            {"address":"10.98.0.100","ports":[80],"protocol":"tcp","method":"nat","scheduler":"hash","servers":[{"address":"10.98.0.2"}],
             "notify":{"available":["/bin/sh","-c","id -un; exit 1"],"user":"nobody"}}
            """;

        var definitions = new KeeperCommand.SetBalancers([new("lb", 1, Settings, ["10.98.0.100"], [])]);
        Assert.True(await daemon.Connection.SendAsync(definitions, CancellationToken.None));
        await daemon.StartResourceAsync("lb", 1, Settings, type: "balancer");

        await keeper.WaitForLogAsync("last output: nobody");
    }

    [NetworkFact]
    public async Task Restarted_keeper_kills_all_processes_of_another_user_when_the_lease_expires()
    {
        await using var keeper = await StartKeeperAsync();
        await using (var first = await keeper.ConnectDaemonAsync())
        {
            await first.StartShellProcessAsync("web", 1, "trap '' TERM; (setsid sleep 1000 &); exec sleep 1000", ""","user":"web" """);
            await first.WaitForRunningAsync(1);
        }

        await Eventually.HoldsAsync("both processes start", TimeSpan.FromSeconds(20), () => keeper.ListResourceProcesses().Count >= 2);
        await keeper.KillKeeperAsync();
        await keeper.StartKeeperAsync();
        await using var daemon = await keeper.ConnectDaemonAsync();
        Assert.NotEmpty(keeper.ListResourceProcesses());

        keeper.Lease.WriteDeadline(0);

        Assert.True((await daemon.WaitForStoppedAsync(1)).LeaseEnded);
        Assert.Empty(keeper.ListResourceProcesses());
    }

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    private async Task<KeeperHarness> StartKeeperAsync()
    {
        await File.WriteAllTextAsync(Path.Combine(_directory, "passwd"), "root:x:0:0::/:/bin/sh\nweb:x:4001:4002::/srv/web:/bin/false\n");
        await File.WriteAllTextAsync(Path.Combine(_directory, "group"), "root:x:0:\nweb:x:4002:\nlogs:x:4003:web\n");
        const string Mount = "mount --bind $0/passwd /etc/passwd && mount --bind $0/group /etc/group && exec \"$@\"";
        return await KeeperHarness.StartAsync(wrapperCommand: ["unshare", "--mount", "sh", "-c", Mount, _directory]);
    }
}
