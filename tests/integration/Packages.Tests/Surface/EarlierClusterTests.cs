using System.Globalization;
using System.Text.Json;
using System.Text.RegularExpressions;
using Xunit;

namespace Membership.Packages.Tests.Surface;

/// <summary>Tests that a cluster that was shut down under an earlier release starts with the current programs and loses no state.</summary>
public sealed partial class EarlierClusterTests
{
    /// <summary>Commands whose JSON keys come from maps, so that they can be found only by running the command.</summary>
    private static readonly string[] Commands =
    [
        "status", "check quorum --crit 9", "check quorum --exclusive", "check links", "check resources", "check problems",
        "lock show unknown",
    ];

    [Fact]
    public async Task State_directories_of_release_a2ae137_load_without_losing_state()
    {
        await using var cluster = new UpgradedCluster("a2ae137");

        await cluster.StartAsync();

        AssertOperatorCommandsAndTokensSurvive(cluster);
    }

    // These checks share one test because starting the cluster takes most of the time.
    [Fact]
    public async Task State_directories_of_release_cafea3b_load_and_json_keys_and_metrics_stay_compatible()
    {
        await using var cluster = new UpgradedCluster("cafea3b");
        var history = ParseJsonLines(cluster.ReadArchivedFile("n1/history"));
        var fencing = ParseJsonLines(cluster.ReadArchivedFile("n1/fencing-history"));

        await cluster.StartAsync();

        AssertOperatorCommandsAndTokensSurvive(cluster);
        AssertListed(history, cluster.QueryMbrJson("history --last 10000"), "kind");
        AssertListed(fencing, cluster.QueryMbrJson("fence history"), "machine", "by", "era", "place");
        var outputs = Commands.SelectMany(command => JsonPaths.FromCommand(cluster.Folder, $"mbr {command} --json --timeout 30s"));
        ReleaseBaseline.AssertNothingRemoved("cluster-outputs", outputs.Where(IsIndependentOfTiming));
        var page = await cluster.ReadMetricsAsync();
        ReleaseBaseline.AssertNothingRemoved("prometheus-series", page.Split('\n').SelectMany(DescribeSeries).Where(IsIndependentOfTiming));
    }

    [Fact]
    public async Task Replay_file_of_release_cafea3b_reproduces_the_same_decisions()
    {
        await using var cluster = new UpgradedCluster("cafea3b");
        var changed = cluster.ReadArchivedFile("decisions.jsonl").Replace("Running on", "Lost on", StringComparison.Ordinal);
        await File.WriteAllTextAsync(Path.Combine(cluster.Folder, "changed.jsonl"), changed);

        Assert.Equal(0, ProgramsUnderTest.Run(cluster.Folder, "mbr replay decisions.jsonl").Code);
        // Proves that the replay compares the decisions.
        Assert.Equal(1, ProgramsUnderTest.Run(cluster.Folder, "mbr replay changed.jsonl").Code);
    }

    private static void AssertOperatorCommandsAndTokensSurvive(UpgradedCluster cluster)
    {
        var table = cluster.QueryMbrJson("resource list");
        var token = ProgramsUnderTest.RunAndGetOutput(
            cluster.Folder, "mbr lock run report --wait 60s --timeout 30s -- printenv MBR_LOCK_TOKEN");

        Assert.Equal("n1", FindByName(table, "resources", "db").GetProperty("owner").GetString());
        Assert.Equal("n2", FindByName(table, "resources", "moved").GetProperty("moved_to").GetString());
        Assert.True(FindByName(table, "resources", "stopped").GetProperty("stopped").GetBoolean());
        Assert.True(FindByName(table, "resources", "held").GetProperty("held").GetBoolean());
        Assert.True(FindByName(table, "nodes", "n3").GetProperty("standby").GetBoolean());
        Assert.Equal(4, cluster.QueryMbrJson("quorum status").GetProperty("votes").GetInt32());
        Assert.True(ulong.Parse(token, CultureInfo.InvariantCulture)
            > ulong.Parse(cluster.ReadArchivedFile("token"), CultureInfo.InvariantCulture));
    }

    private static void AssertListed(List<JsonElement> recorded, JsonElement response, params string[] keys)
    {
        Assert.NotEmpty(recorded);
        Assert.Empty(recorded.Select(Identity).Except(response.GetProperty("events").EnumerateArray().Select(Identity)));

        string Identity(JsonElement historyEvent) =>
            $"{historyEvent.GetProperty("at").GetDateTimeOffset().ToUnixTimeMilliseconds()} "
            + string.Join(' ', keys.Select(historyEvent.GetProperty));
    }

    private static JsonElement FindByName(JsonElement table, string list, string name) =>
        table.GetProperty(list).EnumerateArray().Single(item => item.GetProperty("name").ValueEquals(name));

    private static List<JsonElement> ParseJsonLines(string text) =>
        [.. text.Split('\n', StringSplitOptions.RemoveEmptyEntries).Select(line => JsonElement.Parse(line))];

    private static IEnumerable<string> DescribeSeries(string line) => line.StartsWith("# TYPE ", StringComparison.Ordinal)
        ? [line["# TYPE ".Length..]]
        : line.StartsWith('#') ? [] : LabelRegex().Matches(line).Select(label => $"{line.Split('{')[0]} {{{label.Groups[1]}}}");

    // On a busy host a check may warn, so exit code 0 is not compared. The excluded series appear only after certain events;
    // MonitoringNameTests covers them.
    private static bool IsIndependentOfTiming(string fact) => !TimingDependentRegex().IsMatch(fact);

    [GeneratedRegex("exits 0$|_input_slowest_|_owner_age_|_devices_answering|_call_active")]
    private static partial Regex TimingDependentRegex();

    [GeneratedRegex("[{,](\\w+)=\"")]
    private static partial Regex LabelRegex();
}
