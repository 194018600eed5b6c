using System.Net;
using Membership.Cli.Web;
using Membership.Client;
using Membership.V1;

namespace Membership.Cli.Tests;

/// <summary>Tests the access control of <c>mbr page</c>, and that the page applies either exactly the previewed change or nothing.</summary>
public sealed class PageTests
{
    private const string Secret = "placeholder for the valid access token";

    private readonly ResourceTable _table = new()
    {
        Quorate = true,
        Era = 7,
        Place = 40,
        Resources = { new ResourceStatus { Name = "web", State = ResourceState.Running, Owner = 1 } },
        Nodes = { new ResourceNode { Node = 1, Name = "n1", Present = true }, new ResourceNode { Node = 2, Name = "n2", Present = true } },
    };

    [Theory]
    [InlineData("", Secret, null, null, HttpStatusCode.OK)]
    [InlineData("", null, null, null, HttpStatusCode.OK)]                               // The empty page needs no token. It uses the token to fetch the data.
    [InlineData("history", null, null, null, HttpStatusCode.Forbidden)]
    [InlineData("history", "wrong", null, null, HttpStatusCode.Forbidden)]
    [InlineData("history", Secret, null, null, HttpStatusCode.OK)]
    [InlineData("history", Secret, "cluster.example:80", null, HttpStatusCode.MisdirectedRequest)]
    [InlineData("history", Secret, null, "http://cluster.example", HttpStatusCode.MisdirectedRequest)]
    [InlineData("elsewhere", Secret, null, null, HttpStatusCode.NotFound)]
    public async Task Only_who_has_the_whole_address_sees_the_cluster(string path, string? secret, string? host, string? origin, HttpStatusCode expected)
    {
        await using var page = await OpenPage.OfAsync(Daemon());
        using var request = new HttpRequestMessage(HttpMethod.Get, path);
        if (secret is not null) request.Headers.Add("X-Membership-Secret", secret == Secret ? page.Secret : secret);
        if (origin is not null) request.Headers.Add("Origin", origin);
        request.Headers.Host = host;

        using var answer = await page.Browser.SendAsync(request);

        Assert.Equal(expected, answer.StatusCode);
    }

    [Fact]
    public async Task The_answer_says_what_does_it_and_the_button_does_that()
    {
        var daemon = Daemon();
        await using var page = await OpenPage.OfAsync(daemon, knowsSecret: true);

        var answer = await page.Browser.GetStringAsync("whatif?standby=1&move=web/2");
        using var done = await page.Browser.PostAsync("do?standby=1&move=web/2&era=7&place=40", null);

        Assert.Contains("\"command\":\"mbr node standby n1 && mbr resource move web n2\"", answer, StringComparison.Ordinal);
        Assert.Equal(HttpStatusCode.OK, done.StatusCode);
        Assert.Equal([new SetNodeStandbyRequest { Node = 1, Standby = true }, new ActOnResourceRequest { Name = "web", Action = ResourceAction.Move, Node = 2 }], daemon.Requests.ToArray());
    }

    [Fact]
    public async Task What_nobody_can_do_has_no_button()
    {
        await using var page = await OpenPage.OfAsync(Daemon(), knowsSecret: true);

        Assert.Contains("\"command\":\"\"", await page.Browser.GetStringAsync("whatif?power=1"), StringComparison.Ordinal);
    }

    [Fact]
    public async Task What_is_live_goes_on_while_nothing_happens()
    {
        await using var page = await OpenPage.OfAsync(Daemon(), knowsSecret: true);
        using var live = new StreamReader(await page.Browser.GetStreamAsync("live"));
        var events = new List<string>();

        while (events.Count < 3) if (await live.ReadLineAsync() is { } line && line.StartsWith("event: ", StringComparison.Ordinal)) events.Add(line);

        Assert.Equal(["event: picture", "event: beat", "event: beat"], events);
    }

    [Fact]
    public async Task Nothing_is_done_once_the_cluster_has_changed()
    {
        var daemon = Daemon();
        await using var page = await OpenPage.OfAsync(daemon, knowsSecret: true);

        using var done = await page.Browser.PostAsync("do?standby=1&era=7&place=39", null);

        Assert.Equal(HttpStatusCode.Conflict, done.StatusCode);
        Assert.Empty(daemon.Requests);
    }

    private FakeDaemon Daemon() => new() { Status = Clusters.Healthy(), Resources = _table, History = static _ => new GetHistoryResponse(), WhatIf = static _ => new SimulateResponse { Quorate = true, Era = 7, Place = 40 }, Verdicts = { new Quorum { Quorate = true } } };

    private sealed class OpenPage(MembershipClient daemon, LocalPageServer page, HttpClient browser) : IAsyncDisposable
    {
        private readonly CancellationTokenSource _stop = new();
        private Task _running = Task.CompletedTask;

        public HttpClient Browser => browser;

        public string Secret => page.UrlWithToken.Split('#')[1];

        public static async Task<OpenPage> OfAsync(FakeDaemon fake, bool knowsSecret = false)
        {
            var daemon = await FakeConnector.To(fake).ConnectAsync(new MembershipClientOptions { Endpoint = Run.CommonOptions.DefaultSocket }, CancellationToken.None);
            var page = LocalPageServer.Open(daemon, 0);
            var browser = new HttpClient { BaseAddress = new Uri(page.Url) };
            var open = new OpenPage(daemon, page, browser);
            if (knowsSecret) browser.DefaultRequestHeaders.Add("X-Membership-Secret", open.Secret);
            open._running = page.RunAsync(open._stop.Token);
            return open;
        }

        public async ValueTask DisposeAsync()
        {
            await _stop.CancelAsync();
            await _running;
            browser.Dispose();
            page.Dispose();
            await daemon.DisposeAsync();
            _stop.Dispose();
        }
    }
}
