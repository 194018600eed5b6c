using System.Runtime.CompilerServices;
using System.Text.Json;
using Membership.V1;

namespace Membership.Cli.Tests;

/// <summary>Tests <c>mbr why --at</c> before, during and after an outage.</summary>
/// <remarks>
/// Daemon.Tests records the history with the real resource table: web fails on n3 at 11:10:34, fails to start on n1 and n2 while its
/// address follows it, and runs again at 11:11:15.
/// </remarks>
public sealed class PastStateTests
{
    private const string Day = "2026-12-21T";

    [Theory]
    [InlineData("web", "11:10:33", "running", "n3", false)]
    [InlineData("web", "11:10:36", "starting", "n1", true)]
    [InlineData("web", "11:10:45", "starting", "n2", true)]
    [InlineData("web", "11:11:00", "failed", null, true)]
    [InlineData("web", "11:11:16", "running", "n3", false)]
    [InlineData("web-ip", "11:10:36", "running", "n1", false)]
    [InlineData("web-ip", "11:10:45", "running", "n2", false)]
    public async Task State_is_right_before_during_and_after_failed_starts(
        string name, string time, string state, string? owner, bool isDown)
    {
        var json = (await WhyAsync(ReadRecording(), name, time, "--json")).Json;

        Assert.Equal((state, owner), (json.GetProperty("state").GetString(), json.GetProperty("owner").GetString()));
        Assert.Equal(isDown ? "11:10:34 11:11:15 failed" : null, DescribeOutage(json));
    }

    [Fact]
    public async Task Screen_shows_the_whole_outage_and_where_the_address_went()
    {
        var during = (await WhyAsync(ReadRecording(), "web", "11:10:45")).Output;
        var after = (await WhyAsync(ReadRecording(), "web", "11:11:20")).Output;

        Assert.Contains("web is starting on n2, since", during, StringComparison.Ordinal);
        Assert.Contains("The outage lasted 41s, from", during, StringComparison.Ordinal);
        Assert.Contains("web-ip is running on n2, moved from n1", during, StringComparison.Ordinal);
        Assert.Contains("web is running on n3 (downtime 41s), since", after, StringComparison.Ordinal);
        Assert.Contains("web failed on n3", after, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Outage_that_has_not_ended_is_shown_without_an_end()
    {
        var events = ReadRecording().Where(static entry => entry.UnixMs < GetUnixMs("11:11:10")).ToList();

        Assert.Equal("11:10:34  failed", DescribeOutage((await WhyAsync(events, "web", "11:11:00", "--json")).Json));
        Assert.Contains("and no end is recorded", (await WhyAsync(events, "web", "11:11:00")).Output, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Resource_is_down_before_its_node_is_declared_lost()
    {
        HistoryEvent[] events =
        [
            new() { UnixMs = GetUnixMs("11:00:00"), Kind = "resource", About = { "web", "n1" }, State = "running" },
            new() { UnixMs = GetUnixMs("11:10:03"), Kind = "resource", About = { "web" }, State = "running", SilentMs = 3000 },
        ];

        Assert.Equal("running", (await WhyAsync(events, "web", "11:09:59", "--json")).Json.GetProperty("state").GetString());
        Assert.Equal("down", (await WhyAsync(events, "web", "11:10:01", "--json")).Json.GetProperty("state").GetString());
        Assert.Contains(
            "web is down, which the cluster noticed at", (await WhyAsync(events, "web", "11:10:01")).Output, StringComparison.Ordinal);
        Assert.Equal(4, (await WhyAsync(events, "n1", "11:10:01")).ExitCode);
    }

    [Fact]
    public async Task Outage_is_shown_at_its_first_change_although_its_length_is_rounded_down()
    {
        HistoryEvent[] events =
        [
            new() { UnixMs = GetUnixMs("11:10:00"), Kind = "resource", About = { "web" }, State = "failed", Cause = "failed", DownMs = 1 },
            new()
            {
                UnixMs = GetUnixMs("11:10:03"), Kind = "resource", About = { "web" }, State = "running", Cause = "failed", SilentMs = 2999,
            },
        ];

        Assert.Equal("11:10:00 11:10:03 failed", DescribeOutage((await WhyAsync(events, "web", "11:10:00", "--json")).Json));
    }

    private static string? DescribeOutage(JsonElement json)
    {
        if (json.GetProperty("outage") is not { ValueKind: JsonValueKind.Object } outage) return null;
        return $"{GetTime("since")} {GetTime("until")} {outage.GetProperty("cause").GetString()}";

        string? GetTime(string key) => outage.GetProperty(key).GetString()?[Day.Length..][..8];
    }

    private static Task<MbrRun> WhyAsync(IReadOnlyList<HistoryEvent> events, string name, string time, params string[] options)
    {
        var daemon = new FakeDaemon
        {
            Status = SampleClusterStatuses.Healthy(),
            OnGetHistory = request => new GetHistoryResponse
            {
                Node = "n1",
                Events = { events.Where(entry => entry.Kind != "transition" || entry.About[0] == request.TransitionsOf) },
            },
        };
        return MbrRun.RunWithDaemonsAsync(FakeConnector.ForDaemon(daemon), ["why", name, "--at", $"{Day}{time}Z", .. options]);
    }

    private static long GetUnixMs(string time) =>
        DateTimeOffset.Parse($"{Day}{time}Z", System.Globalization.CultureInfo.InvariantCulture).ToUnixTimeMilliseconds();

    private static List<HistoryEvent> ReadRecording([CallerFilePath] string testFile = "")
    {
        var file = Path.GetFullPath(Path.Combine(testFile, "../../Daemon.Tests/History/Recorded.txt"));
        return [.. File.ReadLines(file).Select(HistoryEvent.Parser.ParseJson)];
    }
}
