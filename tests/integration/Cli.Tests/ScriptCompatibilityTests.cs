using Membership.Cli.Help;
using Membership.Cli.Run;

namespace Membership.Cli.Tests;

/// <summary>Tests the exit codes and JSON fields that scripts written for earlier releases rely on.</summary>
public sealed class ScriptCompatibilityTests
{
    [Fact]
    public async Task Explain_keeps_the_fields_of_an_error_whose_number_is_also_a_log_event()
    {
        var shared = (
            from error in ErrorCatalogue.All
            from logEvent in LogEventCatalogue.All
            where logEvent.Name == error.Code["MB".Length..]
            select (error, logEvent: logEvent.ToPlainText())).ToList();

        Assert.Contains(shared, static pair => pair.error.Code == "MB1014");
        foreach (var (error, logEvent) in shared)
        {
            var number = error.Code["MB".Length..];
            var json = (await MbrRun.RunWithDaemonsAsync(new FakeConnector(), "explain", number, "--json")).Json;

            Assert.Equal(
                [
                    ("code", error.Code), ("exit", $"{error.ExitCode}"), ("sentence", error.Message),
                    ("cause", error.Cause), ("fix", error.Fix),
                    ("event", number), ("level", logEvent.Level), ("event_sentence", logEvent.Meaning), ("event_fix", logEvent.Fix),
                ],
                json.EnumerateObject().Select(static field => (field.Name, field.Value.ToString())));
        }
    }

    [Fact]
    [Trait("Depth", "daemons")]
    public async Task Doctor_reports_an_exclusive_resource_without_fencing_but_does_not_count_it_as_a_warning()
    {
        using var scratch = new ScratchDirectory();
        await MbrRun.RunWithDaemonsAsync(new FakeConnector(), "key", "generate", "--out", scratch["web.key"]);
        await File.WriteAllTextAsync(scratch["m.yaml"], """
            cluster: web
            key_file: web.key
            api: { page: "0.0.0.0:7800" }
            nodes:
              - { name: n1, id: 1, links: ["127.0.0.1:5999"] }
              - { name: n2, id: 2, links: ["127.0.0.2:5999"] }
              - { name: n3, id: 3, links: ["127.0.0.3:5999"] }
            resources: [{ name: db, type: process, command: [/bin/sleep, "1000"], exclusive: true }]
            """);
        var setup = new MbrSetup(new FakeConnector()) { Time = TimeProvider.System };

        var run = await MbrRun.RunWithSetupAsync(
            setup, "doctor", "--config", scratch["m.yaml"], "--state-dir", scratch["state"], "--node", "n1", "--json");

        Assert.Equal(("ok", "warning"), (StateOf("resources[0].exclusive"), StateOf("api.page")));

        string? StateOf(string key) => run.Json.GetProperty("findings").EnumerateArray()
            .Single(finding => finding.GetProperty("text").ToString().Contains(key, StringComparison.Ordinal))
            .GetProperty("state").GetString();
    }
}
