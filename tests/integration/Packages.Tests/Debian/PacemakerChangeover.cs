using Membership.Manual;
using Xunit;

namespace Membership.Packages.Tests.Debian;

/// <summary>Types docs/migration/corosync-clients.md on hosts where Debian's Pacemaker runs a virtual IP and a service on n1.</summary>
internal sealed class PacemakerChangeover(DebianTestHosts hosts, IReadOnlyList<string> names)
{
    /// <summary>The command that installs what the hosts have before the page begins.</summary>
    public const string Install =
        "apt install --no-install-recommends ./membership_*.deb systemd-sysv iproute2 pacemaker pacemaker-cli-utils resource-agents crmsh pcs"
        + " && systemctl disable corosync pacemaker pcsd pcsd-ruby";

    private const string StartPacemaker = """
        printf '[Service]\nExecStart=/bin/sleep infinity\n' >/etc/systemd/system/web.service
        systemctl enable --now corosync pacemaker
        """;

    /// <summary>The fence device switches nothing, but its history shows whether Pacemaker has seen a node fail.</summary>
    private const string ConfigureResources = """
        crm --force configure load update - <<END && crm_resource --wait
        primitive fencing stonith:null params hostlist="n1 n2 n3"
        primitive web-ip IPaddr2 params ip=10.0.0.100 cidr_netmask=24 op monitor interval=2s
        primitive web systemd:web op monitor interval=2s
        group site web-ip web
        location home site 10: n1
        rsc_defaults resource-stickiness=100
        property dc-deadtime=5s
        END
        """;

    private const string BuildNewerPackages = """
        set -e
        for name in membership membership-corosync; do
            dpkg-deb --raw-extract "$name"_*.deb "$name"
            rm "$name"_*.deb
            sed -i 's/^Version: .*/&1/; s/membership (= [^)]*/&1/' "$name/DEBIAN/control"
            dpkg-deb --build -Znone "$name" "$name"_newer.deb
        done
        """;

    private const string WaitForAllNodes =
        "timeout 120 sh -c \"until crm_mon -1 | grep -F 'Online: [ n1 n2 n3 ]'; do sleep 0.5; done\" 2>/dev/null";

    private const string Corosync = "/usr/sbin/corosync", Bridge = "/usr/sbin/membership-corosync";

    private readonly ILookup<string, ManualCommand> _sections = DebianSystem.ReadPage("migration/corosync-clients.md");

    /// <summary>Returns the command that writes the corosync.conf of so many nodes.</summary>
    public static string WriteCorosyncConf(int nodes) => $$"""
        {
            printf 'totem {\nversion: 2\ncluster_name: shop\n}\nquorum {\nprovider: corosync_votequorum\n}\n'
            printf 'system {\nsched_rr: no\nmove_to_root_cgroup: no\n}\nnodelist {\n'
            for id in $(seq {{nodes}}); do printf 'node {\nname: n%s\nnodeid: %s\nring0_addr: 10.0.0.%s\n}\n' $id $id $id; done
            echo '}'
        } >/etc/corosync/corosync.conf
        """;

    public void Run()
    {
        Assert.Equal(["Change over", "pcs and crmsh", "Stop, restart and upgrade", "The way back"], _sections.Select(each => each.Key));
        foreach (var name in names) hosts.Run(name, $"{WriteCorosyncConf(names.Count)}\n{StartPacemaker}");
        hosts.Run("n1", WaitForAllNodes);
        hosts.Run("n1", ConfigureResources);
        var (unit, service) = (hosts.Run("n1", "systemctl cat corosync"), IdentifyService("n1"));

        // An operator who installs the package too early can remove it without harm.
        Assert.Contains("corosync is still running", hosts.Run("n1", "apt install ./membership-corosync_*.deb"), StringComparison.Ordinal);
        hosts.Run("n1", "apt remove membership-corosync");
        AssertHealthyOn(Corosync);

        Type("Change over");
        Type("pcs and crmsh");
        AssertHealthyOn(Bridge);
        Assert.Equal(service, IdentifyService("n1"));

        var owner = Upgrade();
        service = IdentifyService(owner);

        Type("The way back");
        AssertHealthyOn(Corosync);
        Assert.Equal(service, IdentifyService(owner));
        Assert.Equal(unit, hosts.Run("n1", "systemctl cat corosync"));
    }

    /// <summary>Upgrades n1, which must restart its Pacemaker once and in order. Returns the node that has taken over.</summary>
    private string Upgrade()
    {
        hosts.Run("n1", BuildNewerPackages);
        var stops = CountPacemakerStops();

        Type("Stop, restart and upgrade");

        AssertHealthyOn(Bridge);
        Assert.Equal(stops + 1, CountPacemakerStops());
        hosts.Run("n1", "! systemctl is-active web");
        return hosts.Run("n1", "crm_resource --locate --quiet --resource web").Trim();
    }

    private int CountPacemakerStops() => hosts.Run("n1", "journalctl --unit pacemaker | grep 'Shutdown complete'").Count('\n'.Equals);

    private void Type(string section)
    {
        foreach (var command in _sections[section]) hosts.Run(command);
    }

    private void AssertHealthyOn(string program)
    {
        foreach (var name in names)
        {
            Assert.Equal(program, hosts.Run(name, "readlink /proc/$(systemctl show --value --property MainPID corosync)/exe").Trim());
            hosts.Run(name, $"{WaitForAllNodes} && crm_resource --wait");
            Assert.DoesNotContain("<fence_event", hosts.Run(name, "stonith_admin --history '*' --output-as=xml"), StringComparison.Ordinal);
        }
    }

    /// <summary>Returns an id that changes at each start of the service. A restart of the address would restart the service.</summary>
    private string IdentifyService(string host) =>
        hosts.Run(host, "ip address | grep -F 10.0.0.100/ && systemctl is-active web && systemctl show --property InvocationID web");
}
