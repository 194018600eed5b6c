using Xunit;
using Xunit.Abstractions;

namespace Membership.EndToEnd.Databases;

/// <summary>Runs Debian's Redis through its OCF agent with roles, as docs/recipes/ocf-agents.md describes.</summary>
[Trait("Depth", "system")]
public sealed class RedisTests(ITestOutputHelper output)
{
    private const string Client = "env REDISCLI_AUTH=PASSWORD redis-cli";

    private static readonly string[] Nodes = ["n1", "n2", "n3"];

    [LabFact]
    public async Task One_copy_is_promoted_and_the_others_follow_it_through_a_move_and_a_power_loss()
    {
        using var hosts = new ManualHosts(Nodes, output.WriteLine);
        await hosts.CreateClusterAsync(Nodes);
        foreach (var block in ManualHosts.ReadCodeBlocks("recipes/ocf-agents.md")
            .Where(static each => each.Section == "Agents with roles"))
            await hosts.RunBlockAsync(block);
        var first = await WaitForPrimaryAsync(hosts, Nodes);
        Assert.Equal("OK\n2\n", await hosts.RunAsync("n1", $"printf 'set item stored\\nwait 2 30000\\n' | {Client} -h 10.0.0.100"));
        Assert.Contains("NOAUTH", await hosts.RunAsync("n1", "redis-cli -h 10.0.0.100 get item 2>&1"), StringComparison.Ordinal);

        var second = Nodes.First(node => node != first);
        await hosts.RunAsync("n1", $"mbr resource move redis {second}; mbr resource move redis");
        Assert.Equal(second, await WaitForPrimaryAsync(hosts, Nodes));

        // The agent's notify action polls the link to the new primary. If that fails first, a promotion waits for the action's timeout.
        foreach (var node in Nodes) await hosts.RunAsync(node, "! pgrep -f '/redis notif[y]'", isRepeated: true);
        string[] survivors = [.. Nodes.Except([second])];
        hosts.Lab.PowerOff(second);
        await hosts.RunAsync(first, $"mbr node confirm-down {second}", isRepeated: true);
        await WaitForPrimaryAsync(hosts, survivors);
        await hosts.RunAsync(first, $"{Client} -h 10.0.0.100 get item | grep stored", isRepeated: true);
    }

    /// <summary>Waits until Redis itself has one primary that all other nodes replicate from, and the cluster agrees.</summary>
    private static async Task<string> WaitForPrimaryAsync(ManualHosts hosts, string[] nodes)
    {
        var primary = await hosts.RunAsync(
            nodes[0],
            $"""
            primary=$( (mbr resource list || true) | sed -n 's/.*redis@\(n.\) .* primary.*/\1/p')
            [[ " {string.Join(' ', nodes)} " == *" $primary "* ]]
            for node in {string.Join(' ', nodes)}; do
                [[ $node == "$primary" ]] && expected=role:master || expected=master_link_status:up
                {Client} -h $node info replication | grep $expected >&2
            done
            {Client} -h 10.0.0.100 info replication | grep role:master >&2
            echo -n $primary
            """,
            isRepeated: true);
        Assert.Contains(primary, nodes);
        return primary;
    }
}
