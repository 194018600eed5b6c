using System.Diagnostics;
using System.Runtime.Versioning;
using System.Text.Json;

namespace Membership.Cli.Tests;

/// <summary>Tests <c>mbr resource agents</c>.</summary>
[SupportedOSPlatform("linux")]
[Collection(NonParallelCollection.Name)]   // writes scripts and runs them
public sealed class ResourceAgentsTests : IDisposable
{
    private const string Metadata = """
        <!DOCTYPE resource-agent SYSTEM "ra-api-1.dtd">
        <resource-agent name="web">
        <longdesc lang="en">Runs a web
          server.&#x9b;2J</longdesc><shortdesc lang="de">Webserver</shortdesc><shortdesc lang="en">Web server</shortdesc>
        <parameters>
        <parameter name="port" required="1"><shortdesc lang="en">The port</shortdesc><content type="integer"/></parameter>
        <parameter name="password"><content type="string" default="none"/></parameter>
        </parameters>
        <actions>
        <action name="start" timeout="2m"/><action name="stop" timeout="99999999999999"/>
        <action name="monitor" depth="10" timeout="5" interval="1h"/><action name="monitor" timeout="30" interval="15s"/>
        </actions>
        </resource-agent>
        """;

    private static readonly string DebianAgents = Path.Combine(SourceTree.Root, ".build", "debian", "agents");

    private readonly ScratchDirectory _root = new();

    public ResourceAgentsTests()
    {
        WriteAgent("web", $"cat <<'END'\n{Metadata}\nEND");
        WriteAgent("broken", "echo No module named requests >&2");
        WriteAgent(".library", "");
    }

    public void Dispose() => _root.Dispose();

    [Fact]
    public async Task List_has_each_agent_with_its_summary_or_its_problem()
    {
        var run = await RunAsync();

        Assert.Equal(0, run.ExitCode);
        Assert.Matches(
            "^ AGENT +DESCRIPTION\n test:broken +\\(it prints no metadata, only \"No module named requests\"\\)\n test:web +Web server\n$",
            run.Output);
    }

    [Fact]
    public async Task One_agent_is_explained_with_its_parameters_and_default_times()
    {
        var (text, json) = (await RunAsync("web"), await RunAsync("ocf:test:web", "--json"));

        Assert.Equal(
            """
            test:web: Web server
              Runs a web
              server.\u{9b}2J

            parameters:
              port (integer, required)
                  The port
              password (string, default none, use secret_files)

            defaults: check 15s, check_timeout 30s, start_timeout 120s, stop_timeout 20s
            actions: start, stop, monitor

            """, text.Output);
        Assert.Equal(120_000, json.Json.GetProperty("defaults").GetProperty("start_timeout_ms").GetInt32());
        Assert.True(json.Json.GetProperty("parameters")[0].GetProperty("required").GetBoolean());
    }

    [Theory]
    [InlineData("wep", 4, "did you mean test:web?")]
    [InlineData("test:../test/web", 4, "MB1019")]
    [InlineData("broken", 65, "No module named requests")]
    public async Task Unknown_or_broken_agent_is_an_error(string name, int exitCode, string message)
    {
        var run = await RunAsync(name);

        Assert.Equal(exitCode, run.ExitCode);
        Assert.Contains(message, run.Error, StringComparison.Ordinal);
    }

    [DebianAgentsFact]
    [Trait("Depth", "system")]
    public async Task Metadata_of_every_Debian_agent_parses()
    {
        // The overlay gives the agents their usual paths and their shared libraries.
        const string Script = """mount -t overlay overlay -o "lowerdir=$1/usr:/usr" /usr && exec "$2" resource agents --json""";
        var mbr = SourceTree.MbrLauncher;
        using var process = Process.Start(
            new ProcessStartInfo("unshare", ["--mount", "sh", "-c", Script, "sh", DebianAgents, mbr]) { RedirectStandardOutput = true });
        Assert.NotNull(process);

        using var output = await JsonDocument.ParseAsync(process.StandardOutput.BaseStream);

        var agents = output.RootElement.GetProperty("agents").EnumerateArray().ToList();
        Assert.All(agents, static agent => Assert.True(agent.GetProperty("summary").GetString()?.Length > 0, agent.ToString()));
        Assert.Equal(
            Directory.GetFiles(Path.Combine(DebianAgents, "usr/lib/ocf/resource.d/heartbeat"))
                .Select(static path => $"heartbeat:{Path.GetFileName(path)}")
                .Where(static name => !name.Contains(":.", StringComparison.Ordinal))
                .Order(StringComparer.OrdinalIgnoreCase),
            agents.Select(static agent => agent.GetProperty("name").ToString()));
    }

    private Task<MbrRun> RunAsync(params string[] arguments) =>
        MbrRun.RunWithSetupAsync(
            new MbrSetup(new FakeConnector()) { Environment = { ["OCF_ROOT"] = _root.Folder } }, ["resource", "agents", .. arguments]);

    private void WriteAgent(string name, string script)
    {
        var path = Path.Combine(Directory.CreateDirectory(_root["resource.d/test"]).FullName, name);
        File.WriteAllText(path, $"#!/bin/sh\n{script}\n");
        File.SetUnixFileMode(path, UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute);
    }

    private sealed class DebianAgentsFactAttribute : FactAttribute
    {
        public DebianAgentsFactAttribute()
        {
            if (!Environment.IsPrivilegedProcess || !File.Exists(Path.Combine(DebianAgents, "packages")))
                Skip = "needs root and Debian's agents: run tests/system/unpack-packages.sh agents";
        }
    }
}
