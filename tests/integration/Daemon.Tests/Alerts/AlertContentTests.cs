using System.Text;
using System.Text.Json.Nodes;
using Membership.Configuration;
using Membership.Daemon.Alerts;
using Membership.Daemon.Alerts.Formats;
using Membership.Daemon.History;

namespace Membership.Daemon.Tests.Alerts;

/// <summary>Tests which history entries become events, and how a message quotes them.</summary>
public sealed class AlertContentTests
{
    private const string Awkward = "x\"}]\r\nBcc: other@example.com\n.\n$(id) <!channel> \u001b[2J é";

    private static readonly DateTimeOffset At = DateTimeOffset.UnixEpoch;

    [Fact]
    public void Only_a_move_that_this_node_saw_is_an_event()
    {
        var move = new HistoryEntry(At, HistoryEntry.ResourceKind, "", ["web", "n1", "n2"]) { State = "running", Id = "web 7 Running" };

        var alert = Assert.Single(HistoryAlerts.From(move));

        Assert.Equal((AlertKinds.ResourceMoved, "web", "n1", "n2"), (alert.Kind, alert.About, alert.From, alert.Node));
        Assert.Equal(alert.GetId("c"), Assert.Single(HistoryAlerts.From(move with { At = At.AddHours(1), Reason = "other" })).GetId("c"));
        Assert.Empty(HistoryAlerts.From(move with { LearnedLate = true }));
        Assert.Empty(HistoryAlerts.From(move with { About = ["web", "n2"] }));
    }

    [Theory]
    [InlineData("failed", false)]
    [InlineData("leader", false)]
    [InlineData("operator-move", true)]
    [InlineData("standby", true)]
    [InlineData("node-lost", true)]
    public void Move_tells_whether_a_failure_may_have_caused_it(string cause, bool isOutside)
    {
        var move = new HistoryEntry(At, HistoryEntry.ResourceKind, "", ["web", "n1", "n2"]) { State = "running", Cause = cause };

        Assert.Equal(isOutside, Assert.Single(HistoryAlerts.From(move)).HasOutsideCause);
    }

    [Fact]
    public void Node_that_left_is_not_lost_and_a_minority_does_not_blame_the_others()
    {
        var view = new HistoryEntry(At, "view", "", ["n1"]) { Id = "2.c lost", Members = ["n2", "n3"] };

        Assert.Equal("n1 is lost", Assert.Single(HistoryAlerts.From(view)).Text);
        Assert.Empty(HistoryAlerts.From(view with { Id = "2.c left" }));
        Assert.Equal(
            ["n1 lost contact with n2", "n1 lost contact with n3"],
            HistoryAlerts.From(view with { About = ["n2", "n3"], Members = ["n1"] }).Select(static each => each.Text));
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

    private static AlertMessage CreateMessage(string text) =>
        new("web", "n1", IsQuorate: false, [new AlertEvent(AlertKinds.ResourceFailed, "key", At, text, text) { Detail = text }]);
}
