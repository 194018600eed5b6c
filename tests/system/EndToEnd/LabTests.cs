using Membership.Namespaces;
using Xunit;
using Xunit.Abstractions;

namespace Membership.EndToEnd;

/// <summary>Checks that the lab's faults take effect, because a test that expects no harm would also pass without them.</summary>
[Trait("Depth", "system")]
public sealed class LabTests(ITestOutputHelper output)
{
    [LabTheory]
    [InlineData(NetworkService.Networkd)]
    [InlineData(NetworkService.NetworkManager)]
    public async Task Network_faults_affect_only_their_port_or_path(NetworkService network)
    {
        using var lab = new DebianLab(output.WriteLine, hosts: 2, network);
        string[] addresses = ["10.0.0.2", "fd00::2", "10.0.1.2", "fd00:1::2", "10.0.0.201"];
        foreach (var address in addresses) await lab.WaitUntilAsync("n1", Ping(address));
        Assert.Equal("n2\n", lab.Run("n1", "ssh n2 hostname"));

        lab.SilencePort("n1", "eth0");
        Assert.Equal(["10.0.1.2", "fd00:1::2"], ListReachable());
        lab.Heal();
        lab.SilencePath("n1", "n2");
        Assert.Equal(["10.0.0.201"], ListReachable());
        lab.PullCable("n1", "eth1");
        Assert.Equal("1\n0\n", lab.Run("n1", "cat /sys/class/net/eth?/carrier"));

        static string Ping(string address) => $"ping -c 1 -W 0.5 {address}";
        List<string> ListReachable() => [.. addresses.Where(address => lab.Execute("n1", Ping(address)).Code == 0)];
    }

    [LabFact]
    public void Only_the_disk_survives_a_reboot_or_a_fencing()
    {
        const string Change = "touch /root/kept /run/lost; ip address add 10.0.0.99/24 dev eth0; cat /proc/sys/kernel/random/boot_id";
        const string Check = "rm /root/kept; test ! -e /run/lost; cat /proc/sys/kernel/random/boot_id";
        using var lab = new DebianLab(output.WriteLine, hosts: 2);

        var bootId = lab.Run("n1", Change);
        lab.Reboot("n1");
        Assert.NotEqual(bootId, lab.Run("n1", Check));

        bootId = lab.Run("n1", Change);
        lab.Run("n2", @"printf '%s\n' ip=strip plug=n1 state_dir=/lab/power-strip action=off | fence_lab");
        Assert.True(lab.ReadFencings() is [{ Host: "n1", By: "n2" }]);
        lab.PowerOn("n1");
        Assert.NotEqual(bootId, lab.Run("n1", Check));
        Assert.False(lab.HasAddress("n1", "10.0.0.99"));
    }

    [LabFact]
    public void Hosts_have_no_access_to_the_clock_the_watchdog_modules_or_global_settings()
    {
        using var lab = new DebianLab(output.WriteLine, hosts: 2);

        Assert.DoesNotMatch("sys_time|sys_module|sys_boot|mknod", lab.Run("n1", "setpriv --dump; systemd-run --pipe setpriv --dump"));
        Assert.DoesNotMatch("watchdog|rtc|kmsg", lab.Run("n1", "ls /dev"));
        lab.Run("n1", "test ! -w /proc/sys/kernel/panic; test ! -w /sys/kernel; test -w /proc/sys/net/ipv4/ip_forward");
    }
}
