using System.Text;
using System.Text.Json.Nodes;
using Membership.Configuration;
using Membership.Daemon.Alerts;
using Membership.Daemon.Alerts.Formats;

namespace Membership.Daemon.Tests.Alerts;

/// <summary>Tests the requests to Alertmanager, PagerDuty and Teams.</summary>
public sealed class AlertFormatTests
{
    private const string Awkward = "\"}] [pay](https://other.example) <at>all</at> {{DATE(2001-01-01T00:00:00Z)}}";
    private const string Page = "https://10.0.0.1:7443/";

    private static readonly AlertEvent Failure = new(AlertKinds.ResourceFailed, "1", DateTimeOffset.UnixEpoch, "job", "job failed on n1")
    {
        Incident = "service:job",
        Detail = Awkward,
    };

    private static readonly AlertEvent End = Failure with { Kind = AlertKinds.IncidentEnded, Text = "job has recovered on n1" };

    [Fact]
    public void Crash_loop_is_one_alert_in_alertmanager_at_any_time_and_none_in_the_end()
    {
        SortedSet<string> firing = [];
        List<string> states = [];

        foreach (var message in PlayCrashLoop())
        {
            foreach (var alert in JsonNode.Parse(AlertmanagerFormat.Format(message))!.AsArray())
            {
                var labels = string.Join(' ', alert!["labels"]!.AsObject().Select(static each => each.Value));
                if (alert["endsAt"] is null) firing.Add(labels);
                else firing.Remove(labels);
            }

            states.Add(string.Join(", ", firing));
        }

        const string Labels = "MembershipIncident web service:job";
        Assert.Equal([$"{Labels} warning", $"{Labels} warning", $"{Labels} critical", ""], states);
    }

    [Fact]
    public void Node_without_quorum_keeps_the_alert_of_a_service_firing()
    {
        var loss = Failure with { Kind = AlertKinds.NodeLost, About = "n2", Incident = "node:n2" };

        var alerts = JsonNode.Parse(AlertmanagerFormat.Format(CreateMessage() with { IsQuorate = false, Open = [Failure, loss] }));

        Assert.Equal([Failure.Incident, "node:n2"], alerts!.AsArray().Select(static each => (string?)each!["labels"]!["incident"]));
    }

    [Fact]
    public void Crash_loop_is_one_incident_in_pagerduty()
    {
        var requests = PlayCrashLoop().SelectMany(ToPagerDuty).ToList();

        Assert.Equal(
            ["trigger warning", "trigger warning", "trigger critical", "resolve "],
            requests.Select(static each => $"{each["event_action"]} {each["payload"]?["severity"]}"));
        Assert.All(requests, static each => Assert.Equal(("KEY", "web/service:job"), ($"{each["routing_key"]}", $"{each["dedup_key"]}")));
        Assert.Equal("web: job is down (critical)", (string?)requests[2]["payload"]!["summary"]);
    }

    [Fact]
    public void Late_event_brings_pagerduty_to_the_present_state()
    {
        Assert.Equal(["resolve"], ToPagerDuty(CreateMessage(Failure)).Select(static each => $"{each["event_action"]}"));
        Assert.Empty(ToPagerDuty(CreateMessage(End) with { Open = [Failure] }));
    }

    [Fact]
    public void Test_leaves_nothing_open()
    {
        var test = CreateMessage(new AlertEvent(AlertKinds.Test, "1", DateTimeOffset.UnixEpoch, "n1", "test alert from n1"));

        Assert.Equal(["trigger", "resolve"], ToPagerDuty(test).Select(static each => $"{each["event_action"]}"));
        Assert.Equal("1970-01-01T00:02:00.000Z", (string?)JsonNode.Parse(AlertmanagerFormat.Format(test))![0]!["endsAt"]);
    }

    [Fact]
    public void Output_stays_data_and_each_format_links_to_the_service()
    {
        var message = CreateMessage(Failure) with { Open = [Failure] };

        var (alert, trigger) = (JsonNode.Parse(AlertmanagerFormat.Format(message))![0]!, Assert.Single(ToPagerDuty(message)));
        var card = JsonNode.Parse(TeamsFormat.Format(message))!["attachments"]![0]!["content"]!;

        Assert.Equal(Awkward, (string?)alert["annotations"]!["description"]);
        Assert.Equal(Awkward, (string?)trigger["payload"]!["custom_details"]!["detail"]);
        Assert.All(card["body"]!.AsArray(), static block => Assert.Equal("TextRun", (string?)block!["inlines"]![0]!["type"]));
        Assert.Equal(Awkward.Replace("{{", "{\u200b{", StringComparison.Ordinal), (string?)card["body"]![2]!["inlines"]![0]!["text"]);
        JsonNode?[] links =
        [
            alert["generatorURL"], trigger["client_url"], card["actions"]![0]!["url"],
            JsonNode.Parse(JsonFormat.Format(message))!["events"]![0]!["url"],
        ];
        Assert.All(links, static link => Assert.Equal($"{Page}#service=job", (string?)link));
        Assert.Contains($"{Page}#service=job\n", MailFormat.Format(message, ["root"]), StringComparison.Ordinal);
    }

    [Fact]
    public void Largest_card_is_within_the_limit_of_teams()
    {
        var text = new string('é', 5000);
        var events = Enumerable.Repeat(Failure with { Text = text, Detail = text }, AlertOutbox.BatchMax);

        Assert.InRange(Encoding.UTF8.GetByteCount(TeamsFormat.Format(CreateMessage([.. events]))), 1, 28_000);
    }

    private static AlertMessage CreateMessage(params AlertEvent[] events) => new("web", "n1", IsQuorate: true, events) { PageUrl = Page };

    private static IEnumerable<JsonNode> ToPagerDuty(AlertMessage message) =>
        PagerDutyFormat.Format(message, "KEY").Select(static body => JsonNode.Parse(body)!);

    private static IEnumerable<AlertMessage> PlayCrashLoop()
    {
        var cluster = new AlertCluster(1);
        cluster[1].Receivers = [AlertCluster.Ops with { Events = [.. AlertKinds.Selectable.Except([AlertKinds.ResourceMoved])] }];
        new FailingServices(cluster).Crash(runSeconds: 3, forSeconds: 600);
        cluster.Run(seconds: 60);
        return cluster.Attempts.Select(static each => each.Message);
    }
}
