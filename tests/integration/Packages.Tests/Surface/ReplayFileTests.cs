using Xunit;

namespace Membership.Packages.Tests.Surface;

/// <summary>Tests that the current programs replay the files that <c>mbr record</c> wrote under earlier releases.</summary>
public sealed class ReplayFileTests
{
    [Theory]
    [InlineData("96492a37", "cluster")]
    [InlineData("96492a37", "pair")]
    [InlineData("96492a37", "checkpoints")]
    public async Task Replay_file_of_a_release_reproduces_the_same_decisions(string release, string archive)
    {
        await using var cluster = new UpgradedCluster(release, archive);
        var changed = cluster.ReadArchivedFile("decisions.jsonl").Replace("Running on", "Lost on", StringComparison.Ordinal);
        await File.WriteAllTextAsync(Path.Combine(cluster.Folder, "changed.jsonl"), changed);

        ProgramsUnderTest.RunAndGetOutput(cluster.Folder, "mbr replay decisions.jsonl");
        // Proves that the replay compares the decisions.
        Assert.Equal(1, ProgramsUnderTest.Run(cluster.Folder, "mbr replay changed.jsonl").Code);
    }

    [Theory]
    [InlineData("4b542a6b")]
    [InlineData("e68b6136")]
    [InlineData("96492a37")]
    public async Task Replay_file_of_a_release_without_resources_replays_completely(string release)
    {
        await using var cluster = new UpgradedCluster(release, "sessions");

        var output = ProgramsUnderTest.RunAndGetOutput(cluster.Folder, "mbr replay decisions.jsonl");

        Assert.DoesNotContain("Skipped", output, StringComparison.Ordinal);
    }

    // The current programs cannot recompute resource decisions of protocol versions below 7.
    [Theory]
    [InlineData("cafea3b", "cluster", 3)]
    [InlineData("f49aff1", "cluster", 3)]
    [InlineData("f49aff1", "pair", 2)]
    [InlineData("4b542a6b", "cluster", 3)]
    [InlineData("4b542a6b", "pair", 2)]
    [InlineData("e68b6136", "cluster", 3)]
    [InlineData("e68b6136", "pair", 2)]
    [InlineData("e68b6136", "checkpoints", 2)]
    [InlineData("96492a37", "cluster-at-5", 1)]
    [InlineData("96492a37", "cluster-at-6", 1)]
    [InlineData("96492a37", "checkpoints-at-6", 1)]
    public async Task Replay_file_of_an_earlier_protocol_version_opens_and_reports_skipped_views(string release, string archive, int views)
    {
        await using var cluster = new UpgradedCluster(release, archive);

        var output = ProgramsUnderTest.RunAndGetOutput(cluster.Folder, "mbr replay decisions.jsonl");

        Assert.Contains($"Skipped the resource decisions of {views} view", output, StringComparison.Ordinal);
    }
}
