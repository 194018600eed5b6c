using Membership.Configuration;

namespace Membership.Daemon.Tests.Configuration;

/// <summary>Tests the keys of <c>type: ocf</c>, and how <c>--check-config</c> compares them with the agent's metadata.</summary>
[Collection(NonParallelCollection.Name)]   // writes scripts and runs them
public sealed class OcfConfigurationTests : IDisposable
{
    private const string Agent = """
        cat <<'END'
        <!DOCTYPE resource-agent SYSTEM "ra-api-1.dtd">
        <resource-agent name="web"><parameters>
        <parameter name="port" required="1"><content type="integer"/></parameter>
        <parameter name="listen"><deprecated><replaced-with name="port"/></deprecated></parameter>
        <parameter name="tls"><content type="boolean" default="false"/></parameter>
        <parameter name="cookie"><content type="boolean" default="/var/lib/cookie"/></parameter>
        <parameter name="mode"><content type="select"><option value="a"/><option value="b"/></content></parameter>
        <parameter name="password"/>
        </parameters><actions><action name="stop" timeout="90s"/></actions></resource-agent>
        END
        """;

    private readonly string _root = Directory.CreateTempSubdirectory("membership-ocf-").FullName;

    public void Dispose() => Directory.Delete(_root, recursive: true);

    [Theory]
    [InlineData("agent: \"ocf:test:web\"", """{"agent":"test:web"}""")]
    [InlineData(
        "agent: \"test:web\", parameters: { z: 1, a: \"x;y\" }, shell_parameters: a, secret_files: { password: /s }, check: 5s, "
        + "stop_timeout: 2m, check_level: 10, validate: false",
        """{"agent":"test:web","parameters":{"a":"x;y","z":"1"},"secret_files":{"password":"/s"},"shell_parameters":["a"],"check_interval_ms":5000,"stop_timeout_ms":120000,"check_level":10,"validate":false}""")]
    public void Settings_contain_only_what_the_file_sets(string keys, string settings) =>
        Assert.Equal(settings, Assert.Single(Read(keys).Configuration?.Resources ?? []).Settings);

    [Theory]
    [InlineData("check: 5s", "agent is missing.")]
    [InlineData("agent: \"test:../../bin/sh\"", "but must be the name of an OCF agent, as PROVIDER:NAME.")]
    [InlineData("agent: \"a:b\", parameters: { ip: \"$(reboot)\" }", "parameters.ip contains the character $, which a shell acts on.")]
    [InlineData("agent: \"a:b\", parameters: { ip: \"a\\nb\" }", "parameters.ip contains a line break")]
    [InlineData("agent: \"a:b\", parameters: { CRM_meta_timeout: 1 }", "is not a valid parameter name.")]
    [InlineData("agent: \"a:b\", parameters: { a: 1 }, secret_files: { a: /s }", "secret_files.a is also set in parameters.")]
    [InlineData("agent: \"a:b\", secret_files: { a: s }", "must be the absolute path of a file")]
    [InlineData("agent: \"a:b\", shell_parameters: [a]", "which neither parameters nor secret_files sets.")]
    [InlineData("agent: \"a:b\", environment: { OCF_RESKEY_ip: x }", "sets OCF_RESKEY_ip, which the cluster sets.")]
    public void Invalid_key_is_an_error(string keys, string message) =>
        Assert.Contains(message, Assert.Single(Read(keys).Errors).ToString(), StringComparison.Ordinal);

    [Theory]
    [InlineData("parameters: { port: 80, tls: yes, mode: a, cookie: /x, trace_ra: 1 }", true)]
    [InlineData(
        "parameters: { prot: 80 }", false, "8:78: resources[0].parameters.port is missing. test:web requires this parameter.",
        "8:80: resources[0].parameters.prot is not a parameter of test:web. Did you mean port?")]
    [InlineData(
        "parameters: { port: http, tls: Yes, mode: c }", false, "port is http, but must be a whole number.",
        "tls is Yes, but must be true or false.", "mode is c, but must be a or b.")]
    [InlineData("parameters: { port: http }, validate: false", true, "port is http, but must be a whole number.")]
    [InlineData("parameters: { listen: 80 }", true, "listen is deprecated in test:web. Use port instead.")]
    [InlineData("parameters: { port: 80, password: hunter2 }", true)]
    [InlineData("parameters: { port: 80, cookie: \"user=a,password=hunter2\" }", true)]
    [InlineData("secret_files: { port: /nonexistent/s }", true, "secret_files.port does not exist on this host")]
    [InlineData("secret_files: { port: /etc/passwd }", false, "Run: chmod 0600 /etc/passwd")]
    public async Task Parameters_are_checked_against_the_metadata(string keys, bool isValid, params string[] messages)
    {
        var (result, findings) = await ReviewAsync(Agent, $"exclusive: false, {keys}");

        Assert.Equal(isValid, result.Configuration is not null);
        Assert.Equal(messages.Length, findings.Length);
        Assert.All(messages.Zip(findings), static pair => Assert.Contains(pair.First, pair.Second, StringComparison.Ordinal));
        Assert.DoesNotContain("hunter2", string.Concat(findings), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(null, "is not installed on this host")]
    [InlineData("yes '<resource-agent>'", "prints more than 256KiB")]
    [InlineData("""echo '<!DOCTYPE r [<!ENTITY a "b">]><resource-agent>&a;</resource-agent>'""", "declares XML entities")]
    [InlineData("echo '<resource-agent>&a;</resource-agent>'", "is not valid XML (line 1, column 18)")]
    public async Task Missing_or_broken_agent_is_a_warning(string? agent, string message)
    {
        var (result, findings) = await ReviewAsync(agent, "exclusive: false");

        Assert.NotNull(result.Configuration);
        Assert.Contains(message, Assert.Single(findings), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("", "stop_timeout is 90s by default, above the watchdog's timeout")]
    [InlineData(", stop_timeout: 11s", "stop_timeout is 11s, above the watchdog's timeout")]
    [InlineData(", stop_timeout: 10s", null)]
    public async Task Stop_timeout_above_the_watchdogs_is_a_warning(string keys, string? message)
    {
        var (_, findings) = await ReviewAsync(Agent, $"parameters: {{ port: 80 }}{keys}");

        if (message is null) Assert.Empty(findings);
        else Assert.Contains(message, Assert.Single(findings), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("copies: all", true)]
    [InlineData("copies: all, roles: true, may_lose_writes: true", false)]
    public async Task Copies_of_an_agent_with_roles_get_a_warning_only_if_none_is_promoted(string keys, bool isWarned)
    {
        var agent = Agent.Replace("<actions>", """<actions><action name="promote"/><action name="demote"/>""", StringComparison.Ordinal);

        var (result, findings) = await ReviewAsync(agent, $"parameters: {{ port: 80 }}, {keys}");

        Assert.Empty(result.Errors);
        Assert.Equal(isWarned, findings.Any(static finding => finding.Contains("No copy is promoted", StringComparison.Ordinal)));
    }

    private ConfigurationResult Read(string keys)
    {
        File.WriteAllText(Path.Combine(_root, "m.yaml"), $$"""
            cluster: web
            key_file: web.key
            nodes:
              - { name: n1, id: 1, links: ["127.0.0.1:5405"], watchdog: { device: /dev/watchdog } }
              - { name: n2, id: 2, links: ["127.0.0.2:5405"], watchdog: { device: /dev/watchdog } }
              - { name: n3, id: 3, links: ["127.0.0.3:5405"], watchdog: { device: /dev/watchdog } }
            resources:
              - { name: web, type: ocf, {{keys}} }
            """);
        return ConfigurationReader.ReadFile(Path.Combine(_root, "m.yaml"), null);
    }

    private async Task<(ConfigurationResult Result, string[] Findings)> ReviewAsync(string? agent, string keys)
    {
        if (agent is not null)
        {
            var path = Path.Combine(Directory.CreateDirectory(Path.Combine(_root, "resource.d", "test")).FullName, "web");
            await File.WriteAllTextAsync(path, $"#!/bin/sh\n{agent}\n");
            File.SetUnixFileMode(path, UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute);
        }

        var result = await OcfConfigurationReview.ReviewAsync(Read($"agent: \"test:web\", {keys}"), Path.Combine(_root, "m.yaml"), _root);
        result = await HazardReview.ReviewAsync(result, "m.yaml", _root);
        return (result, [.. result.Errors.Concat(result.Warnings).Select(static finding => finding.ToString())]);
    }
}
