using Membership.Cli.History;
using Membership.V1;

namespace Membership.Cli.Tests;

/// <summary>Tests <c>mbr history</c>, <c>mbr why --at</c> and <c>mbr record</c>: time arguments, event formatting and merging the histories of several nodes.</summary>
public sealed class HistoryTests
{
    private static readonly HistoryEvent Moved = new() { UnixMs = 1_797_822_720_500, Kind = "resource", Text = "web runs on n2, before that on n1", Reason = "node n2 has the least to do", About = { "web", "n1", "n2" }, SilentMs = 1080 };

    [Fact]
    public async Task An_event_has_its_time_its_silence_and_its_reason()
    {
        var (run, asked) = await RunAsync("--about", "web", "--last", "7");

        Assert.Contains("web runs on n2, before that on n1 (downtime 1.08s): node n2 has the least to do", run.Output, StringComparison.Ordinal);
        Assert.Equal(("web", 8U, 0L), (asked!.About, asked.Last, asked.FromUnixMs));
    }

    [Fact]
    public async Task What_is_left_out_of_a_time_that_was_asked_for_is_said()
    {
        var (run, _) = await RunAsync([new HistoryEvent(Moved) { Text = "n1 is lost" }, Moved], "--since", "2h", "--last", "1");

        Assert.DoesNotContain("n1 is lost", run.Output, StringComparison.Ordinal);
        Assert.Contains("earlier events are not shown; use --last 10 to see more", run.Output, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("2h")]
    [InlineData("03:12")]
    [InlineData("2026-12-21 03:12")]
    [InlineData("99999999h")]
    [InlineData("0001-01-01")]
    public async Task A_moment_is_written_as_people_do(string text)
    {
        var (run, asked) = await RunAsync("--since", text);

        Assert.Equal((0, true), (run.ExitCode, asked!.FromUnixMs > 0));
    }

    [Fact]
    public async Task What_is_no_moment_is_refused()
    {
        var (run, asked) = await RunAsync("--since", "soon");

        Assert.Equal(64, run.ExitCode);
        Assert.Null(asked);
    }

    [Fact]
    public void What_several_nodes_have_seen_is_told_once_and_in_the_time_of_the_asked_one()
    {
        var lost = new HistoryEvent { UnixMs = 1_797_822_719_000, Kind = "view", Text = "n1 is lost", About = { "n1" }, Id = "1.9 lost" };
        var alone = new HistoryEvent { UnixMs = 1_797_822_779_500, Kind = "no-quorum", Text = "n3 has no quorum", About = { "n3" } };
        var n3 = new GetHistoryResponse { Node = "n3", Events = { new HistoryEvent(lost) { UnixMs = lost.UnixMs + 60_000 }, alone } };
        var joined = MergedHistory.Merge([new GetHistoryResponse { Node = "n2", Events = { lost, Moved } }, n3]);

        Assert.Equal(["n1 is lost", "n3 has no quorum", Moved.Text], joined.Events.Select(happened => happened.Event.Text));
        Assert.Equal(["n2", "n3"], joined.Events[0].SeenBy);
        Assert.Equal(alone.UnixMs - 60_000, joined.Events[1].At.ToUnixTimeMilliseconds());
        Assert.StartsWith("the clock of n3 is 60s ahead of that of n2", Assert.Single(joined.ClockWarnings), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Where_a_service_was_at_a_time_stands_with_what_came_before_it()
    {
        var lost = new HistoryEvent { UnixMs = Moved.UnixMs - 1500, Kind = "view", Text = "n1 is lost", About = { "n1" } };
        var other = new HistoryEvent { UnixMs = Moved.UnixMs - 900, Kind = "resource", Text = "mail runs on n3", About = { "mail", "n3" } };
        var back = new HistoryEvent { UnixMs = Moved.UnixMs + 90_000, Kind = "resource", Text = "web runs on n1, before that on n2", About = { "web", "n1", "n2" } };
        var quorum = new HistoryEvent { UnixMs = Moved.UnixMs - 90_000, Kind = "quorum", Text = "n2 has quorum", About = { "n2" } };
        var alone = new HistoryEvent { UnixMs = Moved.UnixMs + 95_000, Kind = "no-quorum", Text = "n2 has no quorum: nothing may run there", About = { "n2" } };
        HistoryEvent[] all = [quorum, lost, other, Moved, back, alone];
        var daemon = new FakeDaemon
        {
            Status = Clusters.Healthy(),
            History = request => new GetHistoryResponse { Node = "n2", Events = { all.Where(each => each.UnixMs >= request.FromUnixMs && (request.ToUnixMs == 0 || each.UnixMs <= request.ToUnixMs) && (request.About.Length == 0 || each.About.Contains(request.About))) } },
        };
        var at = DateTimeOffset.FromUnixTimeMilliseconds(Moved.UnixMs + 60_000).ToLocalTime().ToString("yyyy-MM-dd HH:mm:ss", System.Globalization.CultureInfo.InvariantCulture);
        var run = await MbrRun.Of(FakeConnector.To(daemon), ["why", "web", "--at", at]);

        Assert.Equal(0, run.ExitCode);
        Assert.Contains("web runs on n2, before that on n1 (downtime 1.08s), since", run.Output, StringComparison.Ordinal);
        Assert.Contains("n1 is lost", run.Output, StringComparison.Ordinal);
        Assert.Contains("Next change at", run.Output, StringComparison.Ordinal);
        Assert.DoesNotContain("mail", run.Output, StringComparison.Ordinal);
        Assert.DoesNotContain("None of the queried nodes", run.Output, StringComparison.Ordinal);
        Assert.Equal(4, (await MbrRun.Of(FakeConnector.To(daemon), ["why", "db", "--at", at])).ExitCode);
        var later = DateTimeOffset.FromUnixTimeMilliseconds(alone.UnixMs + 1000).ToLocalTime().ToString("yyyy-MM-dd HH:mm:ss", System.Globalization.CultureInfo.InvariantCulture);
        Assert.Contains("None of the queried nodes knew the resource's state at that time: n2 has no quorum", (await MbrRun.Of(FakeConnector.To(daemon), ["why", "web", "--at", later])).Output, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Decisions_are_written_for_their_owner_alone_and_never_over_a_file()
    {
        using var scratch = new Scratch();
        var daemon = new FakeDaemon { Status = Clusters.Healthy(), History = static _ => new GetHistoryResponse() };
        var run = await MbrRun.Of(FakeConnector.To(daemon), "record", scratch["all"]);

        Assert.Contains("including the commands of your resources", run.Output, StringComparison.Ordinal);
        Assert.Equal("{\"node\":2}\n", await File.ReadAllTextAsync(scratch["all"]));
        Assert.Equal(UnixFileMode.UserRead | UnixFileMode.UserWrite, File.GetUnixFileMode(scratch["all"]));
        Assert.Equal(74, (await MbrRun.Of(FakeConnector.To(daemon), "record", scratch["all"], "--without-text")).ExitCode);
        Assert.Equal(0, (await MbrRun.Of(FakeConnector.To(daemon), "record", scratch["less"], "--without-text")).ExitCode);
        Assert.Equal("{}\n", await File.ReadAllTextAsync(scratch["less"]));
    }

    private static Task<(MbrRun Run, GetHistoryRequest? Asked)> RunAsync(params string[] options) => RunAsync([Moved], options);

    private static async Task<(MbrRun Run, GetHistoryRequest? Asked)> RunAsync(IReadOnlyList<HistoryEvent> happened, params string[] options)
    {
        GetHistoryRequest? asked = null;
        var daemon = new FakeDaemon
        {
            Status = Clusters.Healthy(),
            History = request =>
            {
                asked = request;
                return new GetHistoryResponse { Node = "n2", Events = { happened } };
            },
        };
        return (await MbrRun.Of(FakeConnector.To(daemon), ["history", .. options]), asked);
    }
}
