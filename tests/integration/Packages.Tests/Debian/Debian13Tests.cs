using Membership.Manual;
using Xunit;
using Xunit.Abstractions;

namespace Membership.Packages.Tests.Debian;

/// <summary>Runs the package with the systemd, the OCF agents and the Pacemaker of Debian 13.</summary>
[Trait("Depth", "system")]
public sealed class Debian13Tests(ITestOutputHelper output)
{
    /// <summary><c>Stateful</c> sets its promotion score through the same library function as the agents of the databases.</summary>
    private const string AddAgents = """
        set -e
        cp /etc/membership/membership.yaml next.yaml
        cat >>next.yaml <<END
          - { name: second-ip, type: ocf, agent: "heartbeat:IPaddr2", parameters: { ip: 10.0.0.101, cidr_netmask: 24 } }
          - { name: db, type: ocf, agent: "heartbeat:Stateful", copies: all, roles: true, may_lose_writes: true }
        END
        mbr config apply next.yaml --yes
        mbr resource start second-ip
        mbr resource start db
        """;

    private const string PrintPrimaries =
        "for node in n1 n2 n3; do ssh $node 'grep -qi master /run/resource-agents/Stateful-*' && echo $node; done; true";

    private static readonly string[] Names = ["n1", "n2", "n3"];
    private static readonly ILookup<string, ManualCommand> Tutorial = DebianSystem.ReadPage("guide/first-cluster.md");

    [DebootstrapFact]
    public async Task Cluster_agents_and_Pacemaker_work_with_the_versions_of_Debian_13()
    {
        using var system = new DebianSystem(output.WriteLine);
        system.Build(DebianSystem.Debian13, $"{PacemakerChangeover.Install} && {Assert.Single(Tutorial["Install"]).Text}");

        await system.OnFreshHostsAsync(Names, RunAgentsAsync);
        await system.OnFreshHostsAsync(Names, static hosts => Task.Run(new PacemakerChangeover(hosts, Names).Run));
    }

    private static async Task RunAgentsAsync(DebianTestHosts hosts)
    {
        await hosts.TypeAsync([.. Tutorial["1. Create the cluster"], .. Tutorial["2. Add two nodes"], .. Tutorial["3. Add a virtual IP"]]);
        await DebianPackageTests.FailOverVirtualIpAsync(hosts);

        hosts.Run("n1", AddAgents);

        hosts.Run("n1", "ssh 10.0.0.101 hostname");
        var standby = Names.First(name => name != hosts.Run("n1", PrintPrimaries).Trim());
        hosts.Run("n1", $"mbr resource move db {standby}");
        Assert.Equal(standby, hosts.Run("n1", PrintPrimaries).Trim());
    }
}
