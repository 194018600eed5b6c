namespace Membership.Keeper.Tests.Containers;

/// <summary>Tests that podman's containers stay out of <c>machine.slice</c>, which a shutdown stops before the cluster.</summary>
[Trait("Depth", "daemons")]
public class PodmanSliceTests
{
    private const string InSlice = "create --cgroup-parent=system.slice --pull=never", Plain = "create --pull=never";

    /// <summary>The podman of this test fails every creation, so the start ends after the attempts.</summary>
    [SystemdTheory]
    [InlineData("systemd", new[] { InSlice })]
    [InlineData("cgroupfs", new[] { InSlice, Plain })]
    public async Task Container_is_created_in_the_system_slice_unless_the_cgroup_manager_refuses_slices(string manager, string[] attempts)
    {
        using var systemd = await PrivateSystemd.StartAsync("unused.target", "[Unit]\n");
        await using var keeper = await KeeperHarness.StartAsync(wrapperCommand: [.. systemd.WrapperCommand, "env", "PATH=/etc/init.d"]);
        await using var daemon = await keeper.ConnectDaemonAsync();
        var calls = Path.Combine(keeper.Directory, "calls");
        systemd.WriteInitScript("podman", $"""
            #!/bin/sh
            case $1 in
                create) echo "$*" >>'{calls}'; echo 'Error: refused'; exit 125 ;;
                info) echo 'manager {manager}' ;;
                image) echo 'json null' ;;
            esac
            """);

        await daemon.StartResourceAsync("db", 1, """{"runtime":"podman","image":"db"}""", type: "container");

        Assert.EndsWith("Error: refused", (await daemon.WaitForStoppedAsync(1)).Reason, StringComparison.Ordinal);
        Assert.Equal(attempts, (await File.ReadAllLinesAsync(calls)).Select(static call => call.Split(" --stop-timeout=")[0]));
    }
}
