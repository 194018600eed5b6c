using System.Runtime.CompilerServices;
using Membership.Configuration;
using Membership.Daemon.Infrastructure;

namespace Membership.Daemon.Tests.Configuration;

/// <summary>Tests how <c>--check-config</c> validates the locally installed fence agents and their secret files.</summary>
[Collection(NonParallelCollection.Name)]   // writes scripts and runs them
public sealed class AgentCheckTests : IDisposable
{
    private static readonly string FakeAgent = Path.GetFullPath("../../../support/StandIns/fence_standin", GetSourceDirectory());

    private readonly string _folder = Directory.CreateTempSubdirectory("membership-agents-").FullName;

    public void Dispose() => Directory.Delete(_folder, recursive: true);

    [Theory]
    [InlineData("ip: a, plug: 1, state_dir: /s")]
    [InlineData("ipaddr: a, port: 1, state_dir: /s")]
    [InlineData(
        "ip: a, plugg: 1, state_dir: /s", "8:7: nodes[0].fence.plug is missing. AGENT requires this parameter.",
        "11:14: nodes[0].fence.plugg is not a parameter of AGENT. Did you mean plug?")]
    [InlineData(
        "ip: a, plug: 1, state_dir: /s, zzz: 1",
        "13:12: nodes[0].fence.zzz is not a parameter of AGENT. List its parameters with: AGENT -o metadata")]
    public async Task Device_parameters_are_validated_against_the_agents_metadata(string parameters, params string[] expected)
    {
        var (code, errors) = await CheckAsync(FakeAgent, parameters);

        Assert.Equal(expected.Length == 0 ? 0 : ExitCode.Configuration, code);
        Assert.Equal(expected.Select(static line => $"m.yaml:{line.Replace("AGENT", FakeAgent, StringComparison.Ordinal)}"), Lines(errors));
    }

    [Theory]
    [InlineData(
        "#!/bin/sh\necho '<resource-agent name=\"x\"><parameter name=\"ip\"/><actions><action name=\"off\"/></actions></resource-agent>'\n",
        78, "which cannot report whether a node is off, so fencing cannot be verified. Use another agent.")]
    [InlineData(
        "#!/bin/sh\necho This is no XML\necho No module named pycurl >&2\n", 0,
        "because it prints no metadata, only \"No module named pycurl\"")]
    [InlineData("#!/bin/sh\n", 0, "because it prints no metadata.")]
    [InlineData("#!/bin/sh\nexec head -c 100000000 /dev/zero\n", 0, "because it prints more than 256KiB.")]
    [InlineData("#!/no/such/python\n", 0, "because it cannot be started: ")]
    [InlineData(null, 0, "which is not installed on this host. Copy it to each node. (warning)")]
    public async Task Unreadable_agent_metadata_is_a_warning_but_a_missing_status_action_is_an_error(
        string? script, int code, string expected)
    {
        var agent = Path.Combine(_folder, "agent");
        if (script is not null) WriteScript(agent, script);

        var (exitCode, errors) = await CheckAsync(agent, "ip: a");

        Assert.Equal(code, exitCode);
        Assert.Contains(expected, Assert.Single(Lines(errors)), StringComparison.Ordinal);
    }

    [Fact]
    [Trait("Depth", "daemons")]
    public async Task Hanging_agent_is_killed_together_with_its_child_processes()
    {
        var (agent, child) = (Path.Combine(_folder, "agent"), Path.Combine(_folder, "child"));
        WriteScript(agent, $"#!/bin/sh\nsleep 1000 &\necho $! >{child}.new\nmv {child}.new {child}\nwait\n");
        var file =
            ConfigurationReader.Read("m.yaml", System.Text.Encoding.UTF8.GetBytes(BuildConfiguration(agent, "ip: a")), null).Configuration;
        Assert.NotNull(file);

        var result = (await FenceAgentMetadataQuery.QueryAsync(file, TimeSpan.FromSeconds(2)))[agent];

        Assert.Equal((true, "did not respond within 2s"), (result.IsInstalled, result.Problem));
        var id = File.ReadAllText(child).Trim();
        Assert.True(
            !File.Exists($"/proc/{id}/stat") || File.ReadAllText($"/proc/{id}/stat").Contains(") Z ", StringComparison.Ordinal),
            "the agent's child process is still running");
    }

    [Fact]
    public async Task Missing_secret_file_or_one_that_others_can_read_is_reported()
    {
        var secret = Path.Combine(_folder, "ipmi.secret");
        const string Parameters = "ip: a, plug: 1, state_dir: /s, secret_file: ipmi.secret";

        Assert.Contains(
            "does not exist on this host, so this node cannot use the device", (await CheckAsync(FakeAgent, Parameters)).Errors,
            StringComparison.Ordinal);
        File.WriteAllText(secret, "hunter2\n");
        File.SetUnixFileMode(secret, UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.GroupRead);
        var (code, errors) = await CheckAsync(FakeAgent, Parameters);
        Assert.Equal(ExitCode.Configuration, code);
        Assert.Equal(
            [$"{secret}: the fence device's secret file has mode 0640, which gives other users access to it. Run: chmod 0600 {secret}"],
            Lines(errors));
        File.SetUnixFileMode(secret, UnixFileMode.UserRead | UnixFileMode.UserWrite);
        Assert.Equal((0, ""), await CheckAsync(FakeAgent, Parameters));
    }

    private static string BuildConfiguration(string agent, string parameters) => $"""
        cluster: web
        key_file: web.key
        nodes:
          - name: n1
            id: 1
            links: ["127.0.0.1:5405"]
            fence:
              agent: {agent}
              cuts: power
              {parameters.Replace(", ", "\n      ", StringComparison.Ordinal)}
        """;

    // Omits the warning about the missing key file, which is irrelevant to these tests.
    private async Task<(int Code, string Errors)> CheckAsync(string agent, string parameters)
    {
        var file = Path.Combine(_folder, "m.yaml");
        File.WriteAllText(file, BuildConfiguration(agent, parameters));
        using var errors = new StringWriter();
        var code = await new ConfigurationCheckPrinter(file, null).RunAsync(TextWriter.Null, errors) ? 0 : ExitCode.Configuration;
        return (code,
            string.Concat(
                errors.ToString()
                    .Split('\n')
                    .Where(static line => line.Length > 0 && !line.Contains("the key file does not exist", StringComparison.Ordinal))
                    .Select(static line => line + "\n")));
    }

    private string[] Lines(string errors) =>
        [.. errors.Replace($"{_folder}/m.yaml", "m.yaml", StringComparison.Ordinal).Split('\n', StringSplitOptions.RemoveEmptyEntries)];

    private static void WriteScript(string file, string script)
    {
        File.WriteAllText(file, script);
        File.SetUnixFileMode(file, UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute);
    }

    // A source file path always has a directory.
    private static string GetSourceDirectory([CallerFilePath] string file = "") => Path.GetDirectoryName(file)!;
}
