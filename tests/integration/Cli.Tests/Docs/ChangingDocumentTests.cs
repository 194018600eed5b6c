namespace Membership.Cli.Tests.Docs;

/// <summary>Runs every command of docs/operating/changing.md. Each test cluster goes through several sections in turn. Between sections, the test causes the node failures that the next section assumes.</summary>
public sealed class ChangingDocumentTests
{
    private const string Majority = "{ mode: majority }";

    private static readonly ILookup<string, DocumentCommand> Sections = MarkdownCommands.BySection(File.ReadAllText(Path.Combine(SourceTree.Root, "docs/operating/changing.md")));

    [Fact]
    [Trait("Depth", "system")]
    public async Task A_cluster_changes_as_written_and_one_side_at_most_may_act()
    {
        using (var anywhere = new DocumentMachines(["builder"])) await anywhere.RunAsync(new DocumentCommand(0, ["builder"], "./mbr version", [0]));

        var done = await Task.WhenAll(GrowAndShrinkAsync(), LoseAndRecoverAsync(), ReplaceWitnessAndMachinesAsync());

        Assert.Equal(Sections.Select(static section => section.Key).Order(), done.SelectMany(static titles => titles).Order());
    }

    private static async Task<IReadOnlyList<string>> GrowAndShrinkAsync()
    {
        using var cluster = new DocumentCluster(Sections, ["n1", "n2", "n3", "n4", "n5"]);
        cluster.Configure(["n1"], Majority);
        await cluster.TypeAsync("n1", "systemctl enable --now membershipd");

        await cluster.DoAsync("Grow from one node to three");
        await cluster.DoAsync("Grow from three nodes to five");
        await cluster.DoAsync("Shrink from five nodes to three");
        return cluster.Done;
    }

    private static async Task<IReadOnlyList<string>> LoseAndRecoverAsync()
    {
        string[] nodes = ["n1", "n2", "n3"];
        using var cluster = new DocumentCluster(Sections, nodes);
        cluster.Configure(nodes, Majority);

        await cluster.DoAsync("First start with a node missing");
        cluster.Lose(["n2"], withDisk: false);
        cluster.Lose(["n3"]);
        await cluster.DoAsync("Reinstall a node while another is down");
        cluster.Lose(nodes);
        await cluster.DoAsync("Recover after all state directories are lost");
        cluster.Lose(["n2", "n3"]);
        await cluster.DoAsync("Recover after losing a majority of nodes");
        return cluster.Done;
    }

    private static async Task<IReadOnlyList<string>> ReplaceWitnessAndMachinesAsync()
    {
        using var cluster = new DocumentCluster(Sections, ["n1", "n2", "n3", "witness"]);
        cluster.Configure(["n1", "n2"], """

              mode: majority
              witness:
                address: "10.0.0.201:5403"
                algorithm: ffsplit
                ca_file: ca.pem
                certificate_file: node.pem
                key_file: node.key
                timeout: 1s
            """);
        cluster.Machines.Write("witness", "/etc/membership/witness.yaml", """
            listen: "10.0.0.201:5403"
            tls: { ca: ca.pem, certificate: witness.pem, key: witness.key }
            clusters: any

            """);
        await cluster.TypeAsync("witness", "mbr ca init --dir /etc/membership");
        await cluster.TypeAsync("witness", "mbr ca issue witness --node --san 10.0.0.201 --dir /etc/membership");
        await cluster.TypeAsync("witness", "systemctl enable --now membership-witness");
        foreach (var node in (string[])["n1", "n2"])
        {
            await cluster.TypeAsync("witness", $"mbr ca issue {node} --san membership://web/node/{node} --dir /etc/membership");
            await cluster.TypeAsync("witness", $"cd /etc/membership; for end in pem key; do scp -p {node}.$end {node}:/etc/membership/node.$end; done; scp ca.pem {node}:/etc/membership/");
            await cluster.TypeAsync(node, "systemctl enable --now membershipd");
        }
        await cluster.TypeAsync("n2", "mbr check quorum");

        await cluster.DoAsync("Replace the witness with a third node");
        await cluster.DoAsync("Change a node's address");
        cluster.Lose(["n3"]);
        await cluster.DoAsync("Remove a permanently failed node");
        await cluster.DoAsync("Troubleshooting a pending change");
        return cluster.Done;
    }
}
