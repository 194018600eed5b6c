using Membership.Cli.History;
using Membership.V1;

namespace Membership.Cli.Tests;

/// <summary>
/// Tests <c>mbr history</c>, <c>mbr why --at</c> and <c>mbr record</c>: time arguments, event formatting and merging the histories of
/// several nodes.
/// </summary>
public sealed class HistoryTests
{
    private static readonly HistoryEvent WebMoved = new()
    {
        UnixMs = 1_797_822_720_500,
        Kind = "resource",
        Text = "web runs on n2, before that on n1",
        Reason = "node n2 has the least to do",
        About = { "web", "n1", "n2" },
        SilentMs = 1080,
    };

    [Fact]
    public async Task Event_is_shown_with_its_downtime_and_reason()
    {
        var (run, sentRequest) = await RunAsync("--about", "web", "--last", "7");

        Assert.Contains(
            "web runs on n2, before that on n1 (downtime 1.08s): node n2 has the least to do", run.Output, StringComparison.Ordinal);
        Assert.Equal(("web", 8U, 0L), (sentRequest!.About, sentRequest.Last, sentRequest.FromUnixMs));
    }

    [Fact]
    public async Task Truncated_time_range_reports_that_earlier_events_are_not_shown()
    {
        var (run, _) = await RunAsync([new HistoryEvent(WebMoved) { Text = "n1 is lost" }, WebMoved], "--since", "2h", "--last", "1");

        Assert.DoesNotContain("n1 is lost", run.Output, StringComparison.Ordinal);
        Assert.Contains("earlier events are not shown; use --last 10 to see more", run.Output, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("2h")]
    [InlineData("03:12")]
    [InlineData("2026-12-21 03:12")]
    [InlineData("99999999h")]
    [InlineData("0001-01-01")]
    public async Task Since_accepts_durations_times_and_dates(string text)
    {
        var (run, sentRequest) = await RunAsync("--since", text);

        Assert.Equal((0, true), (run.ExitCode, sentRequest!.FromUnixMs > 0));
    }

    [Fact]
    public async Task Invalid_time_is_a_usage_error()
    {
        var (run, sentRequest) = await RunAsync("--since", "soon");

        Assert.Equal(64, run.ExitCode);
        Assert.Null(sentRequest);
    }

    [Fact]
    public void Merged_history_removes_duplicates_and_uses_the_clock_of_the_first_node()
    {
        var lost = new HistoryEvent { UnixMs = 1_797_822_719_000, Kind = "view", Text = "n1 is lost", About = { "n1" }, Id = "1.9 lost" };
        var quorumLost = new HistoryEvent { UnixMs = 1_797_822_779_500, Kind = "no-quorum", Text = "n3 has no quorum", About = { "n3" } };
        var n3 = new GetHistoryResponse { Node = "n3", Events = { new HistoryEvent(lost) { UnixMs = lost.UnixMs + 60_000 }, quorumLost } };
        var merged = MergedHistory.Merge([new GetHistoryResponse { Node = "n2", Events = { lost, WebMoved } }, n3]);

        Assert.Equal(["n1 is lost", "n3 has no quorum", WebMoved.Text], merged.Events.Select(entry => entry.Event.Text));
        Assert.Equal(["n2", "n3"], merged.Events[0].SeenBy);
        Assert.Equal(quorumLost.UnixMs - 60_000, merged.Events[1].At.ToUnixTimeMilliseconds());
        Assert.StartsWith("the clock of n3 is 60s ahead of that of n2", Assert.Single(merged.ClockWarnings), StringComparison.Ordinal);
    }

    [Fact]
    public void Merged_history_lists_an_event_once_however_the_nodes_learned_of_it()
    {
        var at = WebMoved.UnixMs;
        var waiting = new HistoryEvent { UnixMs = at, Kind = "transition", Text = "waiting", Id = "web 1 lost-grant waiting" };
        var left = new HistoryEvent { UnixMs = at + 1, Kind = "view", Text = "left", About = { "n1" }, Id = "1.9 left" };
        var moved = new HistoryEvent(WebMoved) { UnixMs = at + 30, Text = "moved", Id = "web 2 Running" };
        HistoryEvent[] onN2 = [waiting, left, new(waiting) { UnixMs = at + 2 }, moved];
        HistoryEvent[] onN3 =
        [
            new(left) { UnixMs = at - 5, Text = "lost", Id = "1.9 lost" }, new(waiting) { UnixMs = at + 10 },
            new(waiting) { UnixMs = at + 12 }, new(moved) { UnixMs = at + 20, SilentMs = 0 },
        ];
        HistoryEvent[] onN1 = [new(moved) { UnixMs = at + 600_000, SilentMs = 0, LearnedLate = true }];

        var merged = MergedHistory.Merge(
            [new() { Node = "n2", Events = { onN2 } }, new() { Node = "n3", Events = { onN3 } }, new() { Node = "n1", Events = { onN1 } }]);

        Assert.Equal(["left", "waiting", "waiting", "moved"], merged.Events.Select(static entry => entry.Event.Text));
        Assert.Equal((moved.SilentMs, 3), (merged.Events[^1].Event.SilentMs, merged.Events[^1].SeenBy.Count));
        Assert.Empty(merged.ClockWarnings);
    }

    [Fact]
    public async Task Brief_transitions_are_requested_only_with_all()
    {
        Assert.False((await RunAsync()).Asked?.AllTransitions);
        Assert.True((await RunAsync("--all")).Asked?.AllTransitions);
    }

    [Fact]
    public async Task Why_at_shows_the_past_location_of_a_resource_and_the_preceding_events()
    {
        var lost = new HistoryEvent { UnixMs = WebMoved.UnixMs - 1500, Kind = "view", Text = "n1 is lost", About = { "n1" } };
        var other =
            new HistoryEvent { UnixMs = WebMoved.UnixMs - 900, Kind = "resource", Text = "mail runs on n3", About = { "mail", "n3" } };
        var movedBack = new HistoryEvent
        {
            UnixMs = WebMoved.UnixMs + 90_000,
            Kind = "resource",
            Text = "web runs on n1, before that on n2",
            About = { "web", "n1", "n2" },
        };
        var quorum = new HistoryEvent { UnixMs = WebMoved.UnixMs - 90_000, Kind = "quorum", Text = "n2 has quorum", About = { "n2" } };
        var quorumLost = new HistoryEvent
        {
            UnixMs = WebMoved.UnixMs + 95_000,
            Kind = "no-quorum",
            Text = "n2 has no quorum: nothing may run there",
            About = { "n2" },
        };
        HistoryEvent[] all = [quorum, lost, other, WebMoved, movedBack, quorumLost];
        var daemon = new FakeDaemon
        {
            Status = SampleClusterStatuses.Healthy(),
            OnGetHistory = request => new GetHistoryResponse
            {
                Node = "n2",
                Events =
                {
                    all.Where(each =>
                        each.UnixMs >= request.FromUnixMs && (request.ToUnixMs == 0 || each.UnixMs <= request.ToUnixMs)
                        && (request.About.Length == 0 || each.About.Contains(request.About))),
                },
            },
        };
        var at = DateTimeOffset.FromUnixTimeMilliseconds(WebMoved.UnixMs + 60_000)
            .ToLocalTime()
            .ToString("yyyy-MM-dd HH:mm:ss", System.Globalization.CultureInfo.InvariantCulture);
        var run = await MbrRun.RunWithDaemonsAsync(FakeConnector.ForDaemon(daemon), ["why", "web", "--at", at]);

        Assert.Equal(0, run.ExitCode);
        Assert.Contains("web runs on n2, before that on n1 (downtime 1.08s), since", run.Output, StringComparison.Ordinal);
        Assert.Contains("n1 is lost", run.Output, StringComparison.Ordinal);
        Assert.Contains("Next change at", run.Output, StringComparison.Ordinal);
        Assert.DoesNotContain("mail", run.Output, StringComparison.Ordinal);
        Assert.DoesNotContain("None of the queried nodes", run.Output, StringComparison.Ordinal);
        Assert.Equal(4, (await MbrRun.RunWithDaemonsAsync(FakeConnector.ForDaemon(daemon), ["why", "db", "--at", at])).ExitCode);
        var later = DateTimeOffset.FromUnixTimeMilliseconds(quorumLost.UnixMs + 1000)
            .ToLocalTime()
            .ToString("yyyy-MM-dd HH:mm:ss", System.Globalization.CultureInfo.InvariantCulture);
        Assert.Contains(
            "None of the queried nodes knew the resource's state at that time: n2 has no quorum",
            (await MbrRun.RunWithDaemonsAsync(FakeConnector.ForDaemon(daemon), ["why", "web", "--at", later])).Output,
            StringComparison.Ordinal);
    }

    [Fact]
    public async Task Screen_folds_a_crash_loop_and_json_keeps_every_event()
    {
        HistoryEvent loop = new() { UnixMs = WebMoved.UnixMs, Kind = "failure", Text = "web failed on n1", RepeatCount = 37 };

        var (screen, asked) = await RunAsync([loop]);

        Assert.True(asked?.FoldCrashLoops);
        Assert.Contains("web failed on n1 (37 failures since 19", screen.Output, StringComparison.Ordinal);
        Assert.False((await RunAsync("--json")).Asked?.FoldCrashLoops);
        Assert.False((await RunAsync("--all")).Asked?.FoldCrashLoops);
        Assert.True((await RunAsync("--faults")).Asked?.OnlyFaults);
    }

    [Fact]
    public async Task Record_writes_an_owner_only_file_and_never_overwrites_one()
    {
        using var scratch = new ScratchDirectory();
        var daemon = new FakeDaemon { Status = SampleClusterStatuses.Healthy(), OnGetHistory = static _ => new GetHistoryResponse() };
        var run = await MbrRun.RunWithDaemonsAsync(FakeConnector.ForDaemon(daemon), "record", scratch["all"]);

        Assert.Contains("including the commands of your resources", run.Output, StringComparison.Ordinal);
        Assert.Equal("{\"node\":2}\n", await File.ReadAllTextAsync(scratch["all"]));
        Assert.Equal(UnixFileMode.UserRead | UnixFileMode.UserWrite, File.GetUnixFileMode(scratch["all"]));
        Assert.Equal(
            74, (await MbrRun.RunWithDaemonsAsync(FakeConnector.ForDaemon(daemon), "record", scratch["all"], "--without-text")).ExitCode);
        Assert.Equal(
            0, (await MbrRun.RunWithDaemonsAsync(FakeConnector.ForDaemon(daemon), "record", scratch["less"], "--without-text")).ExitCode);
        Assert.Equal("{}\n", await File.ReadAllTextAsync(scratch["less"]));
    }

    private static Task<(MbrRun Run, GetHistoryRequest? Asked)> RunAsync(params string[] options) => RunAsync([WebMoved], options);

    private static async Task<(MbrRun Run, GetHistoryRequest? Asked)> RunAsync(IReadOnlyList<HistoryEvent> events, params string[] options)
    {
        GetHistoryRequest? sentRequest = null;
        var daemon = new FakeDaemon
        {
            Status = SampleClusterStatuses.Healthy(),
            OnGetHistory = request =>
            {
                sentRequest = request;
                return new GetHistoryResponse { Node = "n2", Events = { events } };
            },
        };
        return (await MbrRun.RunWithDaemonsAsync(FakeConnector.ForDaemon(daemon), ["history", .. options]), sentRequest);
    }
}
