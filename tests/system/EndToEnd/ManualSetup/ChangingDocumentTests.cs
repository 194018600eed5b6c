using Membership.Manual;
using Xunit;
using Xunit.Abstractions;

namespace Membership.EndToEnd.ManualSetup;

/// <summary>
/// Runs the procedures of docs/recipes/manual-setup.md that change and recover a cluster. Each test cluster goes through several
/// sections in turn. Between sections, the test causes the node failures that the next section assumes.
/// </summary>
public sealed class ChangingDocumentTests(ITestOutputHelper output)
{
    private const string Majority = "{ mode: majority }";

    private static readonly ILookup<string, ManualCommand> Sections = ReadPage("recipes/manual-setup.md");

    [LabFact]
    [Trait("Depth", "system")]
    public async Task Documented_cluster_changes_work_and_never_cause_split_brain()
    {
        var completedSections = new[] { await GrowAndShrinkAsync(), await LoseAndRecoverAsync(), await ReplaceWitnessAndNodesAsync() };

        Assert.Equal(
            Sections.Select(static section => section.Key).Where(static title => !char.IsDigit(title[0]) && title != "From source").Order(),
            completedSections.SelectMany(static titles => titles).Order());
    }

    private static ILookup<string, ManualCommand> ReadPage(string name) =>
        ManualCommands.ReadBySection(ManualPage.Read(name));

    /// <summary>Adapts a command that adds n4 and n5 to three nodes, so that it adds n2 and n3 to one node.</summary>
    private static ManualCommand ForSingleNode(ManualCommand command) => command with
    {
        Machines = command.Machines is ["n4", "n5"] ? ["n2", "n3"] : command.Machines,
        Text = command.Text.Replace(" n4 n5;", ";", StringComparison.Ordinal)
            .Replace("n4 10.0.0.4", "n2 10.0.0.2", StringComparison.Ordinal)
            .Replace("n5 10.0.0.5", "n3 10.0.0.3", StringComparison.Ordinal),
    };

    private async Task<IReadOnlyList<string>> GrowAndShrinkAsync()
    {
        using var cluster = new ManualExampleCluster(Sections, output.WriteLine, ["n1", "n2", "n3", "n4", "n5"]);
        cluster.ConfigureHosts(["n1"], Majority);
        await cluster.RunCommandAsync("n1", "systemctl enable --now membershipd");

        await cluster.RunCheckedAsync(Sections["Add nodes"].Select(ForSingleNode));
        await cluster.RunSectionAsync("Add nodes");
        await cluster.RunSectionAsync("Remove nodes");
        return cluster.CompletedSections;
    }

    private async Task<IReadOnlyList<string>> LoseAndRecoverAsync()
    {
        string[] nodes = ["n1", "n2", "n3"];
        using var cluster = new ManualExampleCluster(Sections, output.WriteLine, nodes);
        cluster.ConfigureHosts(nodes, Majority);

        await cluster.RunSectionAsync("First start with a node missing");
        cluster.CrashHosts(["n2"], loseState: false);
        cluster.CrashHosts(["n3"]);
        await cluster.RunSectionAsync("Reinstall a node");
        await cluster.RunCommandAsync("n1", "mbr cluster backup /var/backups/web.tar --without-checkpoints");
        await cluster.RunCommandAsync("n1", "for node in n2 n3; do scp /var/backups/web.tar $node:/var/backups/; done");
        cluster.CrashHosts(nodes);
        await cluster.RunCheckedAsync(ReadPage("recipes/backup.md")["Rebuild the whole cluster"]);
        cluster.CrashHosts(["n2", "n3"]);
        await cluster.RunSectionAsync("Recover from a lost majority");
        return cluster.CompletedSections;
    }

    private async Task<IReadOnlyList<string>> ReplaceWitnessAndNodesAsync()
    {
        using var cluster = new ManualExampleCluster(Sections, output.WriteLine, ["n1", "n2", "n3", "witness"]);
        cluster.ConfigureHosts(["n1", "n2"], """

              mode: majority
              witness:
                address: "10.0.0.4:5403"
                algorithm: ffsplit
                ca_file: ca.pem
                certificate_file: node.pem
                key_file: node.key
                timeout: 1s
            """);
        cluster.Hosts.Lab.WriteFile("witness", "/etc/membership/witness.yaml", """
            listen: "10.0.0.4:5403"
            tls: { ca: ca.pem, certificate: witness.pem, key: witness.key }
            clusters: any

            """);
        await cluster.RunCommandAsync("witness", "mbr ca init --dir /etc/membership");
        await cluster.RunCommandAsync("witness", "mbr ca issue witness --node --san 10.0.0.4 --dir /etc/membership");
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
        await cluster.RunCommandAsync("n3", "ip address add 10.0.0.13/24 dev eth0");
        await cluster.RunSectionAsync("Change a node's address");
        cluster.CrashHosts(["n3"]);
        await cluster.RunSectionAsync("Remove a failed node");
        await cluster.RunSectionAsync("Pending changes");
        return cluster.CompletedSections;
    }
}
