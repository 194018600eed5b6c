using System.Net;
using Membership.Daemon.Tests.Telemetry;
using Membership.V1;
using Membership.Web;
using Problem = Membership.V1.Problem;

namespace Membership.Daemon.Tests.Web;

/// <summary>
/// Tests that without <c>page_shows: reasons</c>, no unauthenticated endpoint reveals text from a program, a fence device or the
/// configuration.
/// </summary>
public sealed class RedactionTests
{
    private const string Secret = "postgres://app:hunter2@db";

    [Theory]
    [InlineData("resource-down")]
    [InlineData("resource-failures")]
    [InlineData("resource-not-ready")]
    [InlineData("starts-by-itself")]
    [InlineData("fence-device")]
    [InlineData("fence-running")]
    [InlineData("machine-off")]
    [InlineData("watchdog")]
    [InlineData("witness")]
    [InlineData("file-mistake")]
    [InlineData("kind-of-a-newer-version")]
    public void Problem_that_may_contain_sensitive_text_is_redacted(string kind)
    {
        var problem = new Problem { Id = $"{kind}:n1", About = "n1", Text = Secret, Next = Secret, Command = Secret, On = Secret };

        AssertShownOnlyWithReasons(
            json => json.SerializeSnapshot(new GetStatusResponse { Problems = { problem } }, new ResourceTable(), null));
    }

    [Fact]
    public void Redacted_note_of_several_nodes_still_names_them_all()
    {
        var note = new Problem { Id = "watchdog:n1", About = "n1", Text = Secret, MergedIds = { "watchdog:n1", "watchdog:n2" } };

        Assert.Equal("The watchdog of n1 needs attention. The same applies to n2.", Redaction.Redact(note).Text);
    }

    [Fact]
    public void Reasons_of_resources_and_of_the_witness_are_removed()
    {
        var resources = new ResourceTable { Resources = { new ResourceStatus { Name = "db", Reason = Secret } } };
        var quorum = new V1.Quorum { Witness = new WitnessState { Reason = Secret } };

        AssertShownOnlyWithReasons(json => json.SerializeSnapshot(new GetStatusResponse(), resources, null));
        AssertShownOnlyWithReasons(json => json.SerializeSnapshot(new GetStatusResponse(), new ResourceTable(), quorum));
    }

    [Fact]
    public void Node_that_is_not_ready_is_shown_with_its_code_but_without_its_reason()
    {
        var notReady = new V1.NotReadyNode { Node = 2, Code = "program-missing", Reason = Secret };
        var resources = new ResourceTable { Resources = { new ResourceStatus { Name = "db", NotReady = { notReady } } } };

        AssertShownOnlyWithReasons(json => json.SerializeSnapshot(new GetStatusResponse(), resources, null));
        Assert.Contains(
            """not_ready":[{"node":2,"code":"program-missing","reason":""}]""",
            new WebPageJsonSerializer(showsReasons: false).SerializeSnapshot(new GetStatusResponse(), resources, null),
            StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("machine", "n1 was switched off", Secret)]
    [InlineData("resource", "db runs nowhere", Secret)]
    [InlineData("failure", "db failed on n1", Secret)]
    [InlineData("transition", "db is starting on n1", Secret)]
    [InlineData("fencing", "n1 is confirmed off", Secret)]
    [InlineData("operator", Secret, "")]
    [InlineData("files", Secret, "")]
    [InlineData("lock", Secret, "")]
    [InlineData("kind-of-a-newer-version", Secret, "")]
    public void History_reasons_and_texts_of_non_public_event_kinds_are_redacted(string kind, string text, string reason)
    {
        var historyEvent = new HistoryEvent { Kind = kind, Text = text, Reason = reason, About = { "db" } };

        AssertShownOnlyWithReasons(json => json.SerializeHistory(new GetHistoryResponse { Events = { historyEvent } }));
    }

    [Fact]
    public void Notes_and_reasons_of_a_what_if_response_are_redacted()
    {
        AssertShownOnlyWithReasons(static json => json.SerializeSimulation(new SimulateResponse { Notes = { Secret } }));
        AssertShownOnlyWithReasons(
            static json => json.SerializeSimulation(new SimulateResponse { Changes = { new SupposedChange { Reason = Secret } } }));
    }

    [Theory]
    [InlineData("nothing", "n1", "[-] services: db is not running.\n")]
    [InlineData("names", "n1", "[-] services: db is not running.\n")]
    [InlineData("reasons", "n1", $"[-] services: {Secret}\n")]
    [InlineData("reasons", "cluster.example", $"[-] services: {Secret}\n")]
    [InlineData("reasons", "evil.example", "[-] services: failed (")]
    public async Task Health_details_follow_page_shows_and_the_host_name(string shows, string host, string expected)
    {
        await using var node = await TelemetryTestNode.StartAsync($"api: {{ page_shows: {shows}, page_hosts: [cluster.example] }}\n");
        var down = new Problem { Id = "resource-down:db", About = "db", Text = Secret, ToldBy = { 1 } };
        node.GetProblems = _ => Task.FromResult<IReadOnlyList<Problem>>([down]);
        node.HttpPageClient.DefaultRequestHeaders.Host = host;

        var (status, text) = await node.GetAsync("healthz?verbose");

        Assert.Equal(HttpStatusCode.ServiceUnavailable, status);
        Assert.Contains(expected, text, StringComparison.Ordinal);
        Assert.Equal(expected.Contains(Secret, StringComparison.Ordinal), text.Contains(Secret, StringComparison.Ordinal));
    }

    [Fact]
    public async Task Metrics_and_health_endpoints_contain_no_problem_text_and_accept_any_host_name()
    {
        await using var node = await TelemetryTestNode.StartAsync("api: { page_shows: reasons }\n");
        node.GetProblems = static _ => Task.FromResult<IReadOnlyList<Problem>>(
            [.. ProblemKind.All.Select(static kind => new Problem { Id = $"{kind.Name}:n1", About = "n1", Text = Secret })]);
        node.HttpPageClient.DefaultRequestHeaders.Host = "scraper.example";

        foreach (var path in new[] { "metrics", "livez", "readyz", "healthz" })
        {
            var (status, text) = await node.GetAsync(path);

            Assert.Equal(HttpStatusCode.OK, status);
            Assert.DoesNotContain("hunter2", text, StringComparison.Ordinal);
        }
    }

    private static void AssertShownOnlyWithReasons(Func<WebPageJsonSerializer, string> write)
    {
        Assert.Contains(Secret, write(new WebPageJsonSerializer(showsReasons: true)), StringComparison.Ordinal);
        Assert.DoesNotContain("hunter2", write(new WebPageJsonSerializer(showsReasons: false)), StringComparison.Ordinal);
    }
}
