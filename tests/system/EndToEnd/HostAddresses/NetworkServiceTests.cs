using Membership.Namespaces;
using Xunit;
using Xunit.Abstractions;

namespace Membership.EndToEnd.HostAddresses;

/// <summary>Tests virtual IPs of both families on eth1, while a real network service removes and restores the host's addresses.</summary>
/// <remarks>The cluster's link and the default routes are on eth0, and the addresses name no interface.</remarks>
[Trait("Depth", "system")]
public sealed class NetworkServiceTests(ITestOutputHelper output)
{
    private const string Resources = """
        resources:
          - { name: ip4, type: ip, address: 10.0.1.100/24, prefer: n1, failback: always, split: serve-both }
          - { name: ip6, type: ip, address: "fd00:1::100/64", with: ip4, split: serve-both }
          - { name: route, type: route, to: 198.51.100.0/24, via: 10.0.1.201, with: ip6, split: serve-both }
          - { name: web, type: systemd, unit: nginx, with: route, split: serve-both }
        """;

    private const string ShowInvocation = "systemctl show --value -p InvocationID nginx";

    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(40);
    private static readonly TimeSpan FlapTime = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan PortSpread = TimeSpan.FromSeconds(1);

    /// <summary>Longer than the grace, and than NetworkManager's tolerance of a lost carrier.</summary>
    private static readonly TimeSpan SwitchRestartTime = TimeSpan.FromSeconds(10);

    [LabTheory]
    [InlineData(NetworkService.Networkd, "networkctl reconfigure eth1", "systemctl restart systemd-networkd")]
    [InlineData(
        NetworkService.NetworkManager, "nmcli connection up eth1", "nmcli connection down eth1; nmcli connection up eth1",
        "systemctl restart NetworkManager")]
    public async Task Group_and_source_addresses_stay_unless_another_node_is_better_off(NetworkService service, params string[] commands)
    {
        using var lab = new DebianLab(output.WriteLine, hosts: 2, service);
        await StartAsync(lab);
        var invocation = lab.Run("n1", ShowInvocation);

        foreach (var command in commands)
        {
            lab.Run("n1", command);
            await WaitUntilServedAsync(lab, 1);
        }

        lab.PullCable("n1", "eth1");
        await Task.Delay(FlapTime);
        lab.PlugCable("n1", "eth1");
        await WaitUntilServedAsync(lab, 1);
        await RestartSwitchAsync(lab);
        await WaitUntilServedAsync(lab, 1);

        await lab.WaitUntilAsync("n1", "[[ $(mbr status) = *HEALTHY* ]]", WaitTimeout);
        Assert.Equal(invocation, lab.Run("n1", ShowInvocation));
        Assert.Empty(lab.ReadFencings());
    }

    [LabTheory]
    [InlineData(NetworkService.Networkd)]
    [InlineData(NetworkService.NetworkManager)]
    public async Task Group_avoids_a_node_whose_cable_is_pulled_even_after_its_reboot(NetworkService service)
    {
        using var lab = new DebianLab(output.WriteLine, hosts: 2, service);
        await StartAsync(lab);

        lab.PullCable("n1", "eth1");
        await WaitUntilServedAsync(lab, 2);
        var invocation = lab.Run("n2", ShowInvocation);
        // Otherwise the boot would wait two minutes for the cable.
        if (service == NetworkService.Networkd)
            lab.Run("n1", @"printf '[Link]\nRequiredForOnline=no\n' >>/etc/systemd/network/eth1.network");
        lab.Reboot("n1");

        await lab.WaitUntilAsync("n1", "[[ $(mbr status --json) = *'no ready standby'*carrier* ]]", WaitTimeout);
        Assert.False(lab.HasAddress("n1", "10.0.1.100"));
        Assert.Equal(invocation, lab.Run("n2", ShowInvocation));
        lab.PlugCable("n1", "eth1");
        await WaitUntilServedAsync(lab, 1);
    }

    private static async Task StartAsync(DebianLab lab)
    {
        lab.StartCluster(Resources);
        await lab.WaitUntilRunningAsync("web", "n1");
        await WaitUntilServedAsync(lab, 1);
    }

    /// <summary>The owner's port is the first to go and the last to return.</summary>
    private static async Task RestartSwitchAsync(DebianLab lab)
    {
        lab.PullCable("n1", "eth1");
        await Task.Delay(PortSpread);
        lab.PullCable("n2", "eth1");
        await Task.Delay(SwitchRestartTime);
        Assert.Contains("ip4 is unreachable", lab.Execute("n2", "mbr status --json").Output, StringComparison.Ordinal);
        Assert.DoesNotContain("src 10.0.1.100", lab.Run("n1", "ip route get 10.0.1.201"), StringComparison.Ordinal);
        Assert.DoesNotContain("src fd00:1::100", lab.Run("n1", "ip route get fd00:1::201"), StringComparison.Ordinal);
        lab.PlugCable("n2", "eth1");
        await Task.Delay(PortSpread);
        lab.PlugCable("n1", "eth1");
    }

    private static async Task WaitUntilServedAsync(DebianLab lab, int node)
    {
        await lab.WaitUntilAsync($"n{node}", $"""
            [[ $(ip address show eth1) = *' 10.0.1.100/24 '*' fd00:1::100/64 '* ]]
            [[ $(ip route get 10.0.1.201) = *' src 10.0.1.{node} '* ]]
            [[ $(ip route get 198.51.100.1) = *' src 10.0.1.{node} '* ]]
            [[ $(ip route get fd00:1::201) = *' src fd00:1::{node} '* ]]
            """, WaitTimeout);
        foreach (var address in new[] { "10.0.1.100", "[fd00:1::100]" })
            await lab.WaitUntilAsync(DebianLab.Client, $"[[ $(curl --noproxy '*' -sf -m 1 'http://{address}/') = n{node} ]]", WaitTimeout);
    }
}
