using Membership.Cli.Tests.Report;

namespace Membership.Cli.Tests;

/// <summary>Plants a password in every key that may hold one, and looks for it in the commands that read a file.</summary>
public sealed class PlantedPasswordTests : IDisposable
{
    private const string Password = "Planted7";

    private const string Configuration = $$"""
        cluster: web   # the old password: {{Password}}
        key_file: web.key
        nodes:
          - { name: n1, id: 1, links: ["10.0.0.1:5405"] }
          - { name: n2, id: 2, links: ["10.0.0.2:5405"] }
          - { name: n3, id: 3, links: ["10.0.0.3:5405"] }
          - { name: n4, id: 4, links: ["10.0.0.4:5405"], fence: { agent: /opt/pdu, cuts: power, snmp_pass: {{Password}} } }
        quorum:
          witness:
            { address: "w:5403", algorithm: lms, ca_file: a, certificate_file: b, key_file: c, heuristics: ["/bin/x --token {{Password}}"] }
        resources:
          - { name: a, type: process, command: [/bin/x, --password, {{Password}}], environment: { PGPASSWORD: {{Password}} } }
          - { name: b, type: script, script: x, arguments: [--secret={{Password}}], check_command: [/bin/x, "db://u:{{Password}}@h"] }
          - { name: c, type: hook, started: [/bin/x, --api-key, {{Password}}], probes: ["/bin/x password={{Password}}"] }
          - { name: d, type: systemd, unit: x, health: { http: "http://u:{{Password}}@h/?k={{Password}}" } }
          - { name: e, type: mount, device: "h:/x", at: /srv/x, options: [password={{Password}}] }
          - { name: f, type: ocf, agent: "absent:x", parameters: { db_passwd: {{Password}} } }
          - { name: g, type: container, image: x, arguments: [--env=MYSQL_PWD={{Password}}] }
          - { name: h, type: ip, address: 10.0.0.100 }
          - { name: i, type: balancer, with: h, ports: 80, servers: [10.0.0.9], health: { http: "/ready?token={{Password}}" } }
          - name: j
            type: postgresql
            copies: [n1, n2]
            data: /srv/db
            replication: { secret_file: db.secret }
            parameters: { archive_command: "PGPASSWORD={{Password}} /bin/x %p" }

        """;

    private readonly ScratchDirectory _scratch = new();

    public void Dispose() => _scratch.Dispose();

    [Theory]
    [InlineData("config show FILE")]
    [InlineData("config show FILE --effective")]
    [InlineData("config show FILE --effective --json")]
    [InlineData("node remove n4 --dry-run --config FILE")]
    [InlineData("node remove n4 --dry-run --json --config FILE")]
    public async Task Valid_file_is_shown_without_its_passwords(string line)
    {
        var run = await RunAsync(Configuration.Replace("algorithm: lms", "algorithm: lms, votes: 2", StringComparison.Ordinal), line);

        Assert.True(run.ExitCode == 0, run.Error);
        Assert.Contains("(hidden)", run.Output, StringComparison.Ordinal);
        Assert.DoesNotContain(Password, run.Output + run.Error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("config check FILE", "/bin/x", "x")]
    [InlineData("config check FILE --json", "/bin/x", "x")]
    [InlineData("config check FILE", "--env=", "-e")]
    [InlineData("config check FILE", "options: [", "options: [-")]
    [InlineData("config check FILE", $"{{ PGPASSWORD: {Password} }}", $"PGPASSWORD={Password}")]
    [InlineData("config check FILE --json", "{ PGPASSWORD: ", "{ PGPASSWORD=")]
    [InlineData("config show FILE", "nodes:", "nodes: [")]
    public async Task Invalid_file_is_reported_without_its_passwords(string line, string right, string wrong)
    {
        var run = await RunAsync(Configuration.Replace(right, wrong, StringComparison.Ordinal), line);

        Assert.Contains("(hidden)", run.Output + run.Error, StringComparison.Ordinal);
        Assert.DoesNotContain(Password, run.Output + run.Error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("*")]
    [InlineData("&")]
    [InlineData("!")]
    public async Task Unquoted_password_that_starts_with_a_YAML_indicator_is_not_repeated(string indicator)
    {
        var run = await RunAsync($"PGPASSWORD: {indicator}{Password}\n", "config check FILE");

        Assert.Contains($"({indicator}) is not allowed", run.Output + run.Error, StringComparison.Ordinal);
        Assert.DoesNotContain(Password, run.Output + run.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Shown_file_is_recognized_as_lacking_its_passwords()
    {
        var shown = (await RunAsync(Configuration, "config show FILE")).Output;

        var run = await RunAsync(shown, "config check FILE");

        Assert.Contains(":7:1: this line contains (hidden)", run.Output + run.Error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("--password, ", "")]
    [InlineData("/bin/x", "x")]
    [InlineData("--env=MYSQL_PWD=", "-p")]
    [InlineData("{ PGPASSWORD: ", "{ X")]
    [InlineData("command: [/bin/x, --password, ", "comand: [")]
    [InlineData("type: process", $"type: process, -p{Password}")]
    [InlineData("type: process", $"type: process, health: x -p{Password}")]
    [InlineData("type: process", "type: proces")]
    [InlineData("snmp_pass", "community")]
    [InlineData("the old password: ", "")]
    [InlineData("key_file: web.key", $"key_file: >- # {Password}\n  web.key")]
    [InlineData("quorum:", $"telemetry: {{ otlp: \"https://h/{Password}\" }}\nquorum:")]
    [InlineData("quorum:", $"alerts: [{{ name: a, url: \"https://h/{Password}\", headers: {{ A: {Password} }} }}]\nquorum:")]
    [InlineData("resources:", "---\nresources:")]
    [InlineData("nodes:", "nodes: [")]
    public async Task Report_has_no_password_in_any_file(string usual, string changed)
    {
        await File.WriteAllTextAsync(_scratch["m.yaml"], Configuration.Replace(usual, changed, StringComparison.Ordinal));
        UnpackedReport.InstallJournal(_scratch,
        [
            ("membershipd", $"membershipd[5004] Node 1: resource a failed on this node: {Password}"),
            ("membershipd", $"membershipd[2124] heuristics: /bin/x {Password} failed"),
            ("membershipd", $"m.yaml:3:1: {Password} is not a number"),
            ("membership-keeper", $"a: {Password}"),
        ]);

        var report = await UnpackedReport.CreateAsync(_scratch, new FakeConnector());

        Assert.Contains("5004 (hidden)", report.Files["journal.txt"], StringComparison.Ordinal);
        Assert.All(report.Files.Values.Append(report.Run.Output), text => Assert.DoesNotContain(Password, text, StringComparison.Ordinal));
    }

    private async Task<MbrRun> RunAsync(string configuration, string line)
    {
        await File.WriteAllTextAsync(_scratch["m.yaml"], configuration);
        return await MbrRun.RunWithSetupAsync(
            new MbrSetup(new FakeConnector()), line.Replace("FILE", _scratch["m.yaml"], StringComparison.Ordinal).Split(' '));
    }
}
