namespace Membership.Cli.Tests;

/// <summary>Tests the commands that write and check key and configuration files, including that they never overwrite a file.</summary>
[Collection(NonParallelCollection.Name)]   // writes scripts and runs them
public sealed class KeyAndConfigFileTests : IDisposable
{
    private readonly ScratchDirectory _scratch = new();

    public void Dispose() => _scratch.Dispose();

    private static Task<MbrRun> Run(params string[] arguments) => MbrRun.RunWithDaemonsAsync(new FakeConnector(), arguments);

    [Fact]
    public async Task Config_init_accepts_host_names()
    {
        var run = await Run("config", "init", "--cluster", "web", "--out", _scratch.Folder, "--nodes", "n1=a.test,n2=10.0.0.2,n3=c.test:7");

        Assert.Equal(0, run.ExitCode);
        Assert.Contains("[\"a.test:5405\"]", await File.ReadAllTextAsync(_scratch["membership.yaml"]), StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_key_file_has_one_active_key_and_mode_0600()
    {
        var run = await Run("key", "generate", "--out", _scratch["web.key"]);

        Assert.Equal(0, run.ExitCode);
        Assert.Equal(UnixFileMode.UserRead | UnixFileMode.UserWrite, File.GetUnixFileMode(_scratch["web.key"]));
        var fields = ReadKeyLines(_scratch["web.key"]).Single().Split(' ');
        Assert.Equal(["1", "active"], fields[..2]);
        Assert.Equal(32, Convert.FromBase64String(fields[2]).Length);
        Assert.DoesNotContain(fields[2], run.Output, StringComparison.Ordinal);
    }

    [Fact]
    public async Task An_existing_file_is_never_overwritten()
    {
        await File.WriteAllTextAsync(_scratch["web.key"], "precious");

        var run = await Run("key", "generate", "--out", _scratch["web.key"]);

        Assert.Equal(74, run.ExitCode);
        Assert.Contains("MB1601", run.Error, StringComparison.Ordinal);
        Assert.Equal("precious", await File.ReadAllTextAsync(_scratch["web.key"]));
    }

    [Fact]
    public async Task Key_rotation_keeps_old_keys_accepted_and_assigns_the_next_id()
    {
        await Run("key", "generate", "--out", _scratch["1"]);
        await Run("key", "generate", "--out", _scratch["2"], "--accepted", _scratch["1"]);

        var run = await Run("key", "generate", "--out", _scratch["3"], "--accepted", _scratch["1"], _scratch["2"], "--json");

        Assert.Equal(3, run.Json.GetProperty("active").GetInt32());
        Assert.Equal(
            ["3 active", "1 accepted", "2 accepted"], ReadKeyLines(_scratch["3"]).Select(static line => line[..line.LastIndexOf(' ')]));
        Assert.Equal(ReadKeyLines(_scratch["1"]).Single().Split(' ')[2], ReadKeyLines(_scratch["3"])[1].Split(' ')[2]);
    }

    [Fact]
    public async Task Different_keys_with_the_same_id_are_rejected()
    {
        await Run("key", "generate", "--out", _scratch["1"]);
        await Run("key", "generate", "--out", _scratch["other"]);

        var merged = await Run("key", "generate", "--out", _scratch["2"], "--accepted", _scratch["1"], _scratch["other"]);
        var taken = await Run("key", "generate", "--out", _scratch["2"], "--accepted", _scratch["1"], "--id", "1");

        Assert.Equal((64, 64), (merged.ExitCode, taken.ExitCode));
        Assert.Contains("MB1010", merged.Error, StringComparison.Ordinal);
        Assert.False(File.Exists(_scratch["2"]));
    }

    [Theory]
    [InlineData("1 active", "expected three fields, found 2 fields")]
    [InlineData("0 active AAAA", "not a number from 1 to 255")]
    [InlineData("1 secret AAAA", "neither active nor accepted")]
    [InlineData("1 active AAAA", "not 32 bytes in base64")]
    public async Task Malformed_key_file_is_reported_with_its_line_number_but_without_the_secret(string line, string problem)
    {
        await File.WriteAllTextAsync(_scratch["old"], "# comment\n" + line + "\n");

        var run = await Run("key", "generate", "--out", _scratch["new"], "--accepted", _scratch["old"]);

        Assert.Equal(65, run.ExitCode);
        Assert.Contains($"MB1604 {_scratch["old"]}:2: ", run.Error, StringComparison.Ordinal);
        Assert.Contains(problem, run.Error, StringComparison.Ordinal);
        Assert.DoesNotContain("AAAA", run.Error, StringComparison.Ordinal);
        Assert.False(File.Exists(_scratch["new"]));
    }

    [Fact]
    public async Task Unreadable_or_unwritable_file_exits_74()
    {
        var read = await Run("key", "generate", "--out", _scratch["new"], "--accepted", _scratch["missing"]);
        var written = await Run("key", "generate", "--out", _scratch["no/such/folder"]);
        var shown = await Run("config", "show", _scratch["missing"]);

        Assert.Equal((74, 74, 74), (read.ExitCode, written.ExitCode, shown.ExitCode));
        Assert.Contains("MB1603", read.Error, StringComparison.Ordinal);
        Assert.Contains("MB1602", written.Error, StringComparison.Ordinal);
        Assert.Contains("MB1603", shown.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Config_init_writes_a_configuration_and_its_key()
    {
        var run = await Run(
            "config", "init", "--cluster", "web", "--out", _scratch.Folder, "--nodes",
            "n1=10.0.0.1:5405+[fd00::1]:5406,n2=10.0.0.2+[fd00::2]:5406");

        Assert.Equal(0, run.ExitCode);
        var text = await File.ReadAllTextAsync(_scratch["membership.yaml"]);
        Assert.Contains("\ncluster: \"web\"\n", text, StringComparison.Ordinal);
        Assert.Contains("\nkey_file: \"web.key\"\n", text, StringComparison.Ordinal);
        Assert.Contains("\nquorum: { mode: majority, wait_for_all: false }\n", text, StringComparison.Ordinal);
        Assert.EndsWith(
            "\nnodes:\n" +
            "  - { name: \"n1\", id: 1, links: [\"10.0.0.1:5405\", \"[fd00::1]:5406\"] }\n" +
            "  - { name: \"n2\", id: 2, links: [\"10.0.0.2:5405\", \"[fd00::2]:5406\"] }\n", text, StringComparison.Ordinal);
        Assert.Single(ReadKeyLines(_scratch["web.key"]));
    }

    [Fact]
    public async Task Config_init_writes_neither_file_when_one_exists()
    {
        await File.WriteAllTextAsync(_scratch["membership.yaml"], "");

        var run = await Run("config", "init", "--cluster", "web", "--out", _scratch.Folder, "--nodes", "n1=10.0.0.1");

        Assert.Equal(74, run.ExitCode);
        Assert.False(File.Exists(_scratch["web.key"]));
    }

    [Theory]
    [InlineData("n1", "the = between name and address is missing")]
    [InlineData("n 1=10.0.0.1", "the name must start with a letter or digit")]
    [InlineData("n1=ho/st:5405", "not an address")]
    [InlineData("n1=5", "not an address")]
    [InlineData("n1=10.0.0.1,n1=10.0.0.2", "the name n1 is used twice")]
    [InlineData("n1=10.0.0.1,n2=10.0.0.1", "10.0.0.1:5405 is used twice")]
    [InlineData("n1=10.0.0.1,n2=10.0.0.2+10.0.1.2", "2 links, but n1 has 1")]
    [InlineData("n1=10.0.0.1+10.0.0.2,n2=10.0.0.3", "1 link, but n1 has 2")]
    [InlineData("n1=192.168.010.020", "not an address")]
    [InlineData("n1=10.0.1", "not an address")]
    [InlineData("n1=0.0.0.0", "0.0.0.0 is the wildcard address")]
    [InlineData("n1=[fe80::1]:5405", "link-local")]
    [InlineData("n1=10.0.0.1,n2=fd00::2", "[fd00::2]:5405 is an IPv6 address, but 10.0.0.1:5405 of n1 is an IPv4 address")]
    [InlineData("n1=10.0.0.1+fd00::1,n2=10.0.0.2+10.0.1.2", "10.0.1.2:5405 is an IPv4 address")]
    [InlineData("n1=10.0.0.1,n2=127.0.0.2", "127.0.0.2:5405 is an IPv4 loopback address, but 10.0.0.1:5405 of n1 is an IPv4 address")]
    public async Task Invalid_node_list_is_rejected_with_the_reason(string nodes, string problem)
    {
        var run = await Run("config", "init", "--cluster", "web", "--out", _scratch.Folder, "--nodes", nodes);

        Assert.Equal(64, run.ExitCode);
        Assert.Contains("MB1007", run.Error, StringComparison.Ordinal);
        Assert.Contains(problem, run.Error, StringComparison.Ordinal);
        Assert.Empty(Directory.GetFiles(_scratch.Folder));
    }

    [Fact]
    public async Task Config_init_accepts_64_nodes_and_rejects_65()
    {
        static string Nodes(int count) =>
            string.Join(',', Enumerable.Range(1, count).Select(static number => $"n{number}=10.0.0.{number}"));

        var refused = await Run("config", "init", "--cluster", "web", "--out", _scratch.Folder, "--nodes", Nodes(65));
        var written = await Run("config", "init", "--cluster", "web", "--out", _scratch.Folder, "--nodes", Nodes(64));

        Assert.Equal((64, 0), (refused.ExitCode, written.ExitCode));
        Assert.Contains("a cluster can have at most 64 nodes", refused.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Key_generate_rejects_a_ninth_key()
    {
        var old = await Run("key", "generate", "--out", _scratch["1"]);
        for (var number = 2; number <= 8; number++)
            old = await Run("key", "generate", "--out", _scratch[$"{number}"], "--accepted", _scratch[$"{number - 1}"]);

        var run = await Run("key", "generate", "--out", _scratch["9"], "--accepted", _scratch["8"]);

        Assert.Equal((0, 64), (old.ExitCode, run.ExitCode));
        Assert.Contains("exceed the limit of 8 keys per cluster", run.Error, StringComparison.Ordinal);
        Assert.False(File.Exists(_scratch["9"]));
    }

    [Fact]
    public async Task Config_init_rejects_an_invalid_cluster_name()
    {
        var run = await Run("config", "init", "--cluster", "../x", "--out", _scratch.Folder, "--nodes", "n1=10.0.0.1");

        Assert.Equal(64, run.ExitCode);
        Assert.Contains("MB1009", run.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Config_check_needs_no_daemon_executable()
    {
        await File.WriteAllTextAsync(_scratch["c.yaml"], "cluster: web\nkey_file: k\nnodes: [{ name: n1, id: 0, links: [\"n1:1\"] }]\n");
        var setup = new MbrSetup(new FakeConnector()) { Environment = { ["MBR_DAEMON"] = _scratch["missing"] } };

        var check = await MbrRun.RunWithSetupAsync(setup, "config", "check", _scratch["c.yaml"]);

        Assert.Equal(78, check.ExitCode);
        Assert.StartsWith($"{_scratch["c.yaml"]}:3:25: nodes[0].id is 0", check.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Daemon_executable_is_found_in_the_directory_of_mbr()
    {
        await WriteFakeDaemonAsync("#!/bin/sh\necho found\n");

        var run = await MbrRun.RunWithSetupAsync(
            new MbrSetup(new FakeConnector()) { ProgramDirectory = _scratch.Folder }, "replay", "recording");

        Assert.Equal((0, "found\n"), (run.ExitCode, run.Output));
    }

    [Fact]
    public async Task Missing_or_non_executable_daemon_binary_is_reported()
    {
        await File.WriteAllTextAsync(_scratch["text"], "not a program");

        var missing = await MbrRun.RunWithSetupAsync(
            new MbrSetup(new FakeConnector()) { Environment = { ["MBR_DAEMON"] = _scratch["missing"] } }, "replay", "recording");
        var broken = await MbrRun.RunWithSetupAsync(
            new MbrSetup(new FakeConnector()) { Environment = { ["MBR_DAEMON"] = _scratch["text"] } }, "replay", "recording");

        Assert.Equal((74, 74), (missing.ExitCode, broken.ExitCode));
        Assert.Contains("MB1701", missing.Error, StringComparison.Ordinal);
        Assert.Contains("MB1702", broken.Error, StringComparison.Ordinal);
    }

    private static string[] ReadKeyLines(string file) => [.. File.ReadAllLines(file).Where(static line => !line.StartsWith('#'))];

    private async Task<string> WriteFakeDaemonAsync(string script)
    {
        var file = _scratch["membershipd"];
        await File.WriteAllTextAsync(file, script);
        File.SetUnixFileMode(file, UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute);
        return file;
    }
}
