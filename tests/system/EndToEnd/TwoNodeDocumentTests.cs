using Xunit;
using Xunit.Abstractions;

namespace Membership.EndToEnd;

/// <summary>Types docs/recipes/two-node.md, which adds a witness with certificates of its own to a running pair.</summary>
public sealed class TwoNodeDocumentTests(ITestOutputHelper output)
{
    private static readonly string[] Nodes = ["n1", "n2"];

    [LabFact]
    [Trait("Depth", "system")]
    public async Task Files_and_commands_in_the_two_node_manual_work_as_written()
    {
        using var hosts = new ManualHosts([.. Nodes, "witness", "authority"], output.WriteLine);
        await hosts.CreateClusterAsync(Nodes);
        var blocks = ManualHosts.ReadCodeBlocks("recipes/two-node.md");

        foreach (var block in blocks) await hosts.RunBlockAsync(block);

        Assert.Equal(7, blocks.Count);   // A code block without annotations would not be run.
        foreach (var node in Nodes)
            await hosts.RunAsync(node, $"{ManualHosts.Log} | grep 'heuristics: all commands succeeded'", isRepeated: true);
        hosts.Lab.PowerOff("n2");
        await hosts.RunAsync("n1", "mbr quorum status | grep '2 of 3 votes'", isRepeated: true);
    }
}
