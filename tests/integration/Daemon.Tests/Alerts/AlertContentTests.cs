using System.Text;
using System.Text.Json.Nodes;
using Membership.Configuration;
using Membership.Daemon.Alerts;
using Membership.Daemon.Alerts.Formats;
using Membership.Daemon.History;
using Membership.Daemon.Tests.Problems;
using Membership.Daemon.Timeline;
using Membership.Failover;

namespace Membership.Daemon.Tests.Alerts;

/// <summary>Tests which events of the timeline are alerts, and how a message quotes them.</summary>
public sealed class AlertContentTests
{
    private const string Awkward = "x\"}]\r\nBcc: other@example.com\n.\n$(id) <!channel> \u001b[2J é";

    private static readonly DateTimeOffset At = DateTimeOffset.UnixEpoch;

    private static readonly ClusterEvent.ServiceChanged Move =
        new(default, ProblemFactsBuilder.CreateResourceStatus(ResourceState.Running, 2), "n2") { Id = "web 7 Running", From = "n1" };

    [Fact]
    public void Only_a_move_that_this_node_saw_is_an_event()
    {
        var alert = Assert.Single(From(Move));

        Assert.Equal((AlertKinds.ResourceMoved, "web", "n1", "n2"), (alert.Kind, alert.About, alert.From, alert.Node));
        Assert.Equal(alert.GetId("c"), Assert.Single(TimelineAlerts.From(Move, new(At.AddHours(1), "", "other", []))).GetId("c"));
        Assert.Empty(From(Move with { IsLate = true }));
        Assert.Empty(From(Move with { From = "n2" }));
    }

    [Theory]
    [InlineData("failed", false)]
    [InlineData("leader", false)]
    [InlineData("operator-move", true)]
    [InlineData("standby", true)]
    [InlineData("node-lost", true)]
    public void Move_tells_whether_a_failure_may_have_caused_it(string cause, bool isOutside) =>
        Assert.Equal(isOutside, Assert.Single(From(Move with { Cause = new(cause, "") })).HasOutsideCause);

    [Fact]
    public void Node_that_left_is_not_lost_and_a_minority_does_not_blame_the_others()
    {
        Assert.Equal("n1 is lost", Assert.Single(From(new ClusterEvent.NodesLost(default, ["n1"], ["n2", "n3"]))).Text);
        Assert.Empty(From(new ClusterEvent.NodesLeft(default, ["n1"], ["n2", "n3"], null)));
        Assert.Equal(
            ["n1 lost contact with n2", "n1 lost contact with n3"],
            From(new ClusterEvent.NodesLost(default, ["n2", "n3"], ["n1"])).Select(static each => each.Text));
    }

    [Fact]
    public void Awkward_text_stays_one_value_in_json()
    {
        var json = JsonFormat.Format(CreateMessage(Awkward));

        var message = JsonNode.Parse(json)!;
        Assert.Equal(json.Length - 1, json.IndexOf('\n', StringComparison.Ordinal));
        Assert.Equal(Awkward, (string?)Assert.Single(message["events"]!.AsArray())!["about"]);
        Assert.Matches(@"\Aweb \(no quorum\): [A-Za-z0-9 .,:;()/_-]+\z", (string?)message["text"]);
    }

    [Fact]
    public void Awkward_text_adds_no_header_and_no_long_line_to_a_mail()
    {
        var mail = MailFormat.Format(CreateMessage(Awkward + string.Concat(Enumerable.Repeat("😀", 5000))), ["root"]);

        var lines = mail.Split('\n');
        Assert.Equal(
            ["To", "Subject", "Auto-Submitted", "MIME-Version", "Content-Type", "Content-Transfer-Encoding"],
            lines.TakeWhile(static line => line.Length > 0).Select(static line => line.Split(':')[0]));
        Assert.All(lines, static line => Assert.True(Encoding.UTF8.GetByteCount(line) < 998 && line != "." && !line.Any(char.IsControl)));
        Assert.Contains("$(id)", mail, StringComparison.Ordinal);
    }

    private static IEnumerable<AlertEvent> From(ClusterEvent happened) => TimelineAlerts.From(happened, new HistoryEntry(At, "", "", []));

    private static AlertMessage CreateMessage(string text) =>
        new("web", "n1", IsQuorate: false, [new AlertEvent(AlertKinds.ResourceFailed, "key", At, text, text) { Detail = text }]);
}
