using Membership.Client;
using Membership.EndToEnd.Managed;
using Membership.Namespaces;
using Membership.V1;
using Xunit;
using Xunit.Abstractions;

namespace Membership.EndToEnd.Browser;

/// <summary>The timeline and the phone's layout in Chromium, with 60 services of which one keeps crashing.</summary>
[Trait("Depth", "system")]
public sealed class ManyServicesTests(ITestOutputHelper output)
{
    private const int SteadyCount = 59;
    private const int EqualStatesMin = 100;

    private static readonly string Resources = "resources:\n" + string.Concat(Enumerable.Range(1, SteadyCount).Select(
            static number => $"  - {{ name: s{number}, type: process, command: [/usr/bin/sleep, infinity] }}\n"))
        + "  - { name: job, type: process, restarts: 100, only: [n1], command: [/usr/bin/sh, -c, \"sleep 3; exit 3\"] }\n";

    [BrowserFact]
    public async Task State_at_each_event_equals_the_live_state_that_was_recorded_then()
    {
        await using var pages = await PageCluster.StartAsync("", Resources);
        var daemons = pages.Cluster.Daemons;
        await using var client = MembershipClient.Create(new MembershipClientOptions { Endpoint = daemons.GetSocketPath(1) });
        await WaitUntilSteadyAsync(client);
        await using var live = await LiveRecording.StartAsync(client);
        var since = DateTimeOffset.UtcNow.ToUnixTimeMilliseconds();

        var lost = (await client.Resources.ListAsync()).Resources.Where(static each => each.Owner == 2).Select(static each => each.Name);
        daemons.Kill(2);
        await WaitUntilSteadyAsync(client, emptyNode: 2);
        daemons.Start(2);
        await daemons.WaitForQuorateViewAsync();
        await client.Resources.SetStandbyAsync(3, standby: true);
        await WaitUntilSteadyAsync(client, emptyNode: 3);
        await client.Resources.SetStandbyAsync(3, standby: false);
        foreach (var name in Enumerable.Range(1, SteadyCount).Select(static number => $"s{number}"))
            await client.Resources.WaitAsync(await client.Resources.MoveAsync(name, 3));

        await using var browser = await pages.OpenBrowserAsync(1);
        await browser.CheckAsync(
            "see #events failures since", "look 60-live", "type Show only the events of this node or resource=s17", "miss #events job",
            "see #events s17 is running on n3", "type Show only the events of this node or resource=n2", "press Faults only", "key Space",
            "miss #events is running", "tap #events li:has-text('n2 is lost') button", "see #side resources were down.", "look 60-outage",
            "reload", "press Fold crash loops", "key Space", "miss #events failures since");
        var file = Path.Combine(daemons.Folder, "timeline.json");
        await browser.CheckAsync($"timeline {file}");

        var drawn = DrawnState.ReadAll(file);
        Assert.Contains("is unknown", drawn[0].Summary, StringComparison.Ordinal);
        var outage = drawn.Single(static each => each.Text == "n2 is lost");
        Assert.Equal(
            lost.Order(), outage.Resources.Where(static each => each.IsDown).Select(static each => each.Name).Except(["job"]).Order());
        Assert.All(drawn, static each => Assert.Equal(
            each.Resources.Any(static resource => resource.IsDown), each.Summary.EndsWith(" down.", StringComparison.Ordinal)));
        Assert.Contains(drawn, static each => each.Nodes.Contains(new("n3", "standby")));
        var events = (await client.History.GetAsync(new GetHistoryRequest { FromUnixMs = since, Last = 10_000 })).Events;
        var equalCount = live.Compare(drawn.Join(events, each => each.Position, each => each.Position, (state, at) => (at, state)));
        output.WriteLine($"{equalCount} of the {drawn.Count} drawn states equal a recorded one");
        Assert.InRange(equalCount, EqualStatesMin, int.MaxValue);
    }

    [BrowserFact]
    public async Task Phone_shows_the_result_of_each_tap()
    {
        await using var pages = await PageCluster.StartAsync(", configure: true", Resources);
        await using var client = MembershipClient.Create(new MembershipClientOptions { Endpoint = pages.Cluster.Daemons.GetSocketPath(1) });
        await WaitUntilSteadyAsync(client);
        await using var browser = await pages.OpenBrowserAsync(1);

        await browser.CheckAsync(
            "phone", "see #problems Show job", "shot phone-live",
            "tap .node:nth-of-type(3) .service", "see #side Actions for", "onscreen #side h3", "shot phone-service", "tap .close",
            "tap #problems .act:text('Show job')", "see #side Actions for job", "see #output job", "onscreen #side h3",
            "tap #problems .act:text('Show job')", "onscreen #side h3",
            "tap .name:has-text('n3')", "tap .act:text('enters standby')", "see #side Afterwards", "onscreen #side h3", "onscreen .do",
            "shot phone-standby", "tap .do", "see .notice accepted", "onscreen .notice",
            "tap #events li button", "see .bar State at", "onscreen #side h3", "onscreen .node", "shot phone-past",
            "tap .act:text('Earlier')", "tap .act:text('Back to live view')", "tap .view:text('Services')",
            "tap #services tr:last-child button", "see #side Actions for", "onscreen #side h3",
            "tap .view:text('Configuration')", "tap [aria-label='Remove s1']", "see #review s1 will stop.", "onscreen #review h3",
            "nearby #review .do", "shot phone-forecast", "tap #review .do", "see #review Version 1 is active.", "onscreen .done");
    }

    /// <summary>Waits until all services but the crashing one are running.</summary>
    private static Task WaitUntilSteadyAsync(MembershipClient client, uint emptyNode = 0) => Eventually.HoldsAsync(
        "the services are running", ManagedCluster.WaitTimeout,
        async () => (await client.Resources.ListAsync()).Resources
            .Count(each => each is { Name: not "job", State: ResourceState.Running } && each.Owner != emptyNode) == SteadyCount);
}
