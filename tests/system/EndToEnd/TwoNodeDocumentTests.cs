using Xunit;
using Xunit.Abstractions;

namespace Membership.EndToEnd;

/// <summary>Types docs/recipes/two-node.md, which adds a witness with certificates of its own to a running pair.</summary>
public sealed class TwoNodeDocumentTests(ITestOutputHelper output)
{
    private static readonly string[] Nodes = ["n1", "n2"];

    [RootFact]
    [Trait("Depth", "system")]
    public async Task Files_and_commands_in_the_two_node_manual_work_as_written()
    {
        using var hosts = new DocumentationTestHosts([.. Nodes, "witness", "authority"], output.WriteLine);
        await hosts.CreateClusterAsync(Nodes);
        var blocks = DocumentationTestHosts.ReadCodeBlocks("recipes/two-node.md");

        foreach (var block in blocks)
            await hosts.RunBlockAsync(block.Hosts is ["authority"] ? block with { Text = $"cd /var/lib\n{block.Text}" } : block);

        Assert.Equal(7, blocks.Count);   // A code block without annotations would not be run.
        foreach (var node in Nodes) await hosts.RunAsync(node, "grep 'heuristics: all commands succeeded' /var/lib/log", isRepeated: true);
        hosts.PowerOff("n2");
        await hosts.RunAsync("n1", "mbr quorum status | grep '2 of 3 votes'", isRepeated: true);
    }
}
