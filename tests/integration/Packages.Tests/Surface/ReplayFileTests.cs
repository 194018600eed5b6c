using Xunit;

namespace Membership.Packages.Tests.Surface;

/// <summary>Tests that the current programs replay the files that <c>mbr record</c> wrote under earlier releases.</summary>
public sealed class ReplayFileTests
{
    [Theory]
    [InlineData("cafea3b", "cluster")]
    [InlineData("f49aff1", "cluster")]
    [InlineData("f49aff1", "pair")]
    public async Task Replay_file_of_a_release_reproduces_the_same_decisions(string release, string archive)
    {
        await using var cluster = new UpgradedCluster(release, archive);
        var changed = cluster.ReadArchivedFile("decisions.jsonl").Replace("Running on", "Lost on", StringComparison.Ordinal);
        await File.WriteAllTextAsync(Path.Combine(cluster.Folder, "changed.jsonl"), changed);

        ProgramsUnderTest.RunAndGetOutput(cluster.Folder, "mbr replay decisions.jsonl");
        // Proves that the replay compares the decisions.
        Assert.Equal(1, ProgramsUnderTest.Run(cluster.Folder, "mbr replay changed.jsonl").Code);
    }
}
