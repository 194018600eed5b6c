namespace Membership.Cli.Tests.Docs;

/// <summary>
/// Runs every command of docs/operating/changing.md. Each test cluster goes through several sections in turn. Between sections, the test
/// causes the node failures that the next section assumes.
/// </summary>
public sealed class ChangingDocumentTests
{
    private const string Majority = "{ mode: majority }";

    private static readonly ILookup<string, DocumentCommand> Sections = MarkdownCommands.ReadBySection(
        File.ReadAllText(Path.Combine(SourceTree.Root, "docs/operating/changing.md")));

    [Fact]
    [Trait("Depth", "system")]
    public async Task Documented_cluster_changes_work_and_never_cause_split_brain()
    {
        using (var buildHost = new ManualExampleHosts(["builder"]))
            await buildHost.RunAsync(new DocumentCommand(0, ["builder"], "./mbr version", [0]));

        var completedSections = await Task.WhenAll(GrowAndShrinkAsync(), LoseAndRecoverAsync(), ReplaceWitnessAndNodesAsync());

        Assert.Equal(Sections.Select(static section => section.Key).Order(), completedSections.SelectMany(static titles => titles).Order());
    }

    private static async Task<IReadOnlyList<string>> GrowAndShrinkAsync()
    {
        using var cluster = new ManualExampleCluster(Sections, ["n1", "n2", "n3", "n4", "n5"]);
        cluster.ConfigureHosts(["n1"], Majority);
        await cluster.RunCommandAsync("n1", "systemctl enable --now membershipd");

        await cluster.RunSectionAsync("Grow from one node to three");
        await cluster.RunSectionAsync("Grow from three nodes to five");
        await cluster.RunSectionAsync("Shrink from five nodes to three");
        return cluster.CompletedSections;
    }

    private static async Task<IReadOnlyList<string>> LoseAndRecoverAsync()
    {
        string[] nodes = ["n1", "n2", "n3"];
        using var cluster = new ManualExampleCluster(Sections, nodes);
        cluster.ConfigureHosts(nodes, Majority);

        await cluster.RunSectionAsync("First start with a node missing");
        cluster.CrashHosts(["n2"], loseState: false);
        cluster.CrashHosts(["n3"]);
        await cluster.RunSectionAsync("Reinstall a node while another is down");
        cluster.CrashHosts(nodes);
        await cluster.RunSectionAsync("Recover after all state directories are lost");
        cluster.CrashHosts(["n2", "n3"]);
        await cluster.RunSectionAsync("Recover after losing a majority of nodes");
        return cluster.CompletedSections;
    }

    private static async Task<IReadOnlyList<string>> ReplaceWitnessAndNodesAsync()
    {
        using var cluster = new ManualExampleCluster(Sections, ["n1", "n2", "n3", "witness"]);
        cluster.ConfigureHosts(["n1", "n2"], """

              mode: majority
              witness:
                address: "10.0.0.201:5403"
                algorithm: ffsplit
                ca_file: ca.pem
                certificate_file: node.pem
                key_file: node.key
                timeout: 1s
            """);
        cluster.Hosts.WriteHostFile("witness", "/etc/membership/witness.yaml", """
            listen: "10.0.0.201:5403"
            tls: { ca: ca.pem, certificate: witness.pem, key: witness.key }
            clusters: any

            """);
        await cluster.RunCommandAsync("witness", "mbr ca init --dir /etc/membership");
        await cluster.RunCommandAsync("witness", "mbr ca issue witness --node --san 10.0.0.201 --dir /etc/membership");
        await cluster.RunCommandAsync("witness", "systemctl enable --now membership-witness");
        foreach (var node in (string[])["n1", "n2"])
        {
            await cluster.RunCommandAsync("witness", $"mbr ca issue {node} --san membership://web/node/{node} --dir /etc/membership");
            await cluster.RunCommandAsync(
                "witness",
                $"cd /etc/membership; for end in pem key; do scp -p {node}.$end {node}:/etc/membership/node.$end; done; "
                + $"scp ca.pem {node}:/etc/membership/");
            await cluster.RunCommandAsync(node, "systemctl enable --now membershipd");
        }
        await cluster.RunCommandAsync("n2", "mbr check quorum");

        await cluster.RunSectionAsync("Replace the witness with a third node");
        await cluster.RunSectionAsync("Change a node's address");
        cluster.CrashHosts(["n3"]);
        await cluster.RunSectionAsync("Remove a permanently failed node");
        await cluster.RunSectionAsync("Troubleshooting a pending change");
        return cluster.CompletedSections;
    }
}
