using Membership.Keeper.Watchdog;

namespace Membership.Keeper.Tests;

/// <summary>Tests watchdog drivers with unusual behaviour: those with a pretimeout, such as hpwdt, and ipmi_watchdog.</summary>
public sealed class WatchdogDriverTests : IDisposable
{
    private const uint MagicClose = 0x0100;

    private readonly string _sysfs = Directory.CreateTempSubdirectory("sysfs").FullName;

    [Theory]
    [Trait("Depth", "daemons")]
    [InlineData("pretimeout", new[] { "no-pretimeout", "time 10" })]
    [InlineData("fixed-pretimeout", new[] { "no-pretimeout", "time 20" })]
    public async Task A_pretimeout_is_disabled_or_added_to_the_timeout(string trait, string[] settings)
    {
        await using var keeper = await KeeperHarness.StartAsync(useFakeWatchdog: true);
        await using var daemon = await keeper.ConnectDaemonAsync();
        var watchdog = new FakeWatchdogDevice(keeper, $"hpwdt 1 {trait}");

        await daemon.ConfigureWatchdogAsync(watchdog.Path);

        await watchdog.WaitUntilFedAsync();
        Assert.Equal(settings, watchdog.Lines.Skip(1).Where(static line => !line.StartsWith("fed ", StringComparison.Ordinal)));
    }

    [Fact]
    [Trait("Depth", "daemons")]
    public async Task A_watchdog_whose_pretimeout_leaves_too_little_time_is_disarmed()
    {
        await using var keeper = await KeeperHarness.StartAsync(useFakeWatchdog: true);
        await using var daemon = await keeper.ConnectDaemonAsync();
        var watchdog = new FakeWatchdogDevice(keeper, "hpwdt 1000 fixed-pretimeout");
        await File.AppendAllTextAsync(watchdog.Path, "time 15\n");

        Assert.Equal(0, (await daemon.ConfigureWatchdogAsync(watchdog.Path)).WatchdogMs);

        Assert.True(watchdog.IsDisarmed);
    }

    [Theory]
    [InlineData("reset", "N", true, false)]
    [InlineData("power_cycle", "Y", true, true)]
    [InlineData("power_off", "N", true, false)]
    [InlineData("none", "N", false, false)]
    [InlineData(null, "N", false, false)]
    public void Ipmi_watchdog_eligibility_depends_on_its_module_parameters(
        string? action, string nowayout, bool isEligible, bool isNoWayOut)
    {
        if (action is not null) Write("module/ipmi_watchdog/parameters/action", action);
        Write("module/ipmi_watchdog/parameters/nowayout", nowayout);
        Write("class/watchdog/watchdog0/nowayout", "1");

        var traits = new WatchdogDrivers(_sysfs).GetTraits("IPMI", options: 0, "/dev/watchdog");

        Assert.Equal(isEligible,
            WatchdogEligibility.GetIneligibleReason(
                traits, WatchdogEligibility.TimeoutMin, isStored: true, hypervisor: null, isTrusted: false) is null);
        Assert.Equal(isNoWayOut, traits.IsNoWayOut);
    }

    [Theory]
    [InlineData("iTCO_wdt", true)]
    [InlineData("SBC60xx", false)]
    public void Nowayout_is_read_only_from_the_entry_of_the_same_driver(string identity, bool isNoWayOut)
    {
        Write("class/watchdog/watchdog0/identity", "iTCO_wdt");
        Write("class/watchdog/watchdog0/nowayout", "1");

        Assert.Equal(isNoWayOut, new WatchdogDrivers(_sysfs).GetTraits(identity, MagicClose, "/dev/watchdog").IsNoWayOut);
    }

    public void Dispose() => Directory.Delete(_sysfs, recursive: true);

    private void Write(string file, string value)
    {
        var path = Path.Combine(_sysfs, file);
        Directory.CreateDirectory(Path.GetDirectoryName(path)!);   // not null: the path always has a directory
        File.WriteAllText(path, value + "\n");
    }
}
