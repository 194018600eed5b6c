using Xunit;
using Xunit.Abstractions;
using static Membership.EndToEnd.Databases.PostgresCluster;

namespace Membership.EndToEnd.Databases;

/// <summary>Upgrades the witness, the daemons and the keepers under a running database, while clients write.</summary>
[Trait("Depth", "system")]
public sealed class PostgresUpgradeTests(ITestOutputHelper output)
{
    [EarlierReleaseFact("96492a37")]
    public async Task Database_of_0_3_is_not_restarted_by_the_rolling_upgrade_and_then_survives_a_failover()
    {
        using var cluster = new PostgresCluster(output.WriteLine, "--release", "96492a37");
        await cluster.TestAsync(UpgradeAsync);
    }

    private static async Task UpgradeAsync(PostgresCluster cluster, ManualHosts hosts)
    {
        await WaitForQuorumStatusAsync(hosts, "\"rules\": *7");
        await cluster.WaitForWritesAsync("n2");
        var servers = (await cluster.ReadPostmasterAsync("n1"), await cluster.ReadPostmasterAsync("n2"));

        hosts.Lab.InstallCurrentBuild();
        await hosts.RunAsync(Witness, "systemctl restart membership-witness");
        await WaitForQuorumStatusAsync(hosts, "no other partition competes");
        foreach (var node in Nodes)
        {
            // The order of the package's postinst script. In between, the new daemon works with the old keeper.
            await hosts.RunAsync(node, "systemctl restart membershipd");
            await WaitUntilSettledAsync(cluster, node);
            await hosts.RunAsync(node, "systemctl restart membership-keeper");
            await WaitUntilSettledAsync(cluster, node);
        }

        await WaitForQuorumStatusAsync(hosts, "\"rules\": *8");
        await hosts.RunAsync("n1", "mbr status", isRepeated: true);
        await cluster.AssertNothingLostAsync();
        Assert.Equal(servers, (await cluster.ReadPostmasterAsync("n1"), await cluster.ReadPostmasterAsync("n2")));

        hosts.Lab.PowerOff("n2");
        await cluster.WaitForWritesAsync("n1");
        await cluster.PowerOnAsync("n2");
        Assert.Equal("n1", await cluster.WaitForSyncAsync());
    }

    private static Task<string> WaitForQuorumStatusAsync(ManualHosts hosts, string pattern) =>
        hosts.RunAsync("n1", $"mbr quorum status --json | grep '{pattern}'", isRepeated: true);

    private static async Task WaitUntilSettledAsync(PostgresCluster cluster, string node)
    {
        await cluster.Hosts.RunAsync(node, "mbr check quorum", isRepeated: true);
        await cluster.WaitForListAsync(node, $"db@{node} .* running .* in sync");
        Assert.Equal("n2", await cluster.WaitForSyncAsync());
        await cluster.WaitForWritesAsync("n2");
    }
}
