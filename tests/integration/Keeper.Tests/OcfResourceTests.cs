using Membership.KeeperContract;

namespace Membership.Keeper.Tests;

/// <summary>Tests the resource type <c>ocf</c> with agents that behave.</summary>
[Trait("Depth", "daemons")]
public class OcfResourceTests
{
    [Fact]
    public async Task Copy_is_validated_started_monitored_and_stopped_with_the_environment_that_agents_expect()
    {
        await using var ocf = await OcfHarness.StartAsync();
        var name = $"{new string('r', 64)}@{new string('n', 64)}";

        await ocf.RunResourceAsync("""{"parameters":{"ip":"a b*"},"check_level":10,"copy":{"index":1,"count":3}}""", name: name);
        Assert.False((await ocf.StopResourceAsync()).Failed);

        Assert.Equal(["probe", "validate-all", "start", "monitor"], ocf.Calls[..4]);
        Assert.Equal(["stop", "probe"], ocf.Calls[^2..]);
        var shims = Path.Combine(ocf.Keeper.Directory, "ocf", "bin");
        HashSet<string> expected =
        [
            $"OCF_RESOURCE_INSTANCE={new string('r', 64)}", "OCF_RA_VERSION_MAJOR=1", "OCF_RESKEY_ip=a b*", $"HA_SBIN_DIR={shims}",
            "OCF_RESKEY_CRM_meta_clone=1", "OCF_RESKEY_CRM_meta_clone_max=3", "OCF_RESKEY_CRM_meta_on_node=n1", "OCF_CHECK_LEVEL=10",
            "OCF_RESKEY_CRM_meta_timeout=43000", "OCF_RESKEY_CRM_meta_interval=1000",
        ];
        Assert.Superset(expected, ocf.ReadEnvironment("monitor").ToHashSet());
        Assert.Contains(ocf.ReadEnvironment("start"), variable => variable.StartsWith($"PATH={shims}:", StringComparison.Ordinal));
        Assert.Contains("OCF_RESKEY_CRM_meta_timeout=41000", ocf.ReadEnvironment("start"));
        Assert.Contains("OCF_RESKEY_CRM_meta_timeout=42000", ocf.ReadEnvironment("stop"));
    }

    [Fact]
    public async Task Failed_validation_gives_the_exit_reason_and_runs_neither_start_nor_stop()
    {
        await using var ocf = await OcfHarness.StartAsync();
        ocf.Override("validate-all", "echo 'ocf-exit-reason:nginx is missing' >&2; echo more; exit 5");

        await ocf.StartResourceAsync();

        Assert.Equal(
            "agent test:Fake: validate-all exited with code 5 (a required program or file is not installed): nginx is missing",
            (await ocf.Daemon.WaitForStoppedAsync(1)).Reason);
        Assert.Equal(["probe", "validate-all"], ocf.Calls);
        await ocf.RunResourceAsync("""{"validate":false}""", hold: 2);
    }

    [Fact]
    [Trait("Depth", "system")]
    public async Task Missing_agent_is_not_ready_is_inactive_and_fails_to_start()
    {
        await using var ocf = await OcfHarness.StartAsync();
        const string Settings = """{"agent":"heartbeat:nginx"}""";

        await ocf.SendAsync(new KeeperCommand.AddReadinessTarget("db", "ocf", Settings, StartsAfterOthers: true));
        await ocf.SendAsync(new KeeperCommand.WatchReadiness());
        var scan = await ocf.Daemon.ScanAsync(1, new KeeperCommand.AddScanTarget("db", "ocf", Settings));
        await ocf.StartResourceAsync(Settings);

        var readiness = await ocf.Daemon.WaitForEventAsync<KeeperEvent.Readiness>(static each => each.NotReady.Count > 0);
        Assert.Equal([new NotReadyResource("db", NotReadyCause.AgentMissing)], readiness.NotReady);
        Assert.Equal(["db"], scan.Inactive);
        Assert.Contains("apt install resource-agents", (await ocf.Daemon.WaitForStoppedAsync(1)).Reason, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Scan_reports_only_definite_answers_and_warns_about_the_others()
    {
        await using var ocf = await OcfHarness.StartAsync();
        ocf.Override("probe", """sleep 1000 & [ "$OCF_RESKEY_code" = hang ] && wait; exit "$OCF_RESKEY_code" """);
        string[] codes = ["0", "1", "2", "3", "4", "5", "6", "7", "8", "9", "190", "191", "127", "hang"];

        var scan = await ocf.Daemon.ScanAsync(
            1,
            [
                .. codes.Select(static code => new KeeperCommand.AddScanTarget(
                    code, "ocf",
                    OcfHarness.CreateSettings(
                        $$"""{"parameters":{"code":"{{code}}"},"check_timeout_ms":{{(code == "hang" ? 200 : 20_000)}}}"""))),
            ]);

        Assert.Equal(["0", "8", "9", "190", "191"], scan.Names);
        Assert.Equal(["5", "7"], scan.Inactive);
        Assert.Equal(["1", "127", "2", "3", "4", "6", "hang"], scan.Remarks?.Select(static warning => warning.Name));
        await ocf.Keeper.WaitForNoResourceProcessesAsync();
        Assert.Empty((await ocf.Daemon.ScanAsync(2)).Remarks ?? []);
    }

    [Fact]
    [Trait("Depth", "system")]
    public async Task Running_copy_is_adopted_without_a_start_and_degraded_counts_as_running()
    {
        await using var ocf = await OcfHarness.StartAsync();
        ocf.Write("running");
        ocf.Override("monitor", "exit 190");

        await ocf.RunResourceAsync();
        await ocf.StopResourceAsync();

        Assert.DoesNotContain("start", ocf.Calls);
        Assert.False(ocf.Exists("running"));
    }

    [Fact]
    [Trait("Depth", "system")]
    public async Task Stop_that_overtakes_an_adoption_still_stops_the_running_copy()
    {
        await using var ocf = await OcfHarness.StartAsync();
        ocf.Write("running");
        ocf.Override("probe", "[ -e probing ] || { : >probing; sleep 1000; }");
        await ocf.StartResourceAsync();
        await ocf.WaitForFileAsync("probing");

        await ocf.StopResourceAsync();

        Assert.False(ocf.Exists("running"));
    }

    [Fact]
    [Trait("Depth", "system")]
    public async Task Failed_resource_is_stopped_only_when_the_daemon_has_stopped_its_dependents()
    {
        await using var ocf = await OcfHarness.StartAsync();
        await ocf.RunResourceAsync();

        File.Delete(ocf.PathOf("running"));
        await ocf.WaitForTroubleAsync(Trouble.Stopping);
        await ocf.RestartKeeperAsync();
        await ocf.WaitForTroubleAsync(Trouble.Stopping);

        Assert.DoesNotContain("stop", ocf.Calls);
        var stopped = await ocf.StopResourceAsync();
        Assert.Equal((true, "agent test:Fake: monitor exited with code 7 (not running)"), (stopped.Failed, stopped.Reason));
    }

    [Fact]
    [Trait("Depth", "system")]
    public async Task Resource_that_is_stopped_by_hand_in_maintenance_is_only_reported()
    {
        await using var ocf = await OcfHarness.StartAsync();
        await ocf.RunResourceAsync();
        await ocf.SendAsync(new KeeperCommand.SetHold("db", 1, IsOnHold: true));
        await ocf.SendAsync(new KeeperCommand.Ping());
        await ocf.Daemon.WaitForEventAsync<KeeperEvent.Pong>();

        File.Delete(ocf.PathOf("running"));

        await ocf.WaitForTroubleAsync(Trouble.StoppedOnHold);
        Assert.DoesNotContain("stop", ocf.Calls);
    }

    [Fact]
    [Trait("Depth", "system")]
    public async Task Restarted_keeper_waits_for_the_start_action_of_its_predecessor()
    {
        await using var ocf = await OcfHarness.StartAsync();
        ocf.Override("start", "crm_node -n; : >starting; await go; echo started >>calls");
        await ocf.StartResourceAsync();
        await ocf.WaitForFileAsync("starting");

        await ocf.RestartKeeperAsync();
        ocf.Write("go");

        await ocf.Daemon.WaitForRunningAsync(1);
        Assert.Equal(["probe", "validate-all", "start", "started", "monitor"], ocf.Calls[..5]);
    }

    [Theory]
    [InlineData(true, true)]
    [InlineData(false, false)]
    [InlineData(true, false)]
    [InlineData(false, true)]
    public async Task At_lease_end_only_an_exclusive_resource_is_still_alive_for_its_stop_action(bool wasExclusive, bool isExclusive)
    {
        await using var ocf = await OcfHarness.StartAsync();
        ocf.Override("start", "sleep 1000 & echo $! >pid");
        ocf.Override("stop", """grep -q '^State:.S' "/proc/$(cat pid)/status" && : >alive""");
        await ocf.RunResourceAsync(isExclusive: wasExclusive);
        await ocf.StartResourceAsync(isExclusive: isExclusive);
        await ocf.SendAsync(new KeeperCommand.Ping());
        await ocf.Daemon.WaitForEventAsync<KeeperEvent.Pong>();

        ocf.Keeper.Lease.WriteDeadline(0);

        Assert.True((await ocf.Daemon.WaitForStoppedAsync(1)).LeaseEnded);
        Assert.Equal(isExclusive, ocf.Exists("alive"));
        Assert.False(ocf.Exists("running"));
        Assert.Empty(ocf.Keeper.ListResourceProcesses());
    }

    [Fact]
    public async Task Superseded_exclusive_resource_is_killed_and_still_gets_its_stop_action()
    {
        await using var ocf = await OcfHarness.StartAsync();
        ocf.Override("start", "sleep 1000 & echo $! >pid");
        ocf.Override("stop", """grep -q '^State:.S' "/proc/$(cat pid)/status" && : >alive""");
        await ocf.RunResourceAsync(isExclusive: true);

        await ocf.SendAsync(new KeeperCommand.Stop("db", 1, 0) { IsSuperseded = true });

        await ocf.Daemon.WaitForStoppedAsync(1);
        Assert.Equal((false, false), (ocf.Exists("alive"), ocf.Exists("running")));
    }

    [Fact]
    public async Task Secret_reaches_the_agent_but_no_log_or_message()
    {
        await using var ocf = await OcfHarness.StartAsync();
        ocf.Write("secret", "hunter2-hunter2\n");
        ocf.Override("start", """
            printf '%4090s%s\n' '' "$OCF_RESKEY_password"
            attrd_updater -n leak -U "$OCF_RESKEY_password"
            crm_node "$OCF_RESKEY_password"
            echo "ocf-exit-reason:cannot log in with $OCF_RESKEY_password"
            exit 1
            """);

        await ocf.StartResourceAsync($$$"""{"secret_files":{"password":"{{{ocf.PathOf("secret")}}}"}}""");

        Assert.Contains("cannot log in with (hidden)", (await ocf.Daemon.WaitForStoppedAsync(1)).Reason, StringComparison.Ordinal);
        Assert.Contains("⟦cannot log in with", ocf.Daemon.MarkedEvents, StringComparison.Ordinal);
        Assert.Contains("OCF_RESKEY_password=hunter2-hunter2", ocf.ReadEnvironment("start"));
        string[] texts =
        [
            ocf.Keeper.Log,
            await File.ReadAllTextAsync(Path.Combine(ocf.Keeper.Directory, "log", "db.log")),
            .. ocf.Daemon.Events.Select(static each => System.Text.Encoding.UTF8.GetString(KeeperJson.SerializeLine(each))),
        ];
        Assert.All(texts, static text => Assert.DoesNotContain("hunt", text, StringComparison.Ordinal));
    }
}
