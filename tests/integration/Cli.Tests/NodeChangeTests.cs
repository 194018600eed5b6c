namespace Membership.Cli.Tests;

/// <summary>Tests <c>mbr node add</c> and <c>mbr node remove</c> on real files, validated by the daemon's configuration check.</summary>
public sealed class NodeChangeTests : IDisposable
{
    private const string Three = """
        cluster: web   # ours
        key_file: web.key
        nodes:
          - { name: n1, id: 1, links: ["10.0.0.1:5405", "[fd00::1]:5406"] }
          - { name: n2, id: 2, links: ["10.0.0.2:5405", "[fd00::2]:5406"] }
          - { name: n3, id: 3, links: ["10.0.0.3:5405", "[fd00::3]:5406"] }

        """;

    private readonly Scratch _scratch = new();

    private string File => _scratch["membership.yaml"];

    public void Dispose() => _scratch.Dispose();

    private static Task<MbrRun> Type(string daemon, string line, string file) => MbrRun.With(
        new MbrSetup(new FakeConnector()) { Environment = { ["MBR_DAEMON"] = daemon }, Time = TimeProvider.System }, [.. line.Split(' '), "--config", file]);

    private Task<MbrRun> Run(string line) => Type(SourceTree.Daemon, line, File);

    private Task Write(string text) => System.IO.File.WriteAllTextAsync(File, text);

    private Task<string> Read() => System.IO.File.ReadAllTextAsync(File);

    // Writes a fake daemon whose configuration check always passes, for tests that do not depend on the real check.
    private async Task<string> Agreeing(string more = "")
    {
        await System.IO.File.WriteAllTextAsync(_scratch["yes"], $$"""
            #!/bin/sh
            {{more}}
            echo '{"mistakes":[],"warnings":[]}'

            """);
        System.IO.File.SetUnixFileMode(_scratch["yes"], UnixFileMode.UserRead | UnixFileMode.UserExecute);
        return _scratch["yes"];
    }

    [Fact]
    public async Task A_node_is_added_with_the_next_id_and_the_ports_of_the_others_and_the_steps_that_are_left_are_named()
    {
        await Write(Three);

        var run = await Run("node add n4 10.0.0.4 fd00::4");

        Assert.Equal((0, ""), (run.ExitCode, run.Error));
        Assert.Equal(Three + "  - { name: n4, id: 4, links: [\"10.0.0.4:5405\", \"[fd00::4]:5406\"] }\n", await Read());
        Assert.Equal($"""
            added n4 (id 4, 10.0.0.4:5405 [fd00::4]:5406) to {File}
            next:
              1. copy {File} to n1 n2 n3 n4
              2. copy the key file web.key to n4 as well, with mode 0600
              3. start membershipd on n4 before the next step: if it is not running by then, the cluster loses quorum when any other node fails
              4. run once, on any node: mbr config reload

            """, run.Output);
    }

    [Fact]
    public async Task A_node_is_removed_and_its_daemon_stopped_last()
    {
        await Write(Three);

        var run = await Type(await Agreeing(), "node remove 3 --json", File);

        Assert.Equal(0, run.ExitCode);
        Assert.EndsWith("\"[fd00::2]:5406\"] }\n  # id 3 was n3: do not reuse it for another node\n", await Read(), StringComparison.Ordinal);
        Assert.Equal("n3", run.Json.GetProperty("removed").GetProperty("name").GetString());
        Assert.Equal(
            [$"copy {File} to n1 n2 n3", "run once, on any node: mbr config reload", "then stop n3, which no longer has a vote: systemctl disable --now membershipd"],
            run.Json.GetProperty("next").EnumerateArray().Select(static step => step.GetString()));
    }

    [Theory]
    [InlineData("node add n1 10.0.0.3 fd00::4 --id 2",
        "nodes[3].name is n1, which the node on line 4 already uses. Give each node a unique name. nodes[3].id is 2, which the node on line 5 already uses. Give each node a unique id. " +
        "nodes[3].links[0] is 10.0.0.3:5405, which is already used on line 6.")]
    [InlineData("node remove n3", "resources[0].only[0] is n3, which is not a configured node")]
    public async Task What_the_daemon_would_refuse_is_refused_in_its_words_and_nothing_is_written(string line, string sentence)
    {
        const string WithResource = Three + "resources:\n  - { name: db, type: process, command: [/x], only: [n3] }\n";
        await Write(WithResource);

        var run = await Run(line);

        Assert.Equal(78, run.ExitCode);
        Assert.StartsWith($"MB1608 {File} was not changed, because the result would be invalid: {sentence}", run.Error, StringComparison.Ordinal);
        Assert.Equal(WithResource, await Read());
        Assert.Equal([File], Directory.GetFiles(_scratch.Folder));
    }

    [Fact]
    public async Task Mistakes_that_were_there_before_are_not_blamed_on_the_change()
    {
        await Write(Three);
        var daemon = await Agreeing("""f=${1#*=}; echo "{\"mistakes\":[{\"file\":\"$f\",\"line\":9,\"path\":\"quorom\",\"text\":\"is no option.\"}],\"warnings\":[]}"; exit 78""");

        var run = await Type(daemon, "node add n4 10.0.0.4 fd00::4", File);

        Assert.Equal(78, run.ExitCode);
        Assert.StartsWith($"MB1607 cannot edit {File}: it already has errors: quorom is no option\n", run.Error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("node add n4 10.0.0.4", 64, "MB1017 n4 cannot be added: 1 address given, but the cluster has 2 links")]
    [InlineData("node add n4 10.0.0.4 host4", 64, "\"host4\" is not an address")]
    [InlineData("node add n4 10.4 fd00::4", 64, "\"10.4\" is not an address")]
    [InlineData("node add ../n4 10.0.0.4 fd00::4", 64, "MB1009")]
    [InlineData("node add n4 10.0.0.4 fd00::4 --id 0", 64, "MB1004")]
    [InlineData("node add n4 10.0.0.4 fd00::4 --votes 1000001", 64, "MB1004")]
    [InlineData("node remove n9", 4, "MB1013 node n9 not found; known nodes: n1, n2, n3")]
    public async Task A_wrong_command_line_says_what_is_wrong(string line, int exitCode, string text)
    {
        await Write(Three);

        var run = await Run(line);

        Assert.Equal(exitCode, run.ExitCode);
        Assert.Contains(text, run.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Where_the_ports_differ_the_new_one_is_asked_for()
    {
        await Write(Three.Replace("10.0.0.2:5405", "10.0.0.2:5407", StringComparison.Ordinal));
        var daemon = await Agreeing();

        var guessed = await Type(daemon, "node add n4 10.0.0.4 [fd00::4]", File);
        var said = await Type(daemon, "node add n4 10.0.0.4:5408 [fd00::4]:5409", File);

        Assert.Contains("different ports on link A (5405, 5407); specify a port, for example 10.0.0.4:5405", guessed.Error, StringComparison.Ordinal);
        Assert.Equal(0, said.ExitCode);
        Assert.Contains("[\"10.0.0.4:5408\", \"[fd00::4]:5409\"]", await Read(), StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_dry_run_shows_the_lines_and_writes_nothing()
    {
        await Write(Three);

        var run = await Type(await Agreeing(), "node remove n2 --dry-run", File);

        Assert.Equal("   5 -   - { name: n2, id: 2, links: [\"10.0.0.2:5405\", \"[fd00::2]:5406\"] }\n   5 +   # id 2 was n2: do not reuse it for another node\n", run.Output);
        Assert.Equal(Three, await Read());
    }

    [Fact]
    public async Task Link_mode_mark_and_line_ends_of_the_file_stay()
    {
        var text = "\uFEFF" + Three.Replace("\n", "\r\n", StringComparison.Ordinal);
        await System.IO.File.WriteAllTextAsync(_scratch["real.yaml"], text);
        System.IO.File.SetUnixFileMode(_scratch["real.yaml"], (UnixFileMode)0b110_100_000);
        System.IO.File.CreateSymbolicLink(File, "real.yaml");

        var run = await Type(await Agreeing(), "node add n4 10.0.0.4 fd00::4", File);

        Assert.Equal(0, run.ExitCode);
        Assert.Equal("real.yaml", new FileInfo(File).LinkTarget);
        Assert.Equal((UnixFileMode)0b110_100_000, System.IO.File.GetUnixFileMode(_scratch["real.yaml"]));
        var bytes = await System.IO.File.ReadAllBytesAsync(_scratch["real.yaml"]);
        Assert.Equal(text + "  - { name: n4, id: 4, links: [\"10.0.0.4:5405\", \"[fd00::4]:5406\"] }\r\n", System.Text.Encoding.UTF8.GetString(bytes));
    }

    [RootFact("changes the owner of the file")]
    public async Task The_owner_of_the_file_stays()
    {
        await Write(Three);

        var run = await Type(await Agreeing($"chown 65534:65533 '{File}'"), "node add n4 10.0.0.4 fd00::4", File);

        Assert.Equal(0, run.ExitCode);
        using var stat = System.Diagnostics.Process.Start(new System.Diagnostics.ProcessStartInfo("stat", ["-c", "%u:%g", File]) { RedirectStandardOutput = true })!;
        Assert.Equal("65534:65533\n", await stat.StandardOutput.ReadToEndAsync());
    }

    [Fact]
    public async Task A_file_that_somebody_changed_meanwhile_is_not_overwritten()
    {
        await Write(Three);

        var run = await Type(await Agreeing($"echo '# mine' >> '{File}'"), "node add n4 10.0.0.4 fd00::4", File);

        Assert.Equal(75, run.ExitCode);
        Assert.Contains("MB1609", run.Error, StringComparison.Ordinal);
        Assert.Equal(Three + "# mine\n", await Read());
        Assert.Equal(2, Directory.GetFiles(_scratch.Folder).Length);   // Only the configuration file and the fake daemon remain.
    }

    [Fact]
    public async Task Certificates_are_named_where_the_cluster_has_them()
    {
        await Write(Three + "api: { tcp: \"10.0.0.0/24:7801\" }\nquorum: { witness: { address: \"w:5403\", algorithm: ffsplit, ca_file: w/ca.pem, certificate_file: w/node.pem, key_file: w/node.key } }\n");

        var run = await Type(await Agreeing(), "node add n4 10.0.0.4 fd00::4", File);

        Assert.Contains("copy tls/ca.pem to n4, and issue its own tls/node.pem and tls/node.key: mbr ca issue n4 --node --san 10.0.0.4 --dir DIR\n", run.Output, StringComparison.Ordinal);
        Assert.Contains("copy w/ca.pem to n4, and issue its own w/node.pem and w/node.key: mbr ca issue n4 --san membership://web/node/n4 --dir DIR\n", run.Output, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_file_that_is_missing_or_no_text_says_so()
    {
        await System.IO.File.WriteAllBytesAsync(_scratch["latin"], [0x63, 0xe9, 0x0a]);

        Assert.Contains("MB1603", (await Run("node remove n1")).Error, StringComparison.Ordinal);
        Assert.Contains("it is not valid UTF-8", (await Type(SourceTree.Daemon, "node remove n1", _scratch["latin"])).Error, StringComparison.Ordinal);
    }
}
