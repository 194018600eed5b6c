using System.Text.Json;
using Membership.V1;
using Membership.Web;

namespace Membership.Daemon.Tests.Web;

/// <summary>The web page highlights failures in the history by the event's kind and id, never by its wording.</summary>
public class HistoryFailureTests
{
    [Theory]
    [InlineData("view", "1.8 lost", true)]
    [InlineData("view", "1.8 left", false)]
    [InlineData("view", "1.8 come", false)]
    [InlineData("no-quorum", "", true)]
    [InlineData("quorum", "", false)]
    [InlineData("machine", "4.17 off", true)]
    [InlineData("resource", "web 1f Failed", true)]
    [InlineData("resource", "web 1f Blocked", true)]
    [InlineData("resource", "web 1f Running", false)]
    [InlineData("resource", "Failed 1f Stopped", false)]
    [InlineData("failure", "", true)]
    [InlineData("transition", "web 1f Starting", false)]
    [InlineData("fencing", "4.17 watchdog-reset", true)]
    [InlineData("fencing", "4.17 confirmed-off", false)]
    [InlineData("operator", "", false)]
    public void Failure_follows_from_kind_and_id(string kind, string id, bool isFailure)
    {
        var history =
            new GetHistoryResponse { Events = { new HistoryEvent { Kind = kind, Id = id, Text = "n2 is lost", About = { "web" } } } };

        using var json = JsonDocument.Parse(new WebPageJsonSerializer(showsReasons: false).SerializeHistory(history));

        Assert.Equal(isFailure, json.RootElement.GetProperty("events")[0].GetProperty("failure").GetBoolean());
    }
}
