using System.Text;
using Membership.Configuration;
using Membership.Text;

namespace Membership.Daemon.Tests.Configuration;

/// <summary>Tests the keys <c>health</c>, <c>user</c> and <c>group</c>, and that no output shows the credentials of a URL.</summary>
public sealed class HealthConfigurationTests
{
    private const string Header = """
        cluster: web
        key_file: k
        nodes: [{ name: n1, id: 1, links: ["10.0.0.1:5405"] }]
        resources:

        """;

    [Theory]
    [InlineData(
        "type: process, command: [/a], health: { http: \"http://h/\" }",
        """{"command":["/a"],"health":{"http":"http://h/","every_ms":5000,"timeout_ms":5000,"fall":3,"rise":1,"kill_after_ms":5000}}""")]
    [InlineData(
        "type: ip, address: 10.0.0.9, start_timeout: 5s, exclusive: true, health: { tcp: \"[::1]:80\", every: 1s, fall: 2, rise: 2 }",
        """{"address":"10.0.0.9","start_timeout_ms":5000,"health":{"tcp":"[::1]:80","every_ms":1000,"timeout_ms":1000,"fall":2,"rise":2}}""")]
    [InlineData(
        "type: hook, started: [/a], stop_timeout: 1s, health: { http: \"https://h/\", status: [401, 2xx], host: w.example, verify: false }",
        """{"started":["/a"],"health":{"https":"https://h/","status":["2xx","401"],"host":"w.example","verify":false,"every_ms":5000,"timeout_ms":5000,"fall":3,"rise":1}}""")]
    [InlineData(
        "type: systemd, unit: a, check: 2s, check_command: [/b]",
        """{"unit":"a.service","check_interval_ms":2000,"check_timeout_ms":2000,"health":{"command":["/b"],"every_ms":2000,"timeout_ms":2000,"fall":1,"rise":1}}""")]
    [InlineData(
        "type: script, script: a, monitor: false, check: 2s, check_command: [/b], user: www-data",
        """{"script":"a","monitor":false,"check_interval_ms":2000,"check_timeout_ms":2000,"user":"www-data","health":{"command":["/b"],"every_ms":2000,"timeout_ms":2000,"fall":1,"rise":1}}""")]
    [InlineData(
        "type: hook, started: [/a], check_command: [/b], check_timeout: 1s, group: 33",
        """{"started":["/a"],"group":"33","health":{"command":["/b"],"every_ms":10000,"timeout_ms":1000,"fall":1,"rise":1}}""")]
    [InlineData(
        "type: process, command: [/a], start_timeout: 5s, check_command: [/b]",
        """{"command":["/a"],"check":["/b"],"check_interval_ms":10000,"check_timeout_ms":10000,"start_timeout_ms":5000}""")]
    public void Keys_become_the_settings_of_the_keeper(string keys, string settings) =>
        Assert.Equal(settings, Assert.Single(ReadValid(keys).Resources).Settings);

    [Theory]
    [InlineData("health: { http: \"http://secret:secret@h/a?t=secret\" }")]
    [InlineData("health: { http: http://h/a?t=secret&u=secret }")]
    [InlineData("health: { http: http://h/a?t=1,secret }")]
    [InlineData("health: { http: \"u:secret@h/\" }")]
    [InlineData("health: { http: \"http://u:1/secret@h/\" }")]
    [InlineData("health: { http: \"http://u:a secret@h/\" }")]
    [InlineData("health: { https: \"http://u:secret@h/\" }")]
    [InlineData("health: { tcp: \"u:secret@h:1\" }")]
    [InlineData("health: { url: \"http://u:secret@h/\" }")]
    [InlineData("health: { \"http://u:secret@h/\": 1 }")]
    [InlineData("health: \"u:secret@h\"")]
    [InlineData("health: { command: [/curl, \"http://u:secret@h/\"] }")]
    [InlineData("check_command: [/bin/sh, -c, \"curl \\\"http://h/?t=secret\\\"\"]")]
    [InlineData("check_command: \"curl http://u:secret-of-more-than-eighty-characters-which-a-message-would-cut-off-before-its-end@h/\"")]
    [InlineData("probes: [\"/curl http://u:secret@h/\"]")]
    public void No_error_or_effective_value_shows_credentials(string keys)
    {
        var result = Read($"type: systemd, unit: a, {keys}");

        var output = EffectiveConfiguration.FormatCheckResultJson("m.yaml", result, self: null, effective: true)
            + (result.Configuration is { } valid ? EffectiveConfiguration.Format(valid) : "");

        Assert.DoesNotContain("secret", output.Replace("secret_file", "", StringComparison.Ordinal), StringComparison.Ordinal);
    }

    [Fact]
    public void Change_of_a_password_is_a_difference_that_shows_neither_password()
    {
        var before = ReadValid("type: systemd, unit: a, health: { http: \"http://u:secret1@h/\" }");
        var after = ReadValid("type: systemd, unit: a, health: { http: \"http://u:secret2@h/\" }");

        var difference = Assert.Single(ConfigurationDifferences.Compare(before, before.Resources, after.Resources));

        Assert.Equal("resources.web", difference.What);
        Assert.EndsWith("(a hidden part has changed)", difference.File, StringComparison.Ordinal);
        Assert.DoesNotContain("secret", ConfigurationDifferences.Format(difference), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("http://h:80/a b@c", "http://h:80/a b@c")]
    [InlineData("{ http: 'HTTPS://u:p@h/a?t=1', fall: 2 }", "{ http: 'HTTPS://(hidden)@h/a?(hidden)', fall: 2 }")]
    [InlineData("""["http:\/\/u:p@h","http://[::1]/?t"]""", """["http:\/\/(hidden)@h","http://[::1]/?(hidden)"]""")]
    [InlineData("http://u:p@ss/word@h/", "http://(hidden)@h/")]
    [InlineData("http://u:pass word@h/", "http://(hidden)@h/")]
    [InlineData("http://h/?mail=a@b&t=1", "http://(hidden)")]
    public void User_information_and_query_are_hidden_and_the_surrounding_syntax_is_kept(string text, string redacted) =>
        Assert.Equal(redacted, UrlRedactor.Redact(text));

    private static ConfigurationResult Read(string keys) =>
        ConfigurationReader.Read("m.yaml", Encoding.UTF8.GetBytes($"{Header}  - {{ name: web, {keys} }}\n"), null);

    private static ClusterConfiguration ReadValid(string keys)
    {
        var result = Read(keys);
        Assert.Empty(result.Errors.Select(error => error.ToString()));
        return Assert.IsType<ClusterConfiguration>(result.Configuration);
    }
}
