using Membership.KeeperContract;
using Membership.Linux;
using Membership.Namespaces;

namespace Membership.Keeper.Tests;

/// <summary>Tests the <c>health</c> setting of each resource type with a real keeper.</summary>
[Trait("Depth", "daemons")]
public class HealthCheckTests
{
    /// <summary>A stop timeout that no test can wait for.</summary>
    private const int NeverMs = 3_600_000;

    private const string Sleeper = """ "command":["/bin/sleep","1000"] """;

    /// <summary>A service whose stop action waits until the service has handled SIGTERM.</summary>
    private const string Script = """
        #!/bin/sh
        case "$1" in
            start) sh -c 'trap "rm $0; exit" TERM; echo $$ >$0.new; mv $0.new $0; while :; do sleep 0.02; done' "$0.pid" & ;;
            stop) kill "$(cat "$0.pid")"; while [ -e "$0.pid" ]; do sleep 0.02; done ;;
            status) [ -e "$0.pid" ] || exit 3 ;;
        esac
        """;

    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(20);

    [Fact]
    public async Task Start_waits_for_the_check_and_repeated_failures_fail_a_resource_of_any_type()
    {
        await using var proxy = new FakeHttpServer(FakeHttpServer.Status(200));
        await using var keeper = await KeeperHarness.StartAsync(wrapperCommand: ["env", $"http_proxy=http://{proxy.Endpoint}"]);
        await using var daemon = await keeper.ConnectDaemonAsync();
        var script = await keeper.WriteExecutableAsync("web", Script);
        (string Type, string Settings)[] resources =
        [
            ("process", Sleeper), ("script", $""" "script":"{script}" """), ("script", $""" "script":"{script}","monitor":false """),
            ("hook", """ "started":["/bin/true"] """),
        ];
        var hold = 0UL;
        foreach (var (type, settings) in resources)
        {
            await using var server = new FakeHttpServer(FakeHttpServer.Status(503));
            await daemon.StartResourceAsync($"r{++hold}", hold, WithHttpCheck(settings, server), type: type);
            await WaitForRequestsAsync(server, 2);
            Assert.DoesNotContain(daemon.Events, each => each is KeeperEvent.Running running && running.StartNumber == hold);

            server.Response = FakeHttpServer.Status(200);
            await daemon.WaitForRunningAsync(hold);
            server.Response = FakeHttpServer.Status(500);

            var stopped = await daemon.WaitForStoppedAsync(hold);
            Assert.True(stopped.Failed);
            Assert.Matches(
                $@"^health check http://{server.Endpoint}/health failed \d+ times in a row: status 500, expected 2xx$", stopped.Reason);
            Assert.NotEqual(0u, stopped.FailingMs);
            Assert.Empty(keeper.ListResourceProcesses());
        }

        Assert.DoesNotContain("secret", keeper.Log, StringComparison.Ordinal);
        Assert.Empty(proxy.Requests);
        Assert.DoesNotMatch(
            @"libssl|System\.Net\.Security|System\.Net\.Http", await File.ReadAllTextAsync($"/proc/{keeper.ProcessId}/maps"));
    }

    [Fact]
    public async Task Passwords_that_a_failing_program_repeats_are_hidden()
    {
        await using var keeper = await KeeperHarness.StartAsync();
        await using var daemon = await keeper.ConnectDaemonAsync();
        var program = await keeper.WriteExecutableAsync("program", "#!/bin/sh\necho \"$* $PGPASSWORD\"; exit 3\n");

        await daemon.StartResourceAsync("a", 1, $$$"""
            {"command":["{{{program}}}","--token","first","--password=second","--host","third"],"environment":{"PGPASSWORD":"fourth"}}
            """);

        Assert.EndsWith(
            "last output: --token (hidden) --password=(hidden) --host third (hidden)",
            (await daemon.WaitForStoppedAsync(1)).Reason, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Start_fails_if_the_check_never_passes_or_cannot_run()
    {
        await using var keeper = await KeeperHarness.StartAsync();
        await using var daemon = await keeper.ConnectDaemonAsync();
        var check = await keeper.WriteExecutableAsync("check", "#!/bin/sh\nprintf 'first\\n<b>\\033[2J http://a:secret@h/\\n'; exit 3\n");

        await daemon.StartResourceAsync("a", 1, WithCheck(Sleeper + ""","start_timeout_ms":3000""", $""" "command":["{check}"] """));
        await daemon.StartResourceAsync("b", 2, WithCheck(Sleeper, """ "command":["/missing"] """));
        await daemon.StartResourceAsync("c", 3, WithCheck(Sleeper, """ "http":"ftp://a:secret@h/" """));

        var reason = (await daemon.WaitForStoppedAsync(1)).Reason;
        Assert.StartsWith(
            $"did not become healthy within its start_timeout of 3 s: health check {check} failed", reason, StringComparison.Ordinal);
        Assert.EndsWith(@"exited with code 3; last output: <b>\u{1b}[2J http://(hidden)@h/", reason, StringComparison.Ordinal);
        Assert.Contains(
            "cannot start /missing: No such file or directory", (await daemon.WaitForStoppedAsync(2)).Reason, StringComparison.Ordinal);
        Assert.Equal("invalid health check settings: http must be a URL", (await daemon.WaitForStoppedAsync(3)).Reason);
    }

    [Theory]
    [InlineData("process")]
    [InlineData("script")]
    public async Task Frozen_service_is_continued_so_that_it_stops_gracefully(string type)
    {
        await using var server = new FakeHttpServer(FakeHttpServer.Status(200));
        await using var keeper = await KeeperHarness.StartAsync();
        await using var daemon = await keeper.ConnectDaemonAsync();
        var script = await keeper.WriteExecutableAsync("web", Script);
        var settings = type == "script"
            ? $""" "script":"{script}" """
            : $""" "command":["/bin/sh","-c","{script} start; exec sleep 1000"] """;
        await daemon.StartResourceAsync("web", 1, WithHttpCheck(settings, server), NeverMs, type);
        await daemon.WaitForRunningAsync(1);
        await Eventually.HoldsAsync("the service start", WaitTimeout, () => File.Exists($"{script}.pid"));

        ExternalCommand.Run("kill", "-STOP", (await File.ReadAllTextAsync($"{script}.pid")).Trim());
        server.Response = FakeHttpServer.Status(504);

        Assert.True((await daemon.WaitForStoppedAsync(1)).Failed);
        Assert.False(File.Exists($"{script}.pid"));
    }

    [Fact]
    public async Task Hung_service_and_its_hung_check_are_killed_without_waiting_for_the_stop_timeout()
    {
        await using var keeper = await KeeperHarness.StartAsync();
        await using var daemon = await keeper.ConnectDaemonAsync();
        var check = await keeper.WriteExecutableAsync("check", "#!/bin/sh\n[ ! -e $0.hangs ] || { setsid sleep 1000 & sleep 1000; }\n");
        await daemon.StartShellProcessAsync(
            "web", 1, "trap '' TERM; exec sleep 1000",
            $$""","health":{"command":["{{check}}"],"every_ms":20,"timeout_ms":300,"fall":2,"kill_after_ms":50}""", NeverMs);
        await daemon.WaitForRunningAsync(1);

        await File.WriteAllTextAsync($"{check}.hangs", "");

        Assert.EndsWith("times in a row: no response within 0.3 s", (await daemon.WaitForStoppedAsync(1)).Reason, StringComparison.Ordinal);
        Assert.Empty(keeper.ListResourceProcesses());
    }

    [Fact]
    public async Task Restarted_keeper_goes_on_checking_both_a_running_and_a_starting_resource()
    {
        await using var running = new FakeHttpServer(FakeHttpServer.Status(200));
        await using var starting = new FakeHttpServer(FakeHttpServer.Status(503));
        await using var keeper = await KeeperHarness.StartAsync();
        await using (var first = await keeper.ConnectDaemonAsync())
        {
            await first.StartResourceAsync("a", 1, WithHttpCheck(Sleeper, running));
            await first.StartResourceAsync("b", 2, WithHttpCheck(Sleeper, starting));
            await first.WaitForRunningAsync(1);
            await WaitForRequestsAsync(starting, 3);
        }

        await keeper.KillKeeperAsync();
        await keeper.StartKeeperAsync();
        await using var daemon = await keeper.ConnectDaemonAsync();
        Assert.Equal(
            [RunState.Running, RunState.Starting],
            (await daemon.WaitForEventAsync<KeeperEvent.Inventory>()).Resources.Select(static held => held.State));
        (running.Response, starting.Response) = (starting.Response, running.Response);

        Assert.Contains("status 503", (await daemon.WaitForStoppedAsync(1)).Reason, StringComparison.Ordinal);
        await daemon.WaitForRunningAsync(2);
    }

    [Fact]
    public async Task Failure_in_maintenance_is_only_reported_and_the_release_acts_on_a_new_check()
    {
        await using var server = new FakeHttpServer(FakeHttpServer.Status(200));
        await using var keeper = await KeeperHarness.StartAsync();
        await using var daemon = await keeper.ConnectDaemonAsync();
        // Only 100 passes would end the failure, so the check at the release is the only one that can.
        await daemon.StartResourceAsync("web", 1, WithHttpCheck(Sleeper, server, """ "every_ms":1,"fall":2,"rise":100 """));
        await daemon.WaitForRunningAsync(1);
        async Task FailInMaintenanceAsync(int status)
        {
            var logged = keeper.Log.Length;
            await daemon.Connection.SendAsync(new KeeperCommand.SetHold("web", 1, true), CancellationToken.None);
            await Eventually.HoldsAsync(
                "maintenance", WaitTimeout, () => keeper.Log[logged..].Contains("is on hold", StringComparison.Ordinal));
            server.Response = FakeHttpServer.Status(status);
            await daemon.WaitForEventAsync<KeeperEvent.Troubled>(each =>
                each.Trouble == Trouble.CheckFailsOnHold
                && each.Reason.Contains($"status {status}", StringComparison.Ordinal));
        }

        await FailInMaintenanceAsync(500);
        server.Response = FakeHttpServer.Status(200);
        await daemon.Connection.SendAsync(new KeeperCommand.SetHold("web", 1, false), CancellationToken.None);
        await Eventually.HoldsAsync("the recovery", WaitTimeout, () => daemon.Events[^1] is KeeperEvent.Running);
        await FailInMaintenanceAsync(503);
        Assert.Single(keeper.ListResourceProcesses());
        await daemon.Connection.SendAsync(new KeeperCommand.SetHold("web", 1, false), CancellationToken.None);

        Assert.Contains("status 503", (await daemon.WaitForStoppedAsync(1)).Reason, StringComparison.Ordinal);
    }

    [SystemdFact]
    public async Task Frozen_unit_fails_its_check_and_is_continued_for_its_stop_command()
    {
        await using var server = new FakeHttpServer(FakeHttpServer.Status(200));
        using var systemd = await PrivateSystemd.StartAsync(
            "web.service",
            "[Service]\nExecStart=/bin/sleep 1000\nTimeoutStopSec=1h\n"
            + "ExecStop=/bin/sh -c \"kill $MAINPID; tail --pid=$MAINPID --sleep-interval=0.02 -f /dev/null\"\n");
        await using var keeper = await KeeperHarness.StartAsync(wrapperCommand: systemd.WrapperCommand);
        await using var daemon = await keeper.ConnectDaemonAsync();
        await daemon.StartResourceAsync("web", 1, WithHttpCheck(""" "unit":"web.service" """, server), NeverMs, "systemd");
        await daemon.WaitForRunningAsync(1);

        systemd.Systemctl("kill", $"--signal={ProcessCalls.SignalStop}", "web.service");
        server.Response = FakeHttpServer.Status(504);

        Assert.Contains("status 504", (await daemon.WaitForStoppedAsync(1)).Reason, StringComparison.Ordinal);
        Assert.Equal("inactive", systemd.Systemctl("is-active", "web.service").Output.Trim());
    }

    [SystemdFact]
    public async Task Restart_of_a_unit_by_hand_is_no_failure_and_a_hung_unit_is_killed()
    {
        await using var server = new FakeHttpServer(FakeHttpServer.Status(200));
        using var systemd = await PrivateSystemd.StartAsync(
            "web.service",
            "[Service]\nExecStartPre=/bin/sh -c \"while [ -e /run/slow ]; do sleep 0.02; done\"\nTimeoutStopSec=1h\n"
            + "ExecStart=/bin/sh -c \"[ ! -e /run/deaf ] || trap '' TERM; exec sleep 1000\"\n");
        await using var keeper = await KeeperHarness.StartAsync(wrapperCommand: systemd.WrapperCommand);
        await using var daemon = await keeper.ConnectDaemonAsync();
        const string Schedule = """ "every_ms":20,"timeout_ms":500,"fall":2,"kill_after_ms":50 """;
        await daemon.StartResourceAsync("web", 1, WithHttpCheck(""" "unit":"web.service" """, server, Schedule), NeverMs, "systemd");
        await daemon.WaitForRunningAsync(1);

        ExternalCommand.Run(systemd.WrapperCommand[0], [.. systemd.WrapperCommand[1..], "touch", "/run/slow", "/run/deaf"]);
        systemd.Systemctl("restart", "--no-block", "web.service");
        await Eventually.HoldsAsync("the restart", WaitTimeout, () => systemd.Systemctl("is-active", "web.service").Code != 0);
        server.Response = FakeHttpServer.Status(503);
        await daemon.WaitForEventAsync<KeeperEvent.Troubled>(static each => each.Trouble == Trouble.Starting);
        server.Response = FakeHttpServer.Status(200);
        ExternalCommand.Run(systemd.WrapperCommand[0], [.. systemd.WrapperCommand[1..], "rm", "/run/slow"]);
        await Eventually.HoldsAsync("the recovery", WaitTimeout, () => daemon.Events[^1] is KeeperEvent.Running);
        server.Response = null;

        Assert.Contains("no response within 0.5 s", (await daemon.WaitForStoppedAsync(1)).Reason, StringComparison.Ordinal);
    }

    [NetworkFact]
    public async Task Address_is_released_when_its_check_fails()
    {
        using var network = new TwoHostNetwork();
        await using var server = network.CreateOnKeeperHost(static () => new FakeHttpServer(FakeHttpServer.Status(200)));
        await using var keeper = await KeeperHarness.StartAsync(network.KeeperNamespace);
        await using var daemon = await keeper.ConnectDaemonAsync();
        var address = $""" "address":"{TwoHostNetwork.VirtualIPv4}","start_timeout_ms":20000 """;
        await daemon.StartResourceAsync("web-ip", 1, WithHttpCheck(address, server), type: "ip");
        await daemon.WaitForRunningAsync(1);
        Assert.True(network.HasAddress(TwoHostNetwork.VirtualIPv4));

        server.Response = FakeHttpServer.Status(503);

        Assert.Contains("status 503", (await daemon.WaitForStoppedAsync(1)).Reason, StringComparison.Ordinal);
        Assert.False(network.HasAddress(TwoHostNetwork.VirtualIPv4));
    }

    [Theory]
    [InlineData("process")]
    [InlineData("script")]
    public async Task Check_is_added_and_replaced_while_the_resource_keeps_running(string type)
    {
        await using var first = new FakeHttpServer(FakeHttpServer.Status(200));
        await using var second = new FakeHttpServer(FakeHttpServer.Status(200));
        await using var keeper = await KeeperHarness.StartAsync();
        await using var daemon = await keeper.ConnectDaemonAsync();
        var settings = type == "process" ? Sleeper : $""" "script":"{await keeper.WriteExecutableAsync("web", Script)}" """;
        await daemon.StartResourceAsync("web", 1, "{" + settings + "}", type: type);
        await daemon.WaitForRunningAsync(1);

        foreach (var server in new[] { first, second })
        {
            var change = new KeeperCommand.SetChecks(1, new("web", type, WithHttpCheck(settings, server)));
            Assert.True(await daemon.Connection.SendAsync(change, CancellationToken.None));
            await WaitForRequestsAsync(server, 2);
        }

        first.Response = FakeHttpServer.Status(500);
        await WaitForRequestsAsync(second, second.Requests.Count + 5);
        Assert.Empty(daemon.Events.OfType<KeeperEvent.Stopped>());
        second.Response = FakeHttpServer.Status(500);
        Assert.Equal(RunFailureKind.CheckFailed, (await daemon.WaitForStoppedAsync(1)).Failure);
    }

    private static string WithHttpCheck(string settings, FakeHttpServer server, string schedule = """ "every_ms":20,"fall":2 """) =>
        WithCheck(settings, $""" "http":"http://ann:secret@{server.Endpoint}/health?token=secret",{schedule}""");

    private static string WithCheck(string settings, string check) => "{" + settings + ",\"health\":{" + check + "}}";

    private static Task WaitForRequestsAsync(FakeHttpServer server, int count) =>
        Eventually.HoldsAsync($"{count} requests", WaitTimeout, () => server.Requests.Count >= count);
}
