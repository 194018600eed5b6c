using Xunit;

namespace Membership.EndToEnd.Managed;

/// <summary>The shortest path through mbr, the distribution protocol and the keepers.</summary>
public sealed class ManagedResourceTests
{
    [Fact]
    public async Task Resource_added_on_one_node_runs_and_is_removed_from_another()
    {
        await using var cluster = new ManagedCluster();
        await cluster.Daemons.StartAllAsync();

        await cluster.RunAsync(
            1, "resource add job process command=[/usr/bin/sleep,infinity] prefer=n2 --yes", 0,
            "+   - { name: job", "predicted: job starts on n2", "n3: installed version 1", "job is running on n2");
        cluster.AssertFiles("resources:\n  - { name: job, type: process, command: [/usr/bin/sleep, infinity], prefer: n2 }\n");

        await cluster.RunAsync(3, "resource remove job --yes", 0, "predicted: job stops on n2", "job is removed");
        cluster.AssertFiles("resources: []\n");
    }
}
