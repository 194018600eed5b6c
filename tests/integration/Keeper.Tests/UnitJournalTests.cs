using Membership.Keeper.Systemd;

namespace Membership.Keeper.Tests;

/// <summary>Tests that the reason of a failed unit quotes the unit's own journal.</summary>
[Collection(nameof(RealTimeWindows))]
public class UnitJournalTests
{
    // journald attributes a line by its sender's cgroup, so the sender must not exit before the line is processed.
    private const string Service = "[Service]\nStandardOutput=journal\nStandardError=journal\n";

    [SystemdFact]
    [Trait("Depth", "daemons")]
    public async Task Start_failure_and_later_failure_quote_only_the_lines_of_their_own_run()
    {
        using var systemd = await PrivateSystemd.StartAsync(
            "web.service",
            Service + "ExecStartPre=/bin/sh -c \"echo 6; echo 7; echo 8; echo 9; echo unknown directive gzipp; "
            + "echo test failed; journalctl --sync; exit 1\"\n"
            + "ExecStart=/bin/sleep 1000\n", withJournal: true);
        await using var keeper = await KeeperHarness.StartAsync(wrapperCommand: systemd.WrapperCommand);
        await using var daemon = await keeper.ConnectDaemonAsync();

        await daemon.StartResourceAsync("web", 1, """{"unit":"web.service"}""", type: "systemd");
        Assert.Equal(
            "unit web.service failed to start: it is failed (exit-code); journal: 7 | 8 | 9 | unknown directive gzipp | test failed",
            (await daemon.WaitForStoppedAsync(1)).Reason);

        systemd.AddUnit(
            "web.service",
            Service + "ExecStartPre=/bin/sh -c \"echo out of memory; journalctl --sync\"\nExecStart=/bin/sleep 1000\n");
        await daemon.StartResourceAsync("web", 2, """{"unit":"web.service","check_interval_ms":50}""", type: "systemd");
        await daemon.WaitForRunningAsync(2);
        systemd.Systemctl("kill", "--signal=SIGKILL", "web.service");
        Assert.Equal("unit web.service is failed (signal); journal: out of memory", (await daemon.WaitForStoppedAsync(2)).Reason);
        Assert.Contains("⟦out of memory⟧", daemon.MarkedEvents, StringComparison.Ordinal);
    }

    [Fact]
    public void Only_the_newest_lines_that_fit_are_quoted_as_printable_text()
    {
        var longLine = new string('x', 50_000);

        Assert.Equal(@"2 | 3 | 4 | 5 | \u{1b}[2J", UnitJournal.JoinLastLines("1\n2\n3\n\n4\n5\n\u001b[2J\n"));
        Assert.Equal($"{longLine[..300]}... | last", UnitJournal.JoinLastLines($"first\n{longLine}\n{longLine}\nlast\n"));
    }

    [Theory]
    [InlineData("See \"systemctl status a.service\" and \"journalctl -xeu a.service\" for details.", "")]
    [InlineData("A dependency job for a.service failed. See 'journalctl -xe' for details.", "A dependency job for a.service failed")]
    [InlineData("Failed to start a.service: Unit a.service is masked.", null)]
    public void Advice_to_run_journalctl_is_removed(string line, string? rest) =>
        Assert.Equal(rest, SystemdService.RemoveJournalHint(line));
}
