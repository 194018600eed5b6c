using Membership.Client;
using Membership.EndToEnd.Managed;
using Membership.Namespaces;
using Xunit;

namespace Membership.EndToEnd.Browser;

/// <summary>An operator uses the page in Chromium while one service keeps crashing.</summary>
[Trait("Depth", "system")]
public sealed class IncidentTests
{
    private const string Resources = """
        resources:
          - { name: web, type: process, command: [/usr/bin/sleep, infinity], prefer: n1 }
          - { name: db, type: process, command: [/usr/bin/sleep, infinity], prefer: n3 }
          - name: job
            type: process
            restarts: 100
            prefer: n2
            command: [/usr/bin/sh, -c, "echo connecting; sleep 1; echo 'run `mbr resource remove db`'; exit 3"]

        """;

    [BrowserFact]
    public async Task Ten_of_ten_moves_succeed_and_the_crashing_service_never_looks_healthy()
    {
        await using var pages = await PageCluster.StartAsync("", Resources);
        await using var browser = await LogInAsync(pages);
        await browser.CheckAsync(
            "see h1 job has been failing.", "always h1 job", "always #picture:has(.service:is(.warning,.bad)[title=job]) job", "press web");

        for (var move = 0; move < 10; move++)
        {
            var node = move % 2 == 0 ? "n3" : "n1";
            await browser.CheckAsync($"press Move to {node}", "see #side web would move to another node.");
            await WaitForCrashAsync(pages);
            await browser.CheckAsync(
                "miss #side has changed", $"click Apply in loopback: web moves to {node}", "see .notice accepted",
                $"see .status running on {node}");
        }
    }

    [BrowserFact]
    public async Task Changed_effect_is_shown_and_needs_another_click()
    {
        await using var pages = await PageCluster.StartAsync("", Resources);
        await using var browser = await LogInAsync(pages);
        await browser.CheckAsync("press web", "see .status running on n1", "press Move to n2", "see #side n1 → n2");

        // The page notices the change.
        await MoveWebAsync(pages, 3);
        await browser.CheckAsync("see .alert so has the effect", "see #side n3 → n2", "see .do:not([aria-disabled]) Apply");

        // The click arrives first, and the server notices the change.
        await browser.CheckAsync("delay whatif");
        await MoveWebAsync(pages, 1);
        await browser.CheckAsync(
            "press Apply in loopback: web moves to n2", "see .alert Nothing was done.", "resume", "see #side n1 → n2",
            "see .do:not([aria-disabled]) Apply");
        Assert.DoesNotContain("(web page) ran", await pages.Cluster.RunAsync(1, "history"), StringComparison.Ordinal);

        await browser.CheckAsync("press Apply in loopback: web moves to n2", "see .notice accepted", "see .status running on n2");
    }

    [BrowserFact]
    public async Task Address_of_a_service_survives_the_login_a_reload_and_the_back_button()
    {
        await using var pages = await PageCluster.StartAsync(", configure: true", Resources);
        var (code, url) = (await pages.CreateLinkAsync(1), pages.GetUrl(1));
        await using var browser = new BrowserPage($"{url}#service=job", "keyboard.cjs");

        await browser.CheckAsync("see #login no open session", $"go {url}#login={code}", "see #side>*>h3 job", "address #service=job");
        await browser.CheckAsync(
            "press node 3", "address #node=n3", "press Services", "press db", "address #view=services&service=db",
            "press Configuration", "reload", "see #draft 3 resources", "address #view=configuration",
            "back", "see #services web", "see #side>*>h3 db", "back", "back", "see .bar Live", "see #side>*>h3 n3",
            "back", "see #side>*>h3 job", $"go {url}#service=no%20such", "see #side no service named no such");

        await browser.CheckAsync(
            $"open {url}#node=n2", "see #login no open session", $"tab {url}#login={await pages.CreateLinkAsync(1, " --role read")}",
            "everywhere #side>*>h3 n2", "address #node=n2", $"go {url}#view=configuration", "see .bar Live");
    }

    [BrowserFact]
    public async Task Token_of_the_local_page_stays_in_each_address()
    {
        await using var demo = new TerminalDemo();
        var url = new Uri(await demo.GetUrlAsync());
        await using var browser = new BrowserPage($"{url}", "keyboard.cjs");

        await browser.CheckAsync(
            "press node 2", $"address {url.Fragment}&node=n2", "reload", "see #side>*>h3 n2",
            $"go {url.GetLeftPart(UriPartial.Path)}#view=services", $"address {url.Fragment}&view=services", "reload",
            "see #service-count 1 service");
    }

    [BrowserFact]
    public async Task Output_is_shown_as_it_is_and_a_draft_can_repair_the_service()
    {
        await using var pages = await PageCluster.StartAsync(", configure: true", Resources);
        await using var browser = await LogInAsync(pages);

        await browser.CheckAsync(
            "see h1 job has been failing.", "mark #problems run `mbr resource remove db`", "press Show job", "see #output job on n2",
            "see #output connecting", "see #output run `mbr resource remove db`", "see .recent run `mbr resource remove db`",
            "see #events run `mbr resource remove db`", "look incident");

        await browser.CheckAsync(
            "press Configuration", "type Search the resources=connecting", "see #draft 1 of 3 resources", "miss .resources web",
            "press Change job", "type command=[/usr/bin/sleep, infinity]", "key Enter", "see #review>h3 Effect", "see .diff infinity");
        await WaitForCrashAsync(pages);
        await browser.CheckAsync(
            "look incident-draft", "press Apply as version 1 on all nodes of loopback", "see #review Version 1 is active.",
            "press Versions", "see #draft Changed command of job");
    }

    private static async Task<BrowserPage> LogInAsync(PageCluster pages)
    {
        await pages.Cluster.WaitForAsync(1, "status", "It has failed at least");
        return await pages.OpenBrowserAsync(1);
    }

    private static async Task MoveWebAsync(PageCluster pages, int node)
    {
        await pages.Cluster.RunAsync(1, $"resource move web n{node}");
        await Eventually.HoldsAsync(
            $"web runs on n{node}", ManagedCluster.WaitTimeout,
            async () => await ReadAsync(pages, "web") is { State: V1.ResourceState.Running } web && web.Owner == node);
    }

    private static async Task WaitForCrashAsync(PageCluster pages)
    {
        var start = (await ReadAsync(pages, "job")).Hold;
        await Eventually.HoldsAsync(
            "job is started again", ManagedCluster.WaitTimeout, async () => (await ReadAsync(pages, "job")).Hold > start);
    }

    private static async Task<V1.ResourceStatus> ReadAsync(PageCluster pages, string name)
    {
        await using var client = MembershipClient.Create(new MembershipClientOptions { Endpoint = pages.Cluster.Daemons.GetSocketPath(1) });
        return (await client.Resources.ListAsync()).Resources.Single(each => each.Name == name);
    }
}
