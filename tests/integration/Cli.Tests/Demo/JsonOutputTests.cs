using System.Text.Json;
using Membership.Cli.Demo;

namespace Membership.Cli.Tests.Demo;

/// <summary>Tests the machine-readable output of <c>mbr demo --json</c>.</summary>
public class JsonOutputTests
{
    [Fact]
    public void Script_step_has_numeric_statistics_in_addition_to_its_text()
    {
        var step = new DemoEvent.StepEnded(
            "kill the owner's daemon", "kill the active node's daemon", null,
            new RequestStatistics(98, 3, 1, TimeSpan.FromMilliseconds(412.6)));

        var json = SerializeEvent(step);

        Assert.Equal(
            "PASS kill the active node's daemon (longest downtime 413 ms, 98 requests served, 3 failed, 1 split-brain responses)",
            json.GetProperty("text").GetString());
        Assert.Equal(
            ("kill the owner's daemon", true), (json.GetProperty("step").GetString(), json.GetProperty("passed").GetBoolean()));
        Assert.Equal(
            (98, 3, 1, 413),
            (GetNumber(json, "answers"), GetNumber(json, "lost"), GetNumber(json, "second_owner"), GetNumber(json, "silence_ms")));
        Assert.False(SerializeEvent(step with { Failure = "nobody answers" }).GetProperty("passed").GetBoolean());
    }

    [Fact]
    public void Other_events_have_only_a_type_a_time_and_text()
    {
        Assert.Equal(
            ["event", "at_ms", "text"], SerializeEvent(new DemoEvent.Note("hello")).EnumerateObject().Select(member => member.Name));
    }

    private static JsonElement SerializeEvent(DemoEvent demoEvent)
    {
        using var written = new StringWriter();
        using var output = new JsonOutput(written);
        // Every event used in these tests produces a log line.
        output.WriteEvent(TimeSpan.FromSeconds(2), new DemoClusterState(1, TimeProvider.System).Apply(demoEvent)!, demoEvent);
        return JsonDocument.Parse(written.ToString()).RootElement;
    }

    private static int GetNumber(JsonElement json, string name) => json.GetProperty(name).GetInt32();
}
