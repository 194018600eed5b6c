using System.Text.Json;
using Xunit;

namespace Membership.Packages.Tests.Surface;

/// <summary>
/// Tests that the checkpoints and the backup of an earlier release open with the current programs. In the recorded state, n3 has missed the
/// last writes, and a replica of the SDK has crashed (see Data/record-checkpoints.sh).
/// </summary>
[Trait("Depth", "daemons")]
public sealed class EarlierCheckpointTests
{
    private static readonly string[] Nodes = ["n1", "n2", "n3"];

    // Under protocol version 7, the daemon has vouched for the exit of the replica, so that it is no longer listed.
    [Theory]
    [InlineData("e68b6136", "checkpoints", 1)]
    [InlineData("96492a37", "checkpoints", 0)]
    [InlineData("96492a37", "checkpoints-at-6", 1)]
    public async Task Checkpoints_of_a_release_keep_their_values_versions_and_tokens(string release, string archive, int listedReplicas)
    {
        await using var cluster = new UpgradedCluster(release, archive);
        await cluster.PrepareAsync();

        // Only the disk of n2 has the last writes.
        foreach (var node in Nodes.Skip(1)) cluster.StartNode(node, $"etc-{node}/membership.yaml");
        var table = await WaitForCheckpointsAsync(cluster, "n3");
        cluster.StartNode("n1", "etc-n1/membership.yaml");
        await WaitForCheckpointsAsync(cluster, "n1");

        string[] keys = ["name", "value_base64", "version", "token", "may_be_stale"];
        Assert.Equal(Describe(ReadRecorded(cluster), keys), Describe(table, keys));
        Assert.NotEqual(0, cluster.RunMbr("checkpoint put cursor stale --token 7").Code);
        cluster.RunMbrOrFail("checkpoint put cursor third --token 8");
        var replicas = JsonLists.Describe(cluster.QueryMbrJson("state show work"), "replicas", ["listed", "connected"]);
        Assert.Equal(Enumerable.Repeat("True False", listedReplicas), replicas);
        cluster.AssertFencingTokenIncreases();
        cluster.AssertHistoriesAreListed();
    }

    [Theory]
    [InlineData("e68b6136", "checkpoints")]
    [InlineData("96492a37", "checkpoints")]
    [InlineData("96492a37", "checkpoints-at-6")]
    public async Task Backup_of_a_release_rebuilds_the_cluster_with_its_files_and_checkpoints(string release, string archive)
    {
        await using var cluster = new UpgradedCluster(release, archive);
        await cluster.PrepareAsync();

        foreach (var node in Nodes)
        {
            Directory.Delete(Path.Combine(cluster.Folder, node), recursive: true);

            // The clock of the host that runs the test may be behind that of the recording.
            cluster.RunMbrOrFail(
                $"cluster restore backup.tar --yes --ignore-clock --no-start --name {node} --config restored-{node}/membership.yaml "
                + $"--state-dir {node}", node);
        }

        foreach (var node in Nodes) cluster.StartNode(node, $"restored-{node}/membership.yaml");
        var table = await WaitForCheckpointsAsync(cluster, "n1");

        // A backup leaves out the lists of replicas.
        string[] keys = ["name", "value_base64"];
        Assert.Equal(Describe(ReadRecorded(cluster), keys).Where(static each => !each.StartsWith('@')), Describe(table, keys));
        Assert.All(
            ["membership.yaml", "job.secret", "cluster.key"],
            (string file) => Assert.Equal(cluster.ReadArchivedFile($"etc-n1/{file}"), cluster.ReadArchivedFile($"restored-n3/{file}")));
        cluster.AssertFencingTokenIncreases();

        // These backups have no operator commands.
        var held = await cluster.WaitForJsonAsync(
            "the resource is configured", "resource show job", static job => job.TryGetProperty("held", out _));
        Assert.True(held.GetProperty("held").GetBoolean() && held.GetProperty("state").ValueEquals("stopped"), $"{held}");
        cluster.RunMbrOrFail("resource release --all");
        await cluster.WaitForJsonAsync(
            "the resource runs", "resource show job", static job => job.GetProperty("state").ValueEquals("running"));
    }

    private static JsonElement ReadRecorded(UpgradedCluster cluster) => JsonElement.Parse(cluster.ReadArchivedFile("checkpoints.json"));

    private static Task<JsonElement> WaitForCheckpointsAsync(UpgradedCluster cluster, string node) =>
        cluster.WaitForJsonAsync("the checkpoints", "checkpoint list", static list => list.TryGetProperty("checkpoints", out _), node);

    private static List<string> Describe(JsonElement table, string[] keys) => JsonLists.Describe(table, "checkpoints", keys);
}
