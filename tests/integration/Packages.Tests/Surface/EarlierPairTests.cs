using System.Globalization;
using System.Text.Json;
using System.Text.RegularExpressions;
using Membership.Namespaces;
using Xunit;

namespace Membership.Packages.Tests.Surface;

/// <summary>
/// Tests that a managed pair with a witness and replicated data, shut down under an earlier release, starts with the current programs.
/// In the recorded state, n1 went on without n2 (see Data/record-pair.sh).
/// </summary>
[Trait("Depth", "daemons")]
public sealed partial class EarlierPairTests
{
    [PythonFact]
    public Task Witness_grant_configuration_versions_and_in_sync_record_of_release_f49aff1_survive() => TestUpgradeAsync("f49aff1");

    [PythonFact]
    public Task Witness_grant_configuration_versions_and_in_sync_record_of_release_4b542a6b_survive() => TestUpgradeAsync("4b542a6b");

    [PythonFact]
    public Task Witness_grant_configuration_versions_and_in_sync_record_of_release_e68b6136_survive() => TestUpgradeAsync("e68b6136");

    [PythonFact]
    public Task Witness_grant_configuration_versions_and_in_sync_record_of_release_96492a37_survive() => TestUpgradeAsync("96492a37");

    // These checks share one test because starting the cluster takes most of the time.
    private static async Task TestUpgradeAsync(string release)
    {
        await using var cluster = new UpgradedCluster(release, "pair");
        var latestFile = cluster.ReadArchivedFile("etc-n1/membership.yaml");
        var earlierFile = cluster.ReadArchivedFile("etc-n2/membership.yaml");
        Assert.NotEqual(earlierFile, latestFile);
        await PrepareAsync(cluster);

        // Only the witness's state directory says that n2 has missed a change.
        var witness = cluster.StartWitness("etc-witness/witness.yaml");
        cluster.StartNode("n2", "etc-n2/membership.yaml");
        var alone = await cluster.WaitForJsonAsync(
            "the witness refuses n2", "quorum status",
            quorum => quorum.GetRawText().Contains("has an outdated configuration", StringComparison.Ordinal), "n2");
        Assert.False(alone.GetProperty("quorate").GetBoolean());

        cluster.StartNode("n1", "etc-n1/membership.yaml");
        await cluster.WaitForJsonAsync("all votes", "quorum status", quorum => quorum.GetProperty("votes").GetInt32() == 3);

        await AssertGrantNumbersContinueAsync(cluster, witness);
        await AssertOnlyTheInSyncCopyIsPromotedAsync(cluster);
        await AssertConfigurationVersionsSurviveAsync(cluster, earlierFile, latestFile);
        cluster.AssertFencingTokenIncreases();
        cluster.AssertHistoriesAreListed();
    }

    private static async Task PrepareAsync(UpgradedCluster cluster)
    {
        await cluster.PrepareAsync();
        cluster.RunMbrOrFail("ca init --dir pki");
        cluster.RunMbrOrFail("ca issue witness --node --san 127.41.1.3 --dir pki --out etc-witness/witness");
        foreach (var node in new[] { "n1", "n2" })
        {
            cluster.RunMbrOrFail($"ca issue {node} --san membership://pair/node/{node} --dir pki --out etc-{node}/node");
            ExternalCommand.Run(
                "bash", ProgramsUnderTest.GetDataPath("fake-drbd.sh"), ExecutablesUnderTest.RepositoryRoot, $"{cluster.Folder}/drbd-{node}",
                $"{cluster.Folder}/{node}/keeper");
        }
    }

    private static async Task AssertGrantNumbersContinueAsync(UpgradedCluster cluster, DaemonProcess witness)
    {
        await Eventually.HoldsAsync("a logged grant", ProgramsUnderTest.HangTimeout, () => GrantRegex().IsMatch(witness.Log));

        Assert.Equal(
            ulong.Parse(cluster.ReadArchivedFile("grant"), CultureInfo.InvariantCulture) + 1,
            ulong.Parse(GrantRegex().Match(witness.Log).Groups[1].Value, CultureInfo.InvariantCulture));
    }

    // Both disks claim to be up to date and the resource prefers n2, so only the record can select n1.
    private static async Task AssertOnlyTheInSyncCopyIsPromotedAsync(UpgradedCluster cluster)
    {
        var table = await cluster.WaitForJsonAsync("a primary and two examined copies", "resource list", list =>
            Find(list, "disk").GetProperty("state").ValueEquals("running")
            && GetSyncState(list, "disk@n1") is not null && GetSyncState(list, "disk@n2") is not null);

        Assert.Equal("n1", Find(table, "disk").GetProperty("owner").GetString());
        Assert.Equal(("in-sync", "outdated"), (GetSyncState(table, "disk@n1"), GetSyncState(table, "disk@n2")));
        Assert.DoesNotContain("primary", cluster.ReadArchivedFile("drbd-n2/calls"), StringComparison.Ordinal);
    }

    private static async Task AssertConfigurationVersionsSurviveAsync(UpgradedCluster cluster, string earlierFile, string latestFile)
    {
        var recorded = JsonElement.Parse(cluster.ReadArchivedFile("versions.json"));
        var desired = recorded.GetProperty("version").GetUInt64();

        await cluster.WaitForJsonAsync(
            "n2 installs the version that it missed", "config versions",
            versions => versions.GetProperty("installed_version").GetUInt64() == desired, "n2");
        var current = cluster.QueryMbrJson("config versions");
        Assert.Equal(latestFile, cluster.ReadArchivedFile("etc-n2/membership.yaml"));
        Assert.Equal(desired, current.GetProperty("version").GetUInt64());
        Assert.Equal(ListStored(recorded), ListStored(current));

        // A rollback needs the bundle of the old version.
        var rollback = JsonElement.Parse(cluster.RunMbrOrFail("config rollback 1 --yes --json"));
        Assert.Equal(desired + 1, rollback.GetProperty("version").GetUInt64());
        var stampAndContent = cluster.ReadArchivedFile("etc-n1/membership.yaml").Split('\n', 2);
        Assert.StartsWith($"# mbr: version {desired + 1} ", stampAndContent[0], StringComparison.Ordinal);
        Assert.Equal(earlierFile, stampAndContent[1]);
    }

    private static List<string> ListStored(JsonElement versions) =>
    [
        .. versions.GetProperty("stored").EnumerateArray()
            .Select(each => $"{each.GetProperty("version")} {each.GetProperty("digest")} {each.GetProperty("author")}"),
    ];

    private static string? GetSyncState(JsonElement table, string name) =>
        Find(table, name).TryGetProperty("copy", out var copy) && copy.TryGetProperty("sync_state", out var state)
            ? state.GetString()
            : null;

    private static JsonElement Find(JsonElement table, string name) =>
        table.GetProperty("resources").EnumerateArray().Single(item => item.GetProperty("name").ValueEquals(name));

    [GeneratedRegex(@"cluster pair: grant (\d+) for ring")]
    private static partial Regex GrantRegex();
}
