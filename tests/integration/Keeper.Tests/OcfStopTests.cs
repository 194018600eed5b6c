using System.Diagnostics;
using System.Globalization;
using Membership.KeeperContract;
using Membership.Linux;

namespace Membership.Keeper.Tests;

/// <summary>Tests which stops of an OCF agent count, and which failed ones could be ended by fencing.</summary>
[Trait("Depth", "daemons")]
public class OcfStopTests
{
    [Theory]
    [InlineData("probe", "exit 1", "{}")]
    [InlineData("stop", "exit 0", """{"trust_stop":true}""")]
    public async Task Successful_stop_counts_unless_a_probe_contradicts_it(string action, string shell, string settings)
    {
        await using var ocf = await OcfHarness.StartAsync();
        await ocf.RunResourceAsync(settings);
        ocf.Override(action, shell);

        Assert.False((await ocf.StopResourceAsync()).Failed);
        Assert.Empty(ocf.Daemon.Events.OfType<KeeperEvent.Troubled>());
    }

    [Fact]
    public async Task Stop_ends_what_the_agent_has_left_behind_except_a_server_for_the_whole_host()
    {
        await using var ocf = await OcfHarness.StartAsync();
        ocf.Override("start", """
            for name in aardvark-dns helper; do
                ln -s /bin/sleep $name; setsid ./$name 60 </dev/null >/dev/null 2>&1 & echo $! >$name.pid
                until grep -q $name /proc/$!/comm; do :; done
            done
            """);
        await ocf.RunResourceAsync();
        using var server = Process.GetProcessById(ReadId("aardvark-dns"));

        await ocf.StopResourceAsync();

        var survivors = (Server: IsRunning(server.Id), Helper: IsRunning(ReadId("helper")));
        server.Kill();
        Assert.Equal((true, false), survivors);

        int ReadId(string name) => int.Parse(ocf.Read($"{name}.pid"), CultureInfo.InvariantCulture);
        static bool IsRunning(int process) => ProcessEntry.Read(process) is { IsZombie: false };
    }

    [Fact]
    public async Task Next_keeper_does_not_take_a_trusted_stop_for_a_running_copy()
    {
        const string settings = """{"trust_stop":true}""";
        await using var ocf = await OcfHarness.StartAsync();
        await ocf.RunResourceAsync(settings);
        ocf.Override("stop", "exit 0");
        await ocf.StopResourceAsync();

        await ocf.RestartKeeperAsync();

        var target = new KeeperCommand.AddScanTarget("db", "ocf", OcfHarness.CreateSettings(settings));
        Assert.Empty(await ocf.Daemon.ScanUnmanagedResourcesAsync(1, target));
    }

    [Theory]
    [InlineData("exit 0", true)]
    [InlineData("exit 1", false)]
    public async Task Failed_stop_says_whether_fencing_would_help_and_can_be_abandoned(string stop, bool survivesFencing)
    {
        await using var ocf = await OcfHarness.StartAsync();
        await ocf.RunResourceAsync("""{"stop_timeout_ms":1000}""");
        ocf.Override("stop", stop);

        await ocf.Daemon.StopResourceAsync("db", 1);
        var stuck = await ocf.WaitForTroubleAsync(Trouble.Stuck);
        await ocf.SendAsync(new KeeperCommand.Abandon("db", 1));

        Assert.Equal(survivesFencing, stuck.SurvivesFencing);
        Assert.False((await ocf.Daemon.WaitForStoppedAsync(1)).Failed);
        Assert.True(ocf.Exists("running"));
    }

    [Fact]
    public async Task Agent_is_not_started_before_the_cluster_has_accepted_its_unique_parameters()
    {
        await using var ocf = await OcfHarness.StartAsync();
        const string parameters = """<parameters><parameter name="lun" unique="1"><content type="string"/></parameter></parameters>""";
        ocf.Write("metadata", OcfHarness.Metadata.Replace("<actions>", $"{parameters}<actions>", StringComparison.Ordinal));
        var start = new KeeperCommand.Start("db", 1, "ocf", OcfHarness.CreateSettings("""{"parameters":{"lun":"7"}}"""), 60_000);

        await ocf.SendAsync(start with { Claims = [] });
        var resolved = await ocf.Daemon.WaitForEventAsync<KeeperEvent.ClaimsResolved>();
        Assert.False((await ocf.Daemon.WaitForStoppedAsync(1)).Failed);
        Assert.Empty(ocf.Calls);

        await ocf.SendAsync(start with { StartNumber = 2, Claims = [Assert.Single(resolved.Claims)] });
        await ocf.Daemon.WaitForRunningAsync(2);
    }
}
