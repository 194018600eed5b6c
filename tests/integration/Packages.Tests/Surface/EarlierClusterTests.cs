using System.Text.Json;
using System.Text.RegularExpressions;
using Membership.Quorum;
using Xunit;

namespace Membership.Packages.Tests.Surface;

/// <summary>Tests that a cluster that was shut down under an earlier release starts with the current programs and loses no state.</summary>
[Trait("Depth", "daemons")]
public sealed partial class EarlierClusterTests
{
    private const string MetricsEndpoint = "127.41.0.1:15406";

    /// <summary>Commands whose JSON keys come from maps, so that they can be found only by running the command.</summary>
    private static readonly string[] Commands =
    [
        "status", "check quorum --crit 9", "check quorum --exclusive", "check links", "check resources", "check problems",
        "lock show unknown",
    ];

    [Fact]
    public async Task State_directories_of_release_a2ae137_load_without_losing_state()
    {
        await using var cluster = new UpgradedCluster("a2ae137", "cluster");

        await StartAsync(cluster);

        AssertOperatorCommandsAndTokensSurvive(cluster);
    }

    // These checks share one test because starting the cluster takes most of the time.
    [Theory]
    [InlineData("cafea3b")]
    [InlineData("f49aff1")]
    [InlineData("4b542a6b")]
    [InlineData("e68b6136")]
    [InlineData("96492a37")]
    public async Task State_directories_of_a_release_load_and_json_keys_and_metrics_stay_compatible(string release)
    {
        await using var cluster = new UpgradedCluster(release, "cluster");
        var fencing = cluster.ReadArchivedJsonLines("n1/fencing-history");

        await StartAsync(cluster);

        AssertOperatorCommandsAndTokensSurvive(cluster);
        cluster.AssertHistoriesAreListed();
        cluster.AssertListed("n1", fencing, "fence history", "machine", "by", "era", "place");
        if (release == ReleaseBaseline.Releases[^1]) await AssertJsonKeysAndMetricsAreKeptAsync(cluster, release);
    }

    // Node n3 has missed the last commands, and its state directory is still that of the release before (see Data/record-absent-voter.sh).
    [Theory]
    [InlineData("cluster-at-5")]
    [InlineData("cluster-at-6")]
    public async Task State_directories_that_an_absent_voter_kept_at_an_earlier_protocol_version_load_without_losing_state(string archive)
    {
        await using var cluster = new UpgradedCluster("96492a37", archive);

        await StartTwoNodesAsync(cluster);

        await AssertRecordedStateAsync(cluster, "n1", ProtocolVersions.Oldest);

        cluster.StartNode("n3", "membership.yaml");

        await AssertRecordedStateAsync(cluster, "n3", ProtocolVersions.Newest);
        cluster.AssertHistoriesAreListed();
    }

    private static async Task AssertRecordedStateAsync(UpgradedCluster cluster, string node, uint version)
    {
        var quorum = await cluster.WaitForJsonAsync(
            $"quorum under protocol version {version}", "quorum status",
            status => status.TryGetProperty("rules", out var rules) && rules.GetUInt32() == version
                && status.GetProperty("quorate").GetBoolean(),
            node);
        cluster.AssertFencingTokenIncreases();
        var table = await cluster.WaitForJsonAsync(
            "the resources run", "resource list", list => CountRunning(list) == CountRunning(ReadRecorded("resources.json")), node);

        AssertSame("quorum.json", quorum, "members", "name", "votes");
        AssertSame("resources.json", table, "resources", "name", "stopped", "held", "moved_to");
        AssertSame("resources.json", table, "nodes", "name", "standby");

        JsonElement ReadRecorded(string file) => JsonElement.Parse(cluster.ReadArchivedFile(file));

        void AssertSame(string file, JsonElement current, string list, params string[] keys) =>
            Assert.Equal(JsonLists.Describe(ReadRecorded(file), list, keys), JsonLists.Describe(current, list, keys));
    }

    private static async Task AssertJsonKeysAndMetricsAreKeptAsync(UpgradedCluster cluster, string release)
    {
        var outputs = Commands.Select(command => $"{command} --json --timeout 30s")
            .SelectMany(command => JsonPaths.FromResult($"mbr {command}", cluster.RunMbr(command)));
        ReleaseBaseline.AssertNothingRemovedFrom(release, "cluster-outputs", outputs.Where(IsIndependentOfTiming));
        using var client = new HttpClient(new SocketsHttpHandler { UseProxy = false });
        var page = await client.GetStringAsync(new Uri($"http://{MetricsEndpoint}/metrics"));
        ReleaseBaseline.AssertNothingRemovedFrom(
            release, "prometheus-series", page.Split('\n').SelectMany(DescribeSeries).Where(IsIndependentOfTiming));
    }

    private static async Task StartAsync(UpgradedCluster cluster)
    {
        await StartTwoNodesAsync(cluster);
        cluster.StartNode("n3", "membership.yaml");
        await cluster.WaitForJsonAsync(
            "three members that run their resources", "status", status => HasMembers(status, 3) && CountRunning(status) == 3);
    }

    private static async Task StartTwoNodesAsync(UpgradedCluster cluster)
    {
        await cluster.PrepareAsync();
        await File.WriteAllTextAsync(
            Path.Combine(cluster.Folder, "membership.yaml"),
            cluster.ReadArchivedFile("template.yaml").Replace("@FOLDER@", cluster.Folder, StringComparison.Ordinal));

        // The recorded state has a move to n2, which would end if n1 and n3 reached quorum without that node.
        cluster.StartNode("n1", "membership.yaml", "--page", MetricsEndpoint);
        cluster.StartNode("n2", "membership.yaml");
        await cluster.WaitForJsonAsync("two members", "status", status => HasMembers(status, 2));
    }

    private static int CountRunning(JsonElement table) =>
        table.GetProperty("resources").EnumerateArray().Count(each => each.GetProperty("state").ValueEquals("running"));

    private static bool HasMembers(JsonElement status, int count) =>
        status.GetProperty("view") is { ValueKind: JsonValueKind.Object } view && view.GetProperty("members").GetArrayLength() == count;

    private static void AssertOperatorCommandsAndTokensSurvive(UpgradedCluster cluster)
    {
        var table = cluster.QueryMbrJson("resource list");

        cluster.AssertFencingTokenIncreases();
        Assert.Equal("n1", FindByName(table, "resources", "db").GetProperty("owner").GetString());
        Assert.Equal("n2", FindByName(table, "resources", "moved").GetProperty("moved_to").GetString());
        Assert.True(FindByName(table, "resources", "stopped").GetProperty("stopped").GetBoolean());
        Assert.True(FindByName(table, "resources", "held").GetProperty("held").GetBoolean());
        Assert.True(FindByName(table, "nodes", "n3").GetProperty("standby").GetBoolean());
        Assert.Equal(4, cluster.QueryMbrJson("quorum status").GetProperty("votes").GetInt32());
    }

    private static JsonElement FindByName(JsonElement table, string list, string name) =>
        table.GetProperty(list).EnumerateArray().Single(item => item.GetProperty("name").ValueEquals(name));

    private static IEnumerable<string> DescribeSeries(string line) => line.StartsWith("# TYPE ", StringComparison.Ordinal)
        ? [line["# TYPE ".Length..]]
        : line.StartsWith('#') ? [] : LabelRegex().Matches(line).Select(label => $"{line.Split('{')[0]} {{{label.Groups[1]}}}");

    // On a busy host a check may warn, so exit code 0 is not compared. Quorum becomes exclusive only some time after the start. The
    // excluded series appear only after certain events; MonitoringNameTests covers them.
    private static bool IsIndependentOfTiming(string fact) => !TimingDependentRegex().IsMatch(fact);

    [GeneratedRegex("exits 0$|--exclusive.* exits |_input_slowest_|_owner_age_|_devices_answering|_call_active")]
    private static partial Regex TimingDependentRegex();

    [GeneratedRegex("[{,](\\w+)=\"")]
    private static partial Regex LabelRegex();
}
