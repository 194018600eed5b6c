namespace Membership.Cli.Tests;

/// <summary>Tests <c>mbr node add</c> and <c>mbr node remove</c> on real files, validated by the daemon's configuration check.</summary>
[Collection(NonParallelCollection.Name)]   // writes scripts and runs them
public sealed class NodeChangeTests : IDisposable
{
    private const string ThreeNodeConfig = """
        cluster: web   # ours
        key_file: web.key
        nodes:
          - { name: n1, id: 1, links: ["10.0.0.1:5405", "[fd00::1]:5406"] }
          - { name: n2, id: 2, links: ["10.0.0.2:5405", "[fd00::2]:5406"] }
          - { name: n3, id: 3, links: ["10.0.0.3:5405", "[fd00::3]:5406"] }

        """;

    private readonly ScratchDirectory _scratch = new();

    private string ConfigPath => _scratch["membership.yaml"];

    public void Dispose() => _scratch.Dispose();

    private Task<MbrRun> Run(string line, string? file = null) => MbrRun.RunWithSetupAsync(
        new MbrSetup(new FakeConnector()) { Time = TimeProvider.System }, [.. line.Split(' '), "--config", file ?? ConfigPath]);

    private Task WriteConfigAsync(string text) => System.IO.File.WriteAllTextAsync(ConfigPath, text);

    private Task<string> ReadConfigAsync() => System.IO.File.ReadAllTextAsync(ConfigPath);

    /// <summary>Writes a configuration with a fence agent that runs a command whenever the check asks for its metadata.</summary>
    private async Task WriteConfigThatRunsAsync(string command)
    {
        await System.IO.File.WriteAllTextAsync(_scratch["agent"], $"#!/bin/sh\n{command}\n");
        System.IO.File.SetUnixFileMode(_scratch["agent"], UnixFileMode.UserRead | UnixFileMode.UserExecute);
        await WriteConfigAsync(
            ThreeNodeConfig.Replace("id: 3,", $"id: 3, fence: {{ agent: {_scratch["agent"]}, cuts: power }},", StringComparison.Ordinal));
    }

    [Fact]
    public async Task Node_add_accepts_host_names_in_its_arguments_and_in_the_file()
    {
        await WriteConfigAsync(ThreeNodeConfig.Replace("10.0.0.3", "n3.test", StringComparison.Ordinal));

        var run = await Run("node add n4 N4.test n4-b.test:7");

        Assert.Equal(0, run.ExitCode);
        Assert.Contains("[\"n4.test:5405\", \"n4-b.test:7\"]", await ReadConfigAsync(), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Node_add_does_not_copy_the_fence_device_of_another_node()
    {
        await WriteConfigAsync(
            ThreeNodeConfig.Replace("id: 3,", "id: 3, fence: { agent: fence_x, cuts: power, ip: bmc3 },", StringComparison.Ordinal));

        var run = await Run("node add n4 10.0.0.4 fd00::4");

        Assert.Equal(0, run.ExitCode);
        Assert.Single((await ReadConfigAsync()).Split('\n'), static line => line.Contains("bmc3", StringComparison.Ordinal));
    }

    [Fact]
    public async Task Node_add_assigns_the_next_id_and_the_shared_ports_and_lists_the_remaining_steps()
    {
        await WriteConfigAsync(ThreeNodeConfig);

        var run = await Run("node add n4 10.0.0.4 fd00::4");

        Assert.Equal((0, ""), (run.ExitCode, run.Error));
        Assert.Equal(
            ThreeNodeConfig + "  - { name: n4, id: 4, links: [\"10.0.0.4:5405\", \"[fd00::4]:5406\"] }\n", await ReadConfigAsync());
        Assert.Equal($"""
            added n4 (id 4, 10.0.0.4:5405 [fd00::4]:5406) to {ConfigPath}
            next:
              1. copy {ConfigPath} to n1 n2 n3 n4
              2. copy the key file web.key to n4 as well, with mode 0600
              3. start membershipd on n4 before the next step: if it is not running by then, the cluster loses quorum when any other node fails
              4. run once, on any node: mbr config reload

            """, run.Output);
    }

    [Fact]
    public async Task Node_remove_edits_the_file_and_lists_stopping_the_daemon_as_the_last_step()
    {
        await WriteConfigAsync(ThreeNodeConfig);

        var run = await Run("node remove 3 --json");

        Assert.Equal(0, run.ExitCode);
        Assert.EndsWith(
            "\"[fd00::2]:5406\"] }\n  # id 3 was n3: do not reuse it for another node\n", await ReadConfigAsync(),
            StringComparison.Ordinal);
        Assert.Equal("n3", run.Json.GetProperty("removed").GetProperty("name").GetString());
        Assert.Equal(
            [
                $"copy {ConfigPath} to n1 n2 n3", "run once, on any node: mbr config reload",
                "then stop n3, which no longer has a vote: systemctl disable --now membershipd",
            ],
            run.Json.GetProperty("next").EnumerateArray().Select(static step => step.GetString()));
    }

    [Theory]
    [Trait("Depth", "daemons")]
    [InlineData("node add n1 10.0.0.4 fd00::4", "there already is a node named n1")]
    [InlineData("node add n4 10.0.0.3 fd00::4 --id 2",
        "nodes[3].id is 2, which the node on line 5 already uses. Give each node a unique id. " +
        "nodes[3].links[0] is 10.0.0.3:5405, which is already used on line 6.")]
    [InlineData("node remove n3", "db can run only on n3; first change its key only, or remove it")]
    public async Task Invalid_change_is_rejected_with_the_daemon_error_and_nothing_is_written(string line, string message)
    {
        const string WithResource = ThreeNodeConfig + "resources:\n  - { name: db, type: process, command: [/x], only: [n3] }\n";
        await WriteConfigAsync(WithResource);

        var run = await Run(line);

        Assert.Equal(78, run.ExitCode);
        Assert.StartsWith(
            $"MB1608 {ConfigPath} was not changed, because the result would be invalid: {message}", run.Error, StringComparison.Ordinal);
        Assert.Equal(WithResource, await ReadConfigAsync());
        Assert.Equal([ConfigPath], Directory.GetFiles(_scratch.Folder));
    }

    [Fact]
    public async Task Existing_errors_in_the_file_are_not_blamed_on_the_change()
    {
        await WriteConfigAsync(ThreeNodeConfig + "quorom: {}\n");

        var run = await Run("node add n4 10.0.0.4 fd00::4");

        Assert.Equal(78, run.ExitCode);
        Assert.StartsWith(
            $"MB1607 cannot edit {ConfigPath}: it already has errors: quorom is not a known key.", run.Error,
            StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("node add n4 10.0.0.4", 64, "MB1017 n4 cannot be added: 1 address given, but the cluster has 2 links")]
    [InlineData("node add n4 10.0.0.4 host/4", 64, "\"host/4\" is not an address")]
    [InlineData("node add n4 10.4 fd00::4", 64, "\"10.4\" is not an address")]
    [InlineData("node add ../n4 10.0.0.4 fd00::4", 64, "MB1009")]
    [InlineData("node add n4 10.0.0.4 fd00::4 --id 0", 64, "MB1004")]
    [InlineData("node add n4 10.0.0.4 fd00::4 --votes 1000001", 64, "MB1004")]
    [InlineData("node remove n9", 4, "MB1013 node n9 not found; known nodes: n1, n2, n3")]
    public async Task Invalid_arguments_report_a_specific_error_and_exit_code(string line, int exitCode, string text)
    {
        await WriteConfigAsync(ThreeNodeConfig);

        var run = await Run(line);

        Assert.Equal(exitCode, run.ExitCode);
        Assert.Contains(text, run.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Node_add_requires_a_port_if_the_existing_nodes_use_different_ports()
    {
        await WriteConfigAsync(ThreeNodeConfig.Replace("10.0.0.2:5405", "10.0.0.2:5407", StringComparison.Ordinal));

        var withoutPort = await Run("node add n4 10.0.0.4 [fd00::4]");
        var withPort = await Run("node add n4 10.0.0.4:5408 [fd00::4]:5409");

        Assert.Contains(
            "different ports on link A (5405, 5407); specify a port, for example 10.0.0.4:5405", withoutPort.Error,
            StringComparison.Ordinal);
        Assert.Equal(0, withPort.ExitCode);
        Assert.Contains("[\"10.0.0.4:5408\", \"[fd00::4]:5409\"]", await ReadConfigAsync(), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Dry_run_shows_the_changed_lines_and_writes_nothing()
    {
        await WriteConfigAsync(ThreeNodeConfig);

        var run = await Run("node remove n2 --dry-run");

        Assert.Equal(
            "   5 -   - { name: n2, id: 2, links: [\"10.0.0.2:5405\", \"[fd00::2]:5406\"] }\n   5 +   # id 2 was n2: "
            + "do not reuse it for another node\n",
            run.Output);
        Assert.Equal(ThreeNodeConfig, await ReadConfigAsync());
    }

    [Fact]
    public async Task Edit_preserves_the_symlink_file_mode_byte_order_mark_and_line_endings()
    {
        var text = "\uFEFF" + ThreeNodeConfig.Replace("\n", "\r\n", StringComparison.Ordinal);
        await System.IO.File.WriteAllTextAsync(_scratch["real.yaml"], text);
        System.IO.File.SetUnixFileMode(_scratch["real.yaml"], (UnixFileMode)0b110_100_000);
        System.IO.File.CreateSymbolicLink(ConfigPath, "real.yaml");

        var run = await Run("node add n4 10.0.0.4 fd00::4");

        Assert.Equal(0, run.ExitCode);
        Assert.Equal("real.yaml", new FileInfo(ConfigPath).LinkTarget);
        Assert.Equal((UnixFileMode)0b110_100_000, System.IO.File.GetUnixFileMode(_scratch["real.yaml"]));
        var bytes = await System.IO.File.ReadAllBytesAsync(_scratch["real.yaml"]);
        Assert.Equal(
            text + "  - { name: n4, id: 4, links: [\"10.0.0.4:5405\", \"[fd00::4]:5406\"] }\r\n",
            System.Text.Encoding.UTF8.GetString(bytes));
    }

    [RootFact("changes the owner of the file")]
    [Trait("Depth", "daemons")]
    public async Task Edit_preserves_the_file_owner()
    {
        await WriteConfigThatRunsAsync($"chown 65534:65533 '{ConfigPath}'");

        var run = await Run("node add n4 10.0.0.4 fd00::4");

        Assert.Equal(0, run.ExitCode);
        using var stat = System.Diagnostics.Process.Start(
            new System.Diagnostics.ProcessStartInfo("stat", ["-c", "%u:%g", ConfigPath]) { RedirectStandardOutput = true })!;
        Assert.Equal("65534:65533\n", await stat.StandardOutput.ReadToEndAsync());
    }

    [Fact]
    public async Task Concurrently_modified_file_is_not_overwritten()
    {
        await WriteConfigThatRunsAsync($"echo '# mine' >> '{ConfigPath}'");
        var before = await ReadConfigAsync();

        var run = await Run("node add n4 10.0.0.4 fd00::4");

        Assert.Equal(75, run.ExitCode);
        Assert.Contains("MB1609", run.Error, StringComparison.Ordinal);
        Assert.Equal(before + "# mine\n", await ReadConfigAsync());
        Assert.Equal(2, Directory.GetFiles(_scratch.Folder).Length);   // Only the configuration file and the agent remain.
    }

    [Fact]
    public async Task Node_add_lists_certificate_steps_if_the_cluster_uses_TLS_or_a_witness()
    {
        await WriteConfigAsync(
            ThreeNodeConfig
            + "api: { tcp: \"10.0.0.0/24:7801\" }\nquorum: { witness: { address: \"w:5403\", algorithm: ffsplit, ca_file: "
            + "w/ca.pem, certificate_file: w/node.pem, key_file: w/node.key } }\n");

        var run = await Run("node add n4 10.0.0.4 fd00::4");

        Assert.Contains(
            "copy tls/ca.pem to n4, and issue its own tls/node.pem and tls/node.key: mbr ca issue n4 --node --san 10.0.0.4 --dir DIR\n",
            run.Output, StringComparison.Ordinal);
        Assert.Contains(
            "copy w/ca.pem to n4, and issue its own w/node.pem and w/node.key: mbr ca issue n4 --san membership://web/node/n4 --dir DIR\n",
            run.Output, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Missing_or_non_UTF8_file_is_reported()
    {
        await System.IO.File.WriteAllBytesAsync(_scratch["latin"], [0x63, 0xe9, 0x0a]);

        Assert.Contains("MB1603", (await Run("node remove n1")).Error, StringComparison.Ordinal);
        Assert.Contains(
            "it is not valid UTF-8", (await Run("node remove n1", _scratch["latin"])).Error,
            StringComparison.Ordinal);
    }
}
