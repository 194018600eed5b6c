using System.Text;
using Membership.Configuration;

namespace Membership.Daemon.Tests.Alerts;

/// <summary>Tests the <c>alerts</c> section.</summary>
public sealed class AlertConfigurationTests
{
    private const string Header = "cluster: web\nkey_file: k\nnodes: [{ name: n1, id: 1, links: [\"10.0.0.1:5405\"] }]\n";
    private const string Token = "T0KEN";

    [Theory]
    [InlineData("{ mail: root }", "alerts[0].name", "is missing")]
    [InlineData("{ name: a }", "alerts[0]", "has no destination")]
    [InlineData("{ name: a, mail: root }, { name: a, mail: root }", "alerts[1].name", "like an earlier one")]
    [InlineData("{ name: a, mail: root, command: [/bin/true] }", "alerts[0].command", "conflicts with mail")]
    [InlineData("{ name: a, mail: -oQ/tmp }", "alerts[0].mail", "one mail address")]
    [InlineData("{ name: a, mail: [root, \"a@b\\nBcc: c\"] }", "alerts[0].mail[1]", "one mail address")]
    [InlineData("{ name: a, mail: [] }", "alerts[0].mail", "empty list")]
    [InlineData("{ name: a, command: [logger] }", "alerts[0].command[0]", "absolute path")]
    [InlineData($"{{ name: a, url: \"ftp://h/{Token}\" }}", "alerts[0].url", "must be an http")]
    [InlineData("{ name: a, url: \"http://h\", user: www }", "alerts[0].user", "only to mail and command")]
    [InlineData($"{{ name: a, url: \"http://h\", headers: {{ X: \"{Token}\\nY: 1\" }} }}", "alerts[0].headers.X", "one line")]
    [InlineData($"{{ name: a, url: \"http://h\", headers: {{ \"X {Token}\": 1 }} }}", "alerts[0].headers", "has a name")]
    [InlineData("{ name: a, url: \"http://h\", headers: { content-length: 1 } }", "alerts[0].headers.content-length", "cannot be set")]
    [InlineData("{ name: a, mail: root, headers: { X: 1 } }", "alerts[0].headers", "only to url")]
    [InlineData("{ name: a, mail: root, events: [node-gone] }", "alerts[0].events[0]", "not a kind of event")]
    [InlineData("{ name: a, mail: root, timeout: 5m }", "alerts[0].timeout", "above the maximum")]
    [InlineData("{ name: a, mail: root, format: teams }", "alerts[0].format", "only to url")]
    [InlineData("{ name: a, url: \"http://h\", format: team }", "alerts[0].format", "Did you mean teams?")]
    [InlineData("{ name: a, url: \"http://h\", format: pagerduty }", "alerts[0].format", "needs the integration key")]
    [InlineData($"{{ name: a, url: \"http://h\", routing_key: {Token} }}", "alerts[0].routing_key", "only to format: pagerduty")]
    [InlineData("{ name: a, url: \"http://h\", ca_file: ca.pem }", "alerts[0].ca_file", "no effect")]
    [InlineData("{ name: a, url: \"http://h\", format: alertmanager, events: [resource-moved] }", "alerts[0].events[0]", "only incidents")]
    public void Error_names_the_key_and_quotes_no_secret(string receivers, string path, string text)
    {
        var error = Assert.Single(Read(receivers).Errors);

        Assert.Equal(path, error.Path);
        Assert.Contains(text, error.Text, StringComparison.Ordinal);
        Assert.DoesNotContain(Token, error.Text, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData($"url: \"https://h/services/{Token}\"")]
    [InlineData($"url: \"https://h/\", headers: {{ X-Routing: {Token} }}")]
    [InlineData($"command: [/bin/page, --token, {Token}]")]
    [InlineData($"url: \"https://h/\", format: pagerduty, routing_key: {Token}")]
    public void Secret_is_in_no_output_but_its_change_is_a_difference(string target)
    {
        var receiver = $"{{ name: a, {target} }}";
        var (before, after) = (Parse(receiver), Parse(receiver.Replace(Token, $"{Token}2", StringComparison.Ordinal)));

        var difference = ConfigurationDifferences.Format(Assert.Single(ConfigurationDifferences.Compare(before, after)));

        string?[] outputs =
        [
            difference, EffectiveConfiguration.Format(before), SecretRedactor.RedactFile(Encoding.UTF8.GetString(before.FileContent)),
            EffectiveConfiguration.FormatCheckResultJson("f", Read(receiver), null, effective: true),
        ];
        Assert.All(outputs, static output => Assert.Matches($"(?s)\\A(?!.*{Token}).*alerts.*hidden", output));
        Assert.Equal((before.Digest, KeyScope.Reload), (after.Digest, ConfigurationKeys.FindScope("alerts")));
    }

    [Fact]
    public void Secret_files_travel_with_the_configuration()
    {
        var file = Parse("{ name: a, url: \"${secret_file:a.url}\", headers: { Authorization: \"Bearer ${secret_file:a.secret}\" } }");

        Assert.Equal(["a.url", "a.secret"], BundledSecrets.ListNames(file));
    }

    [Fact]
    public void Receiver_that_tracks_incidents_gets_every_end()
    {
        var file = Parse("{ name: a, url: \"http://h\", format: alertmanager, events: [problem-began] }");

        Assert.Equal([AlertKinds.ProblemBegan, AlertKinds.ProblemEnded, AlertKinds.IncidentEnded], Assert.Single(file.Alerts).Events);
    }

    [Theory]
    [InlineData("/bin/sh", false)]
    [InlineData("/no/such/program", true)]
    [InlineData("/etc/passwd", true)]
    [InlineData("/etc", true)]
    public async Task Check_warns_of_a_program_that_cannot_run(string program, bool isMissing)
    {
        var file = Encoding.UTF8.GetBytes($"{Header}alerts: [{{ name: a, url: \"http://h\" }}, {{ name: b, command: [{program}] }}]\n");

        var result = await ConfigurationCheck.CheckAsync("/no/such/directory/membership.yaml", file, null);

        Assert.NotNull(result.Configuration);
        Assert.Equal(isMissing, result.Warnings.Any(static each => each is { Path: "alerts[1].command[0]", Line: 4 }));
    }

    private static ConfigurationResult Read(string receivers) =>
        ConfigurationReader.Read("/no/such/directory/membership.yaml", Encoding.UTF8.GetBytes($"{Header}alerts: [{receivers}]\n"), null);

    private static ClusterConfiguration Parse(string receivers) => Assert.IsType<ClusterConfiguration>(Read(receivers).Configuration);
}
