using Membership.Client;
using Membership.Namespaces;
using Xunit;

namespace Membership.EndToEnd.SharedState;

/// <summary>Tests a leader's checkpoint through the loss of each node, a crash of all nodes and a frozen leader.</summary>
[Trait("Depth", "system")]
public sealed class CursorTests
{
    [RootFact(Timeout = 300_000)]
    public async Task Cursor_survives_in_three_nodes()
    {
        await using var cluster = NamespaceCluster.CreateWithoutStarting();
        await RunFaultsAsync(cluster, null);
    }

    [RootFact(Timeout = 300_000)]
    public async Task Cursor_survives_in_a_pair_with_a_witness()
    {
        await using var cluster = NamespaceCluster.CreateWithoutStarting(
            new NamespaceClusterOptions { NodeCount = 2, ExternalHostCount = 1, Quorum = WitnessFixture.QuorumYaml });
        using var witness = new WitnessFixture(cluster);
        witness.Start();
        await RunFaultsAsync(cluster, witness);
    }

    private static async Task RunFaultsAsync(NamespaceCluster cluster, WitnessFixture? witness)
    {
        var (position, program) = ("", ApplicationProcess.FindProgram("StateApplication"));
        await RepairAsync(cluster);
        foreach (var lost in cluster.Nodes)
        {
            using var leader = new ApplicationProcess(cluster, lost.Id, program);
            using var successor = new ApplicationProcess(cluster, (lost.Id % cluster.Nodes.Count) + 1, program);
            await LeadAndAdvanceAsync(leader);
            cluster.Network.SetAllLinksPlugged(lost.Id, plugged: false);
            lost.Daemon.Stop();
            await leader.KillAsync();
            await LeadAndAdvanceAsync(successor);
            await RepairAsync(cluster);
        }

        foreach (var node in cluster.Nodes) node.Daemon.Kill();
        foreach (var node in cluster.Nodes) node.Daemon.Stop();
        witness?.Process.Stop();
        witness?.Start();
        await RepairAsync(cluster);
        using var frozen = new ApplicationProcess(cluster, 1, program);
        using var next = new ApplicationProcess(cluster, 2, program);
        await LeadAndAdvanceAsync(frozen);

        frozen.Pause();
        await next.WaitUntilReadyAsync();
        Assert.Equal(position, await next.TryPostAsync("lead"));
        frozen.Resume();

        Assert.Equal("Fenced", await frozen.TryPostAsync("cursor/stale"));
        await using var client = MembershipClient.Create($"unix://{cluster.Node(1).SocketPath}");
        Assert.Equal(position.Select(static letter => (byte)letter), (await client.Checkpoints.GetAsync("cursor"))?.Value.ToArray());

        async Task LeadAndAdvanceAsync(ApplicationProcess application)
        {
            await application.WaitUntilReadyAsync();
            Assert.Equal(position, await application.TryPostAsync("lead"));
            Assert.Equal("written", await application.TryPostAsync($"cursor/{position += "x"}"));
        }
    }

    private static async Task RepairAsync(NamespaceCluster cluster)
    {
        cluster.Network.Heal();
        foreach (var node in cluster.Nodes.Where(static node => !node.IsRunning)) node.Start();
        await cluster.WaitForViewAsync(NamespaceCluster.FormationTimeout);
        await Eventually.HoldsAsync(
            "all three votes are present",
            async () => (await cluster.Node(1).Api.Quorum.GetQuorumAsync(new V1.GetQuorumRequest())).Quorum is { Quorate: true, Votes: 3 },
            cluster.FormatAllLogs);
    }
}
