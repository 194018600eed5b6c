using Xunit;
using Xunit.Abstractions;

namespace Membership.EndToEnd.Corosync;

/// <summary>Debian's Pacemaker on the bridge, with a virtual IP and a fence device.</summary>
[Trait("Depth", "system")]
public sealed class PacemakerOnBridgeTests(ITestOutputHelper output) : IDisposable
{
    private const string Pacemaker = "pacemaker";

    private readonly CorosyncCluster _cluster = new(3, output.WriteLine);

    private string Device => _cluster.SharedDirectory;

    private IEnumerable<string> Owners => _cluster.Names.Where(host => _cluster.Hosts.HasAddress(host, "10.0.0.100"));

    public void Dispose() => _cluster.Dispose();

    [PackagedHostFact("pacemaker", "corosync")]
    public async Task Address_survives_a_pulled_cable_a_killed_daemon_a_killed_bridge_an_orderly_stop_and_a_restart_of_all_nodes()
    {
        await InstallAsync();
        var owner = await BootAsync(_cluster.Names);

        _cluster.Hosts.Network.SetAllLinksPlugged(_cluster.Hosts.GetHostNumber(owner), plugged: false);
        await _cluster.WaitAsync(owner, "crm_mon -1 | grep 'WITHOUT quorum'");
        owner = await FenceAndRebootAsync(owner);

        await _cluster.SignalAsync(owner, "membershipd", "KILL");
        owner = await FenceAndRebootAsync(owner);

        await _cluster.SignalAsync(owner, CorosyncCluster.Server, "KILL");
        owner = await FenceAndRebootAsync(owner);

        await StopInOrderAsync(owner);
        await BootAsync(owner);

        foreach (var host in _cluster.Names) _cluster.Hosts.PowerOff(host);
        await BootAsync(_cluster.Names);

        Assert.Equal(3, File.ReadLines($"{Device}/log").Count(static line => line.StartsWith("off ", StringComparison.Ordinal)));
    }

    private async Task InstallAsync()
    {
        await _cluster.InstallAsync();
        // The device asks the test to cut the power, and reports success only after the test has done so.
        foreach (var host in _cluster.Names)
            await _cluster.RunAsync(host, $$"""
                echo hacluster:x:797:797::/var/lib/pacemaker:/bin/false >>/etc/passwd
                echo haclient:x:797: >>/etc/group
                mkdir -p /var/lib/pacemaker/{cib,pengine,cores} /var/log/pacemaker /var/log/crmsh
                chown -R hacluster:haclient /var/lib/pacemaker /var/log/pacemaker
                cd {{Device}}
                printf '#!/bin/sh\ntouch $0.asked\nwhile test -e $0.asked; do sleep 0.1; done\n' >on-off.{{host}}
                chmod +x on-off.{{host}}
                """);
        await _cluster.RunAsync("n1", $"""
            export HOME=/var/cache CIB_file={Device}/cib.xml
            cibadmin --empty >$CIB_file
            crm --force configure load update - <<END
            primitive fencing stonith:fence_standin params ip=device state_dir={Device} pcmk_host_list="n1 n2 n3"
            primitive web-ip IPaddr2 params ip=10.0.0.100 cidr_netmask=24 nic=eth0 op monitor interval=10s
            rsc_defaults resource-stickiness=100
            property stonith-action=off dc-deadtime=10s
            END
            """);
        foreach (var host in _cluster.Names)
            await _cluster.RunAsync(host, $"install -o hacluster -g haclient -m 600 {Device}/cib.xml /var/lib/pacemaker/cib");
    }

    /// <summary>Starts hosts, waits until the whole cluster is idle, and returns the owner of the address.</summary>
    private async Task<string> BootAsync(params IReadOnlyList<string> hosts)
    {
        await _cluster.StartNodesAsync(hosts);
        foreach (var host in hosts)
        {
            await _cluster.RunAsync(host, $"echo on >{Device}/power.{host}; install -d -o hacluster /run/crm /run/resource-agents");
            await _cluster.SpawnAsync(host, Pacemaker, "pacemakerd");
        }

        foreach (var host in _cluster.Names)
            await _cluster.WaitAsync(host, "crm_mon -1 | grep -F 'Online: [ n1 n2 n3 ]'; crm_resource --wait");
        return Assert.Single(Owners);
    }

    private async Task<string> FenceAndRebootAsync(string victim)
    {
        var request = $"{Device}/on-off.{victim}.asked";
        await _cluster.WaitAsync(victim, $"test -e {request}");
        Assert.Empty(Owners.Except([victim]));
        _cluster.Hosts.PowerOff(victim);
        File.Delete(request);

        var owner = await WaitForTakeoverAsync(victim);
        Assert.Equal(owner, await BootAsync(victim));
        return owner;
    }

    private async Task StopInOrderAsync(string host)
    {
        Assert.Contains("pacemakerd", await _cluster.RunAsync(host, "! mbr node stop 2>&1"), StringComparison.Ordinal);
        await _cluster.RunAsync(host, "corosync-cfgtool -H 2>&1 | grep -F '(error = 10)'");   // CS_ERR_BUSY

        await _cluster.SignalAsync(host, Pacemaker, "TERM");
        Assert.Equal("0", await _cluster.WaitForExitAsync(host, Pacemaker));
        await _cluster.RunAsync(host, "mbr node stop");
        await _cluster.WaitForExitAsync(host, CorosyncCluster.Server);

        await WaitForTakeoverAsync(host);
        _cluster.Hosts.PowerOff(host);
    }

    private async Task<string> WaitForTakeoverAsync(string previous)
    {
        var owner = await _cluster.WaitAsync(
            _cluster.Names.First(host => host != previous),
            $"crm_resource --wait; crm_resource --locate --quiet --resource web-ip | grep -v {previous}");
        Assert.Equal(owner.Trim(), Assert.Single(Owners));
        return owner.Trim();
    }
}
