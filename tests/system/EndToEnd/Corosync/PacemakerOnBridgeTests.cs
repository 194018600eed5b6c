using Membership.Namespaces;
using Xunit;
using Xunit.Abstractions;

namespace Membership.EndToEnd.Corosync;

/// <summary>Debian's Pacemaker on the bridge, with a virtual IP and a fence device.</summary>
[Trait("Depth", "system")]
public sealed class PacemakerOnBridgeTests(ITestOutputHelper output) : IDisposable
{
    private const string Pacemaker = "pacemaker";

    private readonly CorosyncCluster _cluster = new(3, output.WriteLine);

    private IEnumerable<string> Owners => _cluster.Names.Where(host => _cluster.Hosts.Lab.HasAddress(host, "10.0.0.100"));

    public void Dispose() => _cluster.Dispose();

    [LabFact]
    public async Task Address_survives_a_pulled_cable_a_killed_daemon_a_killed_bridge_an_orderly_stop_and_a_restart_of_all_nodes()
    {
        await InstallAsync();
        var owner = await BootAsync(_cluster.Names);

        _cluster.Hosts.Lab.PullCable(owner);
        owner = await FenceAndRebootAsync(owner);

        await _cluster.RunAsync(owner, "pkill -KILL --exact membershipd");
        owner = await FenceAndRebootAsync(owner);

        await _cluster.SignalAsync(owner, CorosyncCluster.Server, "KILL");
        owner = await FenceAndRebootAsync(owner);

        await StopInOrderAsync(owner);
        await BootAsync(owner);

        foreach (var host in _cluster.Names) _cluster.Hosts.Lab.PowerOff(host);
        await BootAsync(_cluster.Names);

        Assert.Equal(3, _cluster.Hosts.Lab.ReadFencings().Count);
    }

    private async Task InstallAsync()
    {
        await _cluster.InstallAsync();
        await _cluster.RunAsync("n1", """
            export HOME=/var/cache CIB_file=/lab/cib.xml
            cibadmin --empty >$CIB_file
            crm --force configure load update - <<END
            primitive fencing stonith:fence_lab params ip=strip state_dir=/lab/power-strip pcmk_host_list="n1 n2 n3"
            primitive web-ip IPaddr2 params ip=10.0.0.100 cidr_netmask=24 nic=eth0 op monitor interval=10s
            rsc_defaults resource-stickiness=100
            property stonith-action=off dc-deadtime=10s
            END
            """);
        foreach (var host in _cluster.Names)
            await _cluster.RunAsync(host, "install -o hacluster -g haclient -m 600 /lab/cib.xml /var/lib/pacemaker/cib");
    }

    /// <summary>Starts hosts, waits until the whole cluster is idle, and returns the owner of the address.</summary>
    private async Task<string> BootAsync(params IReadOnlyList<string> hosts)
    {
        await _cluster.StartNodesAsync(hosts);
        foreach (var host in hosts) await _cluster.SpawnAsync(host, Pacemaker, "pacemakerd");
        foreach (var host in _cluster.Names)
            await _cluster.WaitAsync(host, "crm_mon -1 | grep -F 'Online: [ n1 n2 n3 ]'; crm_resource --wait");
        return Assert.Single(Owners);
    }

    private async Task<string> FenceAndRebootAsync(string victim)
    {
        await Eventually.HoldsAsync($"the fencing of {victim}", TimeSpan.FromMinutes(2), () =>
        {
            // The victim is asked last, because it may lose power at any time.
            var hasMoved = Owners.Any(host => host != victim);
            var isRunning = _cluster.Hosts.Lab.IsRunning(victim);
            Assert.False(hasMoved && isRunning, $"the address has moved before {victim} was fenced");
            return !isRunning;
        });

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
        _cluster.Hosts.Lab.PowerOff(host);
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
