using Membership.Cli.Report;
using Membership.V1;

namespace Membership.Cli.Tests.Report;

/// <summary>Tests the archive of <c>mbr report</c>, above all on a node that is broken.</summary>
public sealed class ReportTests : IDisposable
{
    private const string Configuration = """
        cluster: web   # a comment
        key_file: web.key
        nodes:
          - { name: n1, id: 1, links: ["127.0.0.1:5405"] }
        resources:
          - name: a
            type: process
            command: [/bin/x, -v]
            health: { tcp: "127.0.0.1:80" }

        """;

    private readonly ScratchDirectory _scratch = new();

    public ReportTests() => File.WriteAllText(_scratch["m.yaml"], Configuration);

    public void Dispose() => _scratch.Dispose();

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Report_has_every_part_with_and_without_quorum(bool isQuorate)
    {
        await MbrRun.RunWithDaemonsAsync(new FakeConnector(), "key", "generate", _scratch["web.key"]);
        UnpackedReport.InstallJournal(_scratch, [("init", "Started membershipd.service.")]);
        var daemon = CreateDaemon();
        daemon.Status!.Quorate = isQuorate;
        daemon.ConfigurationResponses.Enqueue(new GetConfigurationResponse());

        var report = await UnpackedReport.CreateAsync(_scratch, FakeConnector.ForDaemon(daemon));

        Assert.False(report.Run.Output.Contains("missing", StringComparison.Ordinal), report.Run.Output);
        Assert.Equal(
            "README.txt SHA256SUMS config-check.txt config-diff.json config.yaml decisions.jsonl doctor.json fence-devices.json "
            + "fence-history.json history.json journal.txt links.json quorum.json resources.json status.json status.txt views.json",
            string.Join(' ', report.Files.Keys.Order(StringComparer.Ordinal)));
        Assert.Equal("{}\n", report.Files["decisions.jsonl"]);
        Assert.Equal(
            Configuration.Replace("# a comment", "", StringComparison.Ordinal)
                .Replace("/bin/x, -v", "(hidden), (hidden)", StringComparison.Ordinal),
            report.Files["config.yaml"]);
        Assert.Contains("timing.token = ", report.Files["config-check.txt"], StringComparison.Ordinal);
    }

    [Fact]
    public async Task Archive_is_private_and_overwrites_nothing()
    {
        await UnpackedReport.CreateAsync(_scratch, new FakeConnector());
        await File.WriteAllTextAsync(_scratch["r.tar.gz"], "mine");

        var again = await MbrRun.RunWithSetupAsync(
            UnpackedReport.CreateSetup(_scratch, new FakeConnector()), UnpackedReport.GetArguments(_scratch));

        Assert.Equal(UnixFileMode.UserRead | UnixFileMode.UserWrite, File.GetUnixFileMode(_scratch["r.tar.gz"]));
        Assert.Equal((74, "mine"), (again.ExitCode, await File.ReadAllTextAsync(_scratch["r.tar.gz"])));
    }

    [Fact]
    public async Task Host_without_a_daemon_a_configuration_and_journalctl_still_gets_an_archive()
    {
        File.Delete(_scratch["m.yaml"]);

        var report = await UnpackedReport.CreateAsync(_scratch, new FakeConnector());

        report.AssertMissing("status.json", "MB1201");
        report.AssertMissing("config.yaml", _scratch["m.yaml"]);
        report.AssertMissing("config-check.txt", "does not exist");
        report.AssertMissing("journal.txt", "journalctl");
        Assert.Contains("MB1201", report.Files["doctor.json"], StringComparison.Ordinal);
    }

    [Fact]
    public async Task Frozen_daemon_is_reported_with_the_local_parts()
    {
        var setup = UnpackedReport.CreateSetup(_scratch, new UnresponsiveConnector()) with { Time = TimeProvider.System };

        var report = UnpackedReport.Read(
            _scratch, await MbrRun.RunWithSetupAsync(setup, [.. UnpackedReport.GetArguments(_scratch), "--timeout", "1ms"]));

        report.AssertMissing("history.json", "MB1206");
        Assert.Contains("cluster: web", report.Files["config.yaml"], StringComparison.Ordinal);
    }

    [Fact]
    public async Task Daemon_that_cannot_withhold_output_is_not_asked()
    {
        var daemon = new FakeDaemon { Status = SampleClusterStatuses.Healthy(), OnWhoAmI = static _ => new WhoAmIResponse() };

        var report = await UnpackedReport.CreateAsync(_scratch, FakeConnector.ForDaemon(daemon));

        report.AssertMissing("status.json", "leaving out the output of programs");
        Assert.DoesNotContain("status.json", report.Files.Keys);
    }

    [Fact]
    public async Task Refused_command_costs_only_its_own_part()
    {
        var daemon = CreateDaemon();
        daemon.Machines = null;

        var run = await MbrRun.RunWithSetupAsync(
            UnpackedReport.CreateSetup(_scratch, FakeConnector.ForDaemon(daemon)), [.. UnpackedReport.GetArguments(_scratch), "--json"]);

        Assert.Contains(run.Json.GetProperty("missing").EnumerateArray(), each => $"{each.GetProperty("part")}" == "fence-devices.json");
        Assert.Contains("history.json", UnpackedReport.Read(_scratch, run).Files.Keys);
    }

    [Theory]
    [InlineData(0, "echo 'Hint: ...' >&2; echo insufficient permissions >&2; exit 1", "insufficient permissions")]
    [InlineData(0, "echo '-- No entries --'", "no entries")]
    [InlineData(1, "printf '{\"MESS'; exit 9", "exited with code 9")]
    [InlineData(JournalReader.EntriesMax, "", "only the last 20000 entries")]
    public async Task Incomplete_journal_is_kept_and_explained(int count, string script, string reason)
    {
        UnpackedReport.InstallJournal(_scratch, Enumerable.Repeat<(string, object)>(("init", "Started."), count), script);

        var report = await UnpackedReport.CreateAsync(_scratch, new FakeConnector());

        report.AssertMissing("journal.txt", reason);
        Assert.Equal(count, report.Files.GetValueOrDefault("journal.txt", "").Count('\n'));
    }

    [Fact]
    public async Task Journal_keeps_only_the_texts_that_cannot_quote_a_program()
    {
        UnpackedReport.InstallJournal(_scratch,
        [
            ("init", "membershipd.service: Main process exited, code=killed, status=9/KILL"),
            ("membershipd", "membershipd[1003] node 1: no token"),
            ("membershipd", "2026-01-02T12:00:00.123Z warn: membershipd[2001] node 1: not quorate"),
            ("membershipd", "membershipd[5004] Node 1: resource a failed on this node: at Membership.Output"),
            ("membershipd", "membershipd[6920] failed. System.FormatException: 'x'    at Membership.Daemon.A.<B>d__1.C(String x)"),
            ("membershipd", "   at Membership.Daemon.A.B()"),
            ("membershipd", "membershipd[1500] an event of a later release"),
            ("membershipd", new List<int> { 27, 120 }),
            ("membership-keeper", "membershipd[1003] the output of a program"),
        ]);

        var journal = (await UnpackedReport.CreateAsync(_scratch, new FakeConnector())).Files["journal.txt"];

        Assert.Equal(
            """
            systemd[1] <4> membershipd.service: Main process exited, code=killed, status=9/KILL
            membershipd.service[70] <4> 1003 node 1: no token
            membershipd.service[70] <4> 2001 node 1: not quorate
            membershipd.service[70] <4> 5004 (hidden)
            membershipd.service[70] <4> 6920 (hidden) System.FormatException at Membership.Daemon.A.<B>d__1.C
            membershipd.service[70] <4> (hidden) at Membership.Daemon.A.B
            membershipd.service[70] <4> 1500 (hidden)
            membershipd.service[70] <4> (hidden)
            membership-keeper.service[70] <4> (hidden)

            """,
            journal.Replace("2026-01-02T12:00:00.123Z ", "", StringComparison.Ordinal));
    }

    private static FakeDaemon CreateDaemon() => new()
    {
        Status = SampleClusterStatuses.Healthy(),
        Machines = new MachineTable(),
        OnGetHistory = static _ => new GetHistoryResponse(),
    };
}
