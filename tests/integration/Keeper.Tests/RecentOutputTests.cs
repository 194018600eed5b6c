using Membership.KeeperContract;

namespace Membership.Keeper.Tests;

/// <summary>Tests that a keeper returns the output of the current run, and of the run that failed last.</summary>
[Collection(nameof(RealTimeWindows))]
[Trait("Depth", "daemons")]
public class RecentOutputTests
{
    [Fact]
    public async Task Failed_run_keeps_its_output_while_a_later_one_runs_and_after_its_secret_has_changed()
    {
        await using var keeper = await KeeperHarness.StartAsync();
        await using var daemon = await keeper.ConnectDaemonAsync();
        var file = await WriteSecretAsync(keeper, "first-value");
        var environment = $$""" ,"environment":{"DB":"${secret_file:{{file}}}"} """;

        await daemon.StartShellProcessAsync("web", 1, "echo starting; echo $DB refused >&2; printf bye; exit 1", environment);
        await daemon.WaitForStoppedAsync(1);
        await WriteSecretAsync(keeper, "other-value");
        await daemon.StartShellProcessAsync("web", 2, "printf 'using %s\\nhalf a line' $DB; exec sleep 1000", environment);

        await WaitForLinesAsync(keeper, "using (hidden)");
        Assert.Equal(["starting", "(hidden) refused", "bye"], (await ReadAsync(keeper, failed: true)).Lines);
    }

    [Fact]
    public async Task Script_whose_start_fails_after_a_flood_has_its_last_lines()
    {
        await using var keeper = await KeeperHarness.StartAsync();
        await using var daemon = await keeper.ConnectDaemonAsync();
        var script = await keeper.WriteExecutableAsync("service", """
            #!/bin/sh
            case "$1" in
                start) seq 500000; exit 1 ;;
                status) exit 3 ;;
            esac
            """);

        await daemon.StartResourceAsync("web", 1, $$"""{"script":"{{script}}"}""", type: "script");
        await daemon.WaitForStoppedAsync(1);

        Assert.Equal(Enumerable.Range(499_981, 20).Select(static each => $"{each}"), (await ReadAsync(keeper, failed: true)).Lines);
    }

    [Fact]
    public async Task Keeper_that_has_not_seen_the_failure_reports_that()
    {
        await using var keeper = await KeeperHarness.StartAsync();

        Assert.Equal("the keeper has no record of the failed run", (await ReadAsync(keeper, failed: true)).Error);
    }

    [Fact]
    public async Task Agent_has_its_output_without_the_content_of_its_secret_file()
    {
        await using var ocf = await OcfHarness.StartAsync();
        ocf.Write("secret", "hunter2-hunter2\n");
        ocf.Override("start", """
            echo "cannot log in with $OCF_RESKEY_password"
            exit 1
            """);

        await ocf.StartResourceAsync($$$"""{"secret_files":{"password":"{{{ocf.PathOf("secret")}}}"}}""");
        var name = (await ocf.Daemon.WaitForStoppedAsync(1)).Name;

        var lines = (await ocf.Daemon.ReadOutputAsync(name, failed: true)).Lines;
        Assert.Contains("cannot log in with (hidden)", lines);
    }

    [SystemdFact]
    public async Task Unit_has_the_journal_of_its_own_run()
    {
        // journald attributes a line by its sender's cgroup, so the sender must not exit before the line is processed.
        static string CreateUnit(string script) =>
            "[Service]\nStandardOutput=journal\nStandardError=journal\n"
            + $"ExecStartPre=/bin/sh -c \"{script}\"\nExecStart=/bin/sleep 1000\n";
        using var systemd = await PrivateSystemd.StartAsync(
            "web.service", CreateUnit("echo one; echo password=tr0ub4dor; journalctl --sync; exit 1"), withJournal: true);
        await using var keeper = await KeeperHarness.StartAsync(wrapperCommand: systemd.WrapperCommand);
        await using var daemon = await keeper.ConnectDaemonAsync();

        await daemon.StartResourceAsync("web", 1, """{"unit":"web.service"}""", type: "systemd");
        await daemon.WaitForStoppedAsync(1);
        systemd.AddUnit("web.service", CreateUnit("echo two; journalctl --sync"));
        await daemon.StartResourceAsync("web", 2, """{"unit":"web.service"}""", type: "systemd");
        await daemon.WaitForRunningAsync(2);

        string[] printed = ["one", "password=(hidden)", "two"];
        Assert.Equal(printed[..2], (await ReadAsync(keeper, failed: true)).Lines.Where(printed.Contains));
        Assert.Equal(printed[2..], (await ReadAsync(keeper, failed: false)).Lines.Where(printed.Contains));
    }

    private static async Task<string> WriteSecretAsync(KeeperHarness keeper, string secret)
    {
        var path = Path.Combine(keeper.Directory, "db.secret");
        await File.WriteAllTextAsync(path, secret);
        File.SetUnixFileMode(path, UnixFileMode.UserRead | UnixFileMode.UserWrite);
        return path;
    }

    private static Task WaitForLinesAsync(KeeperHarness keeper, params string[] lines) => Namespaces.Eventually.HoldsAsync(
        "the current run has its lines", TimeSpan.FromSeconds(20),
        async () => (await ReadAsync(keeper, failed: false)).Lines.SequenceEqual(lines));

    private static async Task<KeeperEvent.Output> ReadAsync(KeeperHarness keeper, bool failed)
    {
        await using var link = new FakeDaemonConnection(await KeeperConnection.ConnectAsync(keeper.Directory, default));
        return await link.ReadOutputAsync("web", failed);
    }
}
