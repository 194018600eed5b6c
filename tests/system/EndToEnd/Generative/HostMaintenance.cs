namespace Membership.EndToEnd.Generative;

/// <summary>What an administrator does to a host without telling the cluster. None of it is a cause for fencing.</summary>
internal static class HostMaintenance
{
    /// <summary>Longer than the default <c>start_timeout</c>, and than systemd's default limit for a stop.</summary>
    private static readonly TimeSpan SlowStart = TimeSpan.FromSeconds(65), SlowStop = TimeSpan.FromSeconds(95);

    /// <summary>Longer than the grace and the time that a restart of the daemon may take.</summary>
    private static readonly TimeSpan SlowRestart = TimeSpan.FromSeconds(40);

    public static IReadOnlyList<Step> All { get; } =
    [
        new("needrestart", static round => UpgradeLibraryAsync(round, round.Node)),
        new("reinstall-nginx", static round => ReinstallAsync(round, Service.Site, "nginx nginx-common")),
        new("reinstall-mariadb", static round => ReinstallAsync(round, Service.MariaDb, "mariadb-server")),
        new("reinstall-membership", static round => round.TypeAsync(round.Node, FormatReinstall("membership"))),
        new("reboot", static round => RebootAsync(round, round.Node)),
        new("restart-network", static round => round.TypeAsync(round.Node, "systemctl try-restart systemd-networkd NetworkManager")),
        new("carrier-flap", FlapCarrierAsync),
        new("slow-needrestart", static round => WithSlowMariaDbAsync(round, SlowRestart, TimeSpan.Zero, UpgradeLibraryAsync)),
        new("slow-reboot", static round => WithSlowMariaDbAsync(round, SlowStart, SlowStop, RebootAsync)),
    ];

    private static Task UpgradeLibraryAsync(Round round, string host)
    {
        round.AllowRestart(Service.Site, host);
        round.AllowRestart(Service.MariaDb, host);
        return round.TypeAsync(host, $"{FormatReinstall("libc6")}; needrestart -r a");
    }

    private static Task ReinstallAsync(Round round, Service service, string packages)
    {
        var host = round.GetOwner(service);
        round.AllowRestart(service, host);
        return round.TypeAsync(host, FormatReinstall(packages));
    }

    private static Task RebootAsync(Round round, string host)
    {
        round.AllowEnd(Service.All, host);
        round.Log($"{host} reboots");
        return Task.Run(() => round.Lab.Reboot(host));
    }

    /// <summary>The cable also carries the cluster's only link, so the node's lease may expire.</summary>
    private static async Task FlapCarrierAsync(Round round)
    {
        round.AllowEnd(Service.Ordinary, round.Node);
        round.Lab.PullCable(round.Node, "eth0");
        await round.EndureAsync($"{round.Node} has no carrier", 0.3, 2);
        round.Lab.PlugCable(round.Node, "eth0");
    }

    /// <summary>Runs a step on MariaDB's host, and keeps MariaDB slow until it accepts connections again.</summary>
    private static async Task WithSlowMariaDbAsync(Round round, TimeSpan start, TimeSpan stop, Func<Round, string, Task> step)
    {
        round.Log($"MariaDB needs {start.TotalSeconds} s more to start and {stop.TotalSeconds} s more to stop");
        round.Lab.SlowDownMariaDb(start, stop);
        await step(round, round.GetOwner(Service.MariaDb));
        await round.Lab.WaitUntilAsync("n1", $"mariadb-admin --host {ServiceCluster.MariaDb.Address} --user lab --connect-timeout 1 ping");
        round.Lab.SlowDownMariaDb(TimeSpan.Zero, TimeSpan.Zero);
    }

    private static string FormatReinstall(string packages) => $"NEEDRESTART_SUSPEND=1 apt-get install --reinstall {packages}";
}
