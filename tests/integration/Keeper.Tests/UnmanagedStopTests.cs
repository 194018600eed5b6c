using Membership.Keeper.Tests.Mounts;
using Membership.KeeperContract;
using Membership.Namespaces;

namespace Membership.Keeper.Tests;

/// <summary>Tests the stop of a copy that the keeper did not start.</summary>
[Trait("Depth", "daemons")]
public sealed class UnmanagedStopTests
{
    private const string Script = """
        #!/bin/sh
        case $1 in
            start) touch "$0.on" ;;
            stop) rm -f "$0.on"; while [ -e "$0.slow" ]; do sleep 0.02; done ;;
            status) [ -e "$0.on" ] || exit 3 ;;
        esac
        """;

    [Fact]
    public async Task Script_is_stopped_unless_the_cluster_runs_it_under_any_name()
    {
        await using var keeper = await KeeperHarness.StartAsync();
        await using var daemon = await keeper.ConnectDaemonAsync();
        var script = await keeper.WriteExecutableAsync("web", Script);
        var settings = $$"""{"script":"{{script}}"}""";
        await File.WriteAllTextAsync($"{script}.on", "");
        await File.WriteAllTextAsync($"{script}.slow", "");

        var target = new KeeperCommand.AddScanTarget("web", "script", settings);
        var stop = StopAsync(daemon, target);
        await Eventually.HoldsAsync("the stop begin", TimeSpan.FromSeconds(20), () => !File.Exists($"{script}.on"));
        Assert.Equal(["web"], await daemon.ScanUnmanagedResourcesAsync(1, target));
        File.Delete($"{script}.slow");
        Assert.Null(await stop);
        Assert.Equal(["web"], (await daemon.ScanAsync(2, target)).Inactive);

        await daemon.StartResourceAsync("web", 1, settings, type: "script");
        await daemon.WaitForRunningAsync(1);
        Assert.Equal("the cluster runs it here as web", await StopAsync(daemon, new("alias", "script", settings)));
        Assert.True(File.Exists($"{script}.on"));
    }

    [NetworkTheory]
    [InlineData("192.0.2.1", "192.0.2.2")]
    public async Task Address_is_removed_without_the_others_of_its_subnet(string stray, string other)
    {
        using var network = new TwoHostNetwork();
        await using var keeper = await KeeperHarness.StartAsync(network.KeeperNamespace);
        await using var daemon = await keeper.ConnectDaemonAsync();
        network.RunProgramOnKeeperHost("sh", "-ec", $"""
            ip link add x type veth peer name y; ip address add {stray}/24 dev x; ip address add {other}/24 dev x
            """);

        Assert.Null(await StopAsync(daemon, new("ip", "ip", $$"""{"address":"{{stray}}/24"}""")));

        var addresses = network.RunProgramOnKeeperHost("ip", "address", "show", "dev", "x");
        Assert.DoesNotContain($"{stray}/", addresses, StringComparison.Ordinal);
        Assert.Contains($"{other}/", addresses, StringComparison.Ordinal);
    }

    [MountFact]
    [Trait("Depth", "system")]
    public async Task File_system_is_unmounted()
    {
        await using var bed = await MountTestBed.StartAsync();
        bed.Run("""mkdir -p "$AT"; mount "$DEV" "$AT" """);

        Assert.Null(await StopAsync(bed.Daemon, new("data", "mount", bed.Settings())));

        Assert.True(bed.IsDeviceFree);
    }

    private static async Task<string?> StopAsync(FakeDaemonConnection daemon, KeeperCommand.AddScanTarget target)
    {
        Assert.True(await daemon.Connection.SendAsync(new KeeperCommand.StopUnmanaged(target, 10_000), CancellationToken.None));
        return (await daemon.WaitForEventAsync<KeeperEvent.UnmanagedStopEnded>(each => each.Name == target.Name)).Error;
    }
}
