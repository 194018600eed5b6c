using System.Net;
using System.Text.Json;
using Grpc.Core;
using Membership.Changes;
using Membership.Client;
using Membership.Grpc.Errors;
using Membership.Page;
using Membership.V1;
using Membership.Web;

namespace Membership.Cli.Tests;

/// <summary>
/// Tests the access control of <c>mbr page</c>, and that the page applies either exactly the previewed change or nothing.
/// </summary>
public sealed class PageTests
{
    private const string ValidToken = "placeholder for the valid access token";

    private readonly ResourceTable _table = new()
    {
        Quorate = true,
        Era = 7,
        Place = 40,
        Resources = { new ResourceStatus { Name = "web", State = ResourceState.Running, Owner = 1 } },
        Nodes = { new ResourceNode { Node = 1, Name = "n1", Present = true }, new ResourceNode { Node = 2, Name = "n2", Present = true } },
    };

    private readonly SimulateResponse _outcome = new()
    {
        Quorate = true,
        Era = 7,
        Place = 40,
        Changes = { new SupposedChange { Name = "web", From = 1, To = 2 } },
        Resources = new ResourceTable { Resources = { new ResourceStatus { Name = "web" } } },
    };

    [Theory]
    [InlineData("", ValidToken, null, null, HttpStatusCode.OK)]
    // The empty page needs no token. It uses the token to fetch the data.
    [InlineData("", null, null, null, HttpStatusCode.OK)]
    [InlineData("history", null, null, null, HttpStatusCode.Forbidden)]
    [InlineData("history", "wrong", null, null, HttpStatusCode.Forbidden)]
    [InlineData("history", ValidToken, null, null, HttpStatusCode.OK)]
    [InlineData("history", ValidToken, "cluster.example:80", null, HttpStatusCode.MisdirectedRequest)]
    [InlineData("history", ValidToken, null, "http://cluster.example", HttpStatusCode.MisdirectedRequest)]
    [InlineData("elsewhere", ValidToken, null, null, HttpStatusCode.NotFound)]
    public async Task Cluster_data_requires_the_access_token_and_a_valid_host_and_origin(
        string path, string? token, string? host, string? origin, HttpStatusCode expected)
    {
        await using var page = await RunningPage.StartAsync(CreateDaemon());
        using var request = new HttpRequestMessage(HttpMethod.Get, path);
        if (token is not null) request.Headers.Add("X-Membership-Secret", token == ValidToken ? page.AccessToken : token);
        if (origin is not null) request.Headers.Add("Origin", origin);
        request.Headers.Host = host;

        using var response = await page.Browser.SendAsync(request);

        Assert.Equal(expected, response.StatusCode);
    }

    [Fact]
    public async Task Simulation_returns_the_equivalent_command_and_applying_it_sends_those_requests()
    {
        var daemon = CreateDaemon();
        await using var page = await RunningPage.StartAsync(daemon, sendToken: true);

        var response = await page.Browser.GetStringAsync("whatif?standby=1&move=web/2");
        using var applied = await page.Browser.PostAsync("do?standby=1&move=web/2&era=7&place=40", null);

        Assert.Contains("\"command\":\"mbr node standby n1 && mbr resource move web n2\"", response, StringComparison.Ordinal);
        Assert.Equal(HttpStatusCode.OK, applied.StatusCode);
        Assert.Equal(
            [
                new SetNodeStandbyRequest { Node = 1, Standby = true },
                new ActOnResourceRequest { Name = "web", Action = ResourceAction.Move, Node = 2 },
            ],
            daemon.RecordedRequests.ToArray());
    }

    [Fact]
    public async Task Simulated_power_failure_has_no_command_to_apply()
    {
        await using var page = await RunningPage.StartAsync(CreateDaemon(), sendToken: true);

        Assert.Contains("\"command\":\"\"", await page.Browser.GetStringAsync("whatif?power=1"), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Live_stream_sends_heartbeats_while_the_cluster_is_unchanged()
    {
        await using var page = await RunningPage.StartAsync(CreateDaemon(), sendToken: true);
        using var live = new StreamReader(await page.Browser.GetStreamAsync("live"));
        var events = new List<string>();

        while (events.Count < 3)
            if (await live.ReadLineAsync() is { } line && line.StartsWith("event: ", StringComparison.Ordinal)) events.Add(line);

        Assert.Equal(["event: picture", "event: beat", "event: beat"], events);
    }

    [Fact]
    public async Task Poll_returns_the_state_only_to_a_viewer_that_lacks_it()
    {
        await using var page = await RunningPage.StartAsync(CreateDaemon(), sendToken: true);

        var first = await page.Browser.GetStringAsync("live?seen=");
        var digest = JsonElement.Parse(first.Split("event: beat\ndata: ")[1]).GetProperty("digest");
        var second = await page.Browser.GetStringAsync($"live?seen={digest}");

        Assert.StartsWith("event: picture\n", first, StringComparison.Ordinal);
        Assert.StartsWith("event: beat\n", second, StringComparison.Ordinal);
    }

    [Fact]
    public void State_names_the_services_that_the_daemon_finds_down() => Assert.Contains(
        "\"down_services\":[\"web\"]",
        new WebPageJsonSerializer(showsReasons: false).SerializeSnapshot(new GetStatusResponse { DownServices = { "web" } }, _table, null),
        StringComparison.Ordinal);

    [Fact]
    public void List_of_a_draft_hides_passwords_that_its_form_keeps()
    {
        var resource = Assert.Single(DraftResource.ListAll(
            "resources: [{ name: job, type: process, environment: { DB_PASSWORD: s3cret }, command: [/bin/job, --password=s3cret] }]"));

        Assert.Contains("DB_PASSWORD", resource.Summary, StringComparison.Ordinal);
        Assert.DoesNotContain("s3cret", resource.Summary, StringComparison.Ordinal);
        Assert.All(resource.Settings, static setting => Assert.Contains("s3cret", setting[1], StringComparison.Ordinal));
    }

    [Theory]
    [InlineData("add", "{ name: db, type: ip }", "already has a resource named db")]
    [InlineData("set", "{ name: db, type: ip }, { name: db, type: process }", "several resources named db")]
    [InlineData("remove", "{ name: db, type: ip }, { name: db, type: process }", "several resources named db")]
    public void Edit_of_a_draft_never_confuses_two_resources_of_one_name(string verb, string resources, string refusal)
    {
        var draft = new PageDraft($"resources: [{resources}]", 0, new PageEdit(verb, "db", "process", ["user=db"], []));

        Assert.Contains(refusal, Assert.Throws<ChangeException>(() => DraftEdits.Apply("file", draft)).Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task History_passes_its_filters_on_and_reports_the_findings_of_the_daemon()
    {
        GetHistoryRequest? asked = null;
        await using var page = await RunningPage.StartAsync(
            new FakeDaemon
            {
                OnGetHistory = request =>
                {
                    asked = request;
                    return new() { Older = "5", Events = { new HistoryEvent { IsFault = true }, new HistoryEvent { Kind = "failure" } } };
                },
            },
            sendToken: true);

        var history = JsonElement.Parse(await page.Browser.GetStringAsync("history?before=9&about=web&faults=1&fold=1"));

        Assert.Equal(new GetHistoryRequest { Last = 60, Before = "9", About = "web", OnlyFaults = true, FoldCrashLoops = true }, asked);
        Assert.Equal("5", history.GetProperty("older").GetString());
        Assert.Equal(
            [true, false], history.GetProperty("events").EnumerateArray().Select(each => each.GetProperty("failure").GetBoolean()));
    }

    [Fact]
    public Task Timeout_is_reported_as_a_sentence() =>
        AssertRefusalAsync(new RpcException(new(StatusCode.DeadlineExceeded, "")), "The daemon did not respond in time.");

    [Fact]
    public Task Denial_does_not_name_the_method() => AssertRefusalAsync(
        RichError.Of(StatusCode.PermissionDenied, "PERMISSION_DENIED", "a.Service/Get requires the role read", ("method", "a.Service/Get"))
            .ToException(),
        "This request requires the role read");

    [Fact]
    public async Task Apply_with_only_a_log_position_is_rejected_at_any_other_position()
    {
        var daemon = CreateDaemon();
        await using var page = await RunningPage.StartAsync(daemon, sendToken: true);

        using var applied = await page.Browser.PostAsync("do?standby=1&era=7&place=39", null);

        Assert.Equal(HttpStatusCode.Conflict, applied.StatusCode);
        Assert.Empty(daemon.RecordedRequests);
    }

    [Fact]
    public Task Apply_succeeds_after_the_log_position_the_wording_and_the_times_have_changed() => AssertApplyAsync(
        HttpStatusCode.OK, "move=web/2", () =>
        {
            (_outcome.Era, _outcome.Place, _table.Era, _table.Place) = (8, 3, 8, 3);
            (_outcome.Changes[0].Reason, _outcome.Changes[0].SilentMs, _outcome.NextFailure) = ("other words", 900, "job is not running.");
        });

    [Theory]
    [InlineData("source")]
    [InlineData("target")]
    [InlineData("operator")]
    [InlineData("follower")]
    [InlineData("quorum")]
    [InlineData("refusal")]
    public Task Apply_is_rejected_if_the_effect_has_changed_even_at_the_same_position(string difference) => AssertApplyAsync(
        HttpStatusCode.Conflict, "standby=1", difference switch
        {
            "source" => () => _outcome.Changes[0].From = 3,
            "target" => () => _outcome.Changes[0].To = 3,
            "operator" => () => _outcome.Changes[0].NeedsOperator = true,
            "follower" => () => _outcome.Changes.Add(new SupposedChange { Name = "db", From = 1, To = 2 }),
            "quorum" => () => _outcome.Quorate = false,
            _ => () => _outcome.Refusal = "n1 has the only copy",
        });

    [Fact]
    public Task Stop_of_a_service_stays_available_between_its_crashes()
    {
        _outcome.Changes[0].To = 0;

        return AssertApplyAsync(HttpStatusCode.OK, "stop=web", _outcome.Changes.Clear);
    }

    [Fact]
    public Task Stop_is_rejected_if_the_service_would_now_keep_running() =>
        AssertApplyAsync(HttpStatusCode.Conflict, "stop=web", () => _outcome.Resources.Resources[0].Owner = 1);

    private static async Task AssertRefusalAsync(RpcException error, string expected)
    {
        await using var page = await RunningPage.StartAsync(new FakeDaemon { OnGetHistory = _ => throw error }, sendToken: true);

        using var response = await page.Browser.GetAsync("history");

        Assert.Equal($"{expected}\n", await response.Content.ReadAsStringAsync());
    }

    /// <summary>Asks for the forecast of an action, changes the cluster, and applies the action with the forecast's position.</summary>
    private async Task AssertApplyAsync(HttpStatusCode expected, string action, Action change)
    {
        var daemon = CreateDaemon();
        await using var page = await RunningPage.StartAsync(daemon, sendToken: true);
        var seen = JsonElement.Parse(await page.Browser.GetStringAsync($"whatif?{action}"));

        change();
        using var applied =
            await page.Browser.PostAsync($"do?{action}&era={seen.GetProperty("era")}&place={seen.GetProperty("place")}", null);

        Assert.Equal(expected, applied.StatusCode);
        Assert.Equal(expected == HttpStatusCode.OK ? 1 : 0, daemon.RecordedRequests.Count);
    }

    private FakeDaemon CreateDaemon() =>
        new()
        {
            Status = SampleClusterStatuses.Healthy(),
            Resources = _table,
            OnGetHistory = static _ => new GetHistoryResponse(),
            OnSimulate = _ => _outcome.Clone(),
            QuorumStates = { new Quorum { Quorate = true } },
        };

    private sealed class RunningPage(MembershipClient daemon, WebServer server, string accessToken) : IAsyncDisposable
    {
        public HttpClient Browser { get; } = new() { BaseAddress = new Uri($"http://{server.Endpoint}/") };

        public string AccessToken => accessToken;

        public static async Task<RunningPage> StartAsync(FakeDaemon fake, bool sendToken = false)
        {
            var daemon = await FakeConnector.ForDaemon(fake)
                .ConnectAsync(new MembershipClientOptions { Endpoint = Run.CommonOptions.DefaultSocket }, CancellationToken.None);
            var handler = new LocalPageHandler(new PageDaemonSet([daemon]), new PageApi(TimeSpan.FromSeconds(3), mayConfigure: false));
            var server = await PageErrors.ListenAsync(new WebListener(new IPEndPoint(IPAddress.Loopback, 0)), handler.HandleAsync);
            var open = new RunningPage(daemon, server, handler.AccessToken);
            if (sendToken) open.Browser.DefaultRequestHeaders.Add("X-Membership-Secret", open.AccessToken);
            return open;
        }

        public async ValueTask DisposeAsync()
        {
            Browser.Dispose();
            await server.DisposeAsync();
            await daemon.DisposeAsync();
        }
    }
}
