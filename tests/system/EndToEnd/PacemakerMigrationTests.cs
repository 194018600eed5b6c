using Xunit;
using Xunit.Abstractions;

namespace Membership.EndToEnd;

/// <summary>Types from-pacemaker.md against Debian's corosync and Pacemaker while they run services.</summary>
public sealed class PacemakerMigrationTests(ITestOutputHelper output)
{
    private const string WayBack = "The way back";
    private static readonly string[] Hosts = ["alpha", "beta", "gamma"];

    private const string CorosyncConfiguration = """
        totem {
            version: 2
            cluster_name: shop
        }
        nodelist {
            node {
                name: alpha
                nodeid: 1
                ring0_addr: 10.0.0.1
            }
            node {
                name: beta
                nodeid: 2
                ring0_addr: 10.0.0.2
            }
            node {
                name: gamma
                nodeid: 3
                ring0_addr: 10.0.0.3
            }
        }
        quorum {
            provider: corosync_votequorum
        }
        system {
            sched_rr: no
        }

        """;

    /// <summary>
    /// Stickiness keeps "mail" on a node that it does not prefer, and nothing ranks the nodes for the group. So both stay only if they are
    /// adopted. The fence device switches nothing, but makes the resources exclusive.
    /// </summary>
    private const string PacemakerConfiguration = """
        primitive fencing stonith:null params hostlist="alpha beta gamma"
        primitive web-ip IPaddr2 params ip=10.0.0.100 cidr_netmask=24 op monitor interval=2s
        primitive web anything params binfile=/usr/local/sbin/web pidfile=/run/web.pid op monitor interval=2s
        primitive mail lsb:mail op monitor interval=2s
        primitive cache anything params binfile=/usr/local/sbin/cache pidfile=/run/cache.pid op monitor interval=2s
        group site web-ip web
        clone caches cache
        colocation site-with-cache inf: site caches
        order cache-first Mandatory: caches site
        location mail-home mail 10: alpha
        location cli-prefer-mail mail inf: beta
        location cli-prefer-site site inf: gamma
        rsc_defaults resource-stickiness=100
        property dc-deadtime=3s

        """;

    /// <summary>A service that logs its process id at each start.</summary>
    private const string Service = """
        #!/bin/sh
        echo $$ >>"/var/lib/$(basename "$0").starts"
        exec sleep 10000

        """;

    private const string InitScript = """
        #!/bin/sh
        case "$1" in
            start) start-stop-daemon --start --oknodo -b --make-pidfile --pidfile /run/mail.pid --startas /usr/local/sbin/mail ;;
            stop) start-stop-daemon --stop --oknodo --remove-pidfile --pidfile /run/mail.pid ;;
            status) start-stop-daemon --status --pidfile /run/mail.pid ;;
        esac

        """;

    [LabFact]
    [Trait("Depth", "system")]
    public async Task Migration_from_running_Pacemaker_and_back_restarts_no_service()
    {
        using var hosts = new ManualHosts(Hosts, output.WriteLine);
        var blocks = ManualHosts.ReadCodeBlocks("migration/from-pacemaker.md");
        await StartPacemakerAsync(hosts);
        await AssertUndisturbedAsync(hosts);

        foreach (var block in blocks.Where(static block => block.Section != WayBack)) await hosts.RunBlockAsync(block);
        await hosts.RunAsync("alpha", "test \"$(mbr resource list | grep -c ' running ')\" = 6", isRepeated: true);
        Assert.Matches(@"web +ocf +running +gamma", await hosts.RunAsync("alpha", "mbr resource list"));
        await hosts.AssertManagedAsync(Hosts);
        await AssertUndisturbedAsync(hosts);

        foreach (var block in blocks.Where(static block => block.Section == WayBack)) await hosts.RunBlockAsync(block);
        Assert.Contains("is running on: gamma", await hosts.RunAsync("alpha", "crm_resource --locate -r web"), StringComparison.Ordinal);
        await AssertUndisturbedAsync(hosts);
    }

    [LabFact]
    [Trait("Depth", "system")]
    public async Task Services_that_were_adopted_from_Pacemaker_can_be_stopped_and_moved()
    {
        using var hosts = new ManualHosts(Hosts, output.WriteLine);
        await StartPacemakerAsync(hosts);
        foreach (var block in ManualHosts.ReadCodeBlocks("migration/from-pacemaker.md")
            .Where(static block => block.Section != WayBack))
            await hosts.RunBlockAsync(block);

        await hosts.RunAsync("alpha", "mbr resource move web alpha; mbr resource move mail alpha");

        Assert.Equal(["cache 1 alive", "mail 1 alive", "web 1 alive"], await DescribeServicesAsync(hosts, "alpha"));
        Assert.Equal(["cache 1 alive", "mail 1 ended"], await DescribeServicesAsync(hosts, "beta"));
        Assert.Equal(["cache 1 alive", "web 1 ended"], await DescribeServicesAsync(hosts, "gamma"));
        Assert.Equal([true, false, false], Hosts.Select(host => hosts.Lab.HasAddress(host, "10.0.0.100")));
    }

    private static async Task StartPacemakerAsync(ManualHosts hosts)
    {
        foreach (var host in Hosts)
        {
            hosts.Lab.WriteFile(host, "/etc/corosync/corosync.conf", CorosyncConfiguration);
            hosts.Lab.WriteFile(host, "/etc/init.d/mail", InitScript);
            foreach (var service in (string[])["web", "mail", "cache"]) hosts.Lab.WriteFile(host, $"/usr/local/sbin/{service}", Service);

            // The address is only ever added once, so a removal is a restart.
            await hosts.RunAsync(host, "setsid nohup ip -4 monitor address >/var/lib/addresses 2>&1 </dev/null &");
            await hosts.RunAsync(host, "systemctl enable --now corosync");
        }

        hosts.Lab.WriteFile("alpha", "/etc/cluster.crm", PacemakerConfiguration);
        await hosts.RunAsync("alpha", """
            export HOME=/var/cache CIB_file=/var/cache/cib.xml
            cibadmin --empty >$CIB_file
            crm --force configure load update /etc/cluster.crm
            install -o hacluster -g haclient -m 600 $CIB_file /var/lib/pacemaker/cib/cib.xml
            """);
        // The host with the configuration starts last, so that Pacemaker places nothing before all nodes have joined.
        foreach (var host in Enumerable.Reverse(Hosts)) await hosts.RunAsync(host, "systemctl enable --now pacemaker");
        await hosts.RunAsync("alpha", "test \"$(crm_mon --output-as=xml | grep -c '<node .* online=\"true\"')\" = 3", isRepeated: true);
        await hosts.RunAsync("alpha", "crm_resource --wait");
        await hosts.RunAsync("alpha", "crm_resource --clear -r mail; crm_resource --clear -r site; crm_resource --wait");
    }

    private static async Task AssertUndisturbedAsync(ManualHosts hosts)
    {
        Assert.Equal(["cache 1 alive"], await DescribeServicesAsync(hosts, "alpha"));
        Assert.Equal(["cache 1 alive", "mail 1 alive"], await DescribeServicesAsync(hosts, "beta"));
        Assert.Equal(["cache 1 alive", "web 1 alive"], await DescribeServicesAsync(hosts, "gamma"));
        Assert.Equal([false, false, true], Hosts.Select(host => hosts.Lab.HasAddress(host, "10.0.0.100")));
        Assert.Equal(
            [0, 0, 1],
                Hosts.Select(host => hosts.Lab.ReadLines(host, "/var/lib/addresses")
                .Count(static line => line.Contains(".100/", StringComparison.Ordinal))));
    }

    /// <summary>
    /// Returns, for each service that has ever run on a host, the number of starts and whether the first process is alive.
    /// </summary>
    private static async Task<string[]> DescribeServicesAsync(ManualHosts hosts, string host) =>
        (await hosts.RunAsync(host, """
            for log in /var/lib/*.starts; do
                echo "$(basename "$log" .starts) $(wc -l <"$log") $(kill -0 "$(head -1 "$log")" 2>/dev/null && echo alive || echo ended)"
            done
            """)).Split('\n', StringSplitOptions.RemoveEmptyEntries);
}
