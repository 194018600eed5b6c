using System.Diagnostics;
using System.Globalization;
using Membership.Keeper.Processes;
using Membership.KeeperContract;
using Membership.Linux;
using Membership.Namespaces;

namespace Membership.Keeper.Tests;

/// <summary>Tests the resource type <c>process</c> with real programs.</summary>
[Trait("Depth", "daemons")]
public class ProcessResourceTests
{
    private const string UntilTerminated = "trap 'echo told to end; exit 0' TERM; echo here; while :; do sleep 0.02; done";
    private const string IgnoresTerm = "trap '' TERM; echo here; while :; do sleep 0.02; done";

    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(20);

    [Fact]
    public async Task Process_starts_and_stops_gracefully_on_request()
    {
        await using var keeper = await KeeperHarness.StartAsync();
        await using var daemon = await keeper.ConnectDaemonAsync();

        await daemon.StartShellProcessAsync("web", 1, UntilTerminated);
        await daemon.WaitForRunningAsync(1);
        await WaitForOutputAsync(keeper, "web", "here");
        await daemon.StopResourceAsync("web", 1);
        var stopped = await daemon.WaitForStoppedAsync(1);

        Assert.False(stopped.Failed);
        Assert.False(stopped.LeaseEnded);
        Assert.Empty(keeper.ListResourceProcesses());
        await WaitForOutputAsync(keeper, "web", "told to end");
    }

    [Theory]
    [InlineData(300, null)]
    [InlineData(10, 300L)]   // the configured stop timeout has changed since the start
    public async Task Process_that_ignores_sigterm_is_killed_after_its_stop_timeout(int timeoutAtStartMs, long? timeoutAtStopMs)
    {
        await using var keeper = await KeeperHarness.StartAsync();
        await using var daemon = await keeper.ConnectDaemonAsync();
        await daemon.StartShellProcessAsync("web", 1, IgnoresTerm, stopTimeoutMs: timeoutAtStartMs);
        await WaitForOutputAsync(keeper, "web", "here");

        var sinceStop = Stopwatch.StartNew();
        await daemon.StopResourceAsync("web", 1, timeoutAtStopMs);
        await daemon.WaitForStoppedAsync(1);

        Assert.True(sinceStop.ElapsedMilliseconds >= 300);
        Assert.Empty(keeper.ListResourceProcesses());
    }

    [Theory]
    [InlineData("sleep 1000 & sleep 1000 & echo here; wait")]
    [InlineData("setsid sh -c 'setsid sleep 1000 & sleep 1000' & echo here; wait")]
    [InlineData("(setsid sleep 1000 &) ; (sleep 1000 &) ; echo here; sleep 1000")]
    public async Task Stopping_a_process_also_stops_its_descendants(string script)
    {
        await using var keeper = await KeeperHarness.StartAsync();
        await using var daemon = await keeper.ConnectDaemonAsync();
        await daemon.StartShellProcessAsync("web", 1, script);
        await WaitForOutputAsync(keeper, "web", "here");
        await Eventually.HoldsAsync("three processes", WaitTimeout, () => keeper.ListResourceProcesses().Count >= 3);

        await daemon.StopResourceAsync("web", 1);
        await daemon.WaitForStoppedAsync(1);

        Assert.Empty(keeper.ListResourceProcesses());
    }

    [CgroupFact]
    public async Task Descendant_identifiable_only_by_its_cgroup_is_stopped_with_the_resource()
    {
        await using var keeper = await KeeperHarness.StartAsync();
        await using var daemon = await keeper.ConnectDaemonAsync();
        var file = Path.Combine(keeper.Directory, "hidden");
        await daemon.StartShellProcessAsync("web", 1, $"env -i setsid -f /bin/sh -c 'echo $$ > {file}; exec sleep 1000'; exec sleep 1000");
        await Eventually.HoldsAsync("a hidden process", WaitTimeout, () => File.Exists(file) && File.ReadAllText(file).EndsWith('\n'));
        var hidden = ProcessEntry.Read(int.Parse(await File.ReadAllTextAsync(file), CultureInfo.InvariantCulture))!.Value;
        Assert.Single(keeper.ListResourceProcesses());

        await keeper.KillKeeperAsync();
        await keeper.StartKeeperAsync();
        await using var nextDaemon = await keeper.ConnectDaemonAsync();
        await nextDaemon.StopResourceAsync("web", 1);
        await nextDaemon.WaitForStoppedAsync(1);

        Assert.True(ProcessEntry.Read(hidden.Key.Id) is not { IsZombie: false } entry || entry.Key != hidden.Key);
    }

    [Fact]
    public async Task Stopping_one_resource_leaves_the_processes_of_another_running()
    {
        await using var keeper = await KeeperHarness.StartAsync();
        await using var daemon = await keeper.ConnectDaemonAsync();
        await daemon.StartShellProcessAsync("one", 1, "(setsid sleep 1000 &) ; exec sleep 1000");
        await daemon.StartShellProcessAsync("two", 2, "(setsid sleep 1000 &) ; exec sleep 1000");
        await Eventually.HoldsAsync("four processes", WaitTimeout, () => keeper.ListResourceProcesses().Count == 4);

        await daemon.StopResourceAsync("one", 1);
        await daemon.WaitForStoppedAsync(1);

        Assert.Equal(2, keeper.ListResourceProcesses().Count);
    }

    [Theory]
    [InlineData("echo cannot open the file; sleep 1000 & exit 3", "exited with code 3")]
    [InlineData("echo cannot open the file; kill -SEGV $$", "signal 11")]
    public async Task Process_that_exits_unexpectedly_fails_with_its_exit_status_and_last_output(string script, string exitDescription)
    {
        await using var keeper = await KeeperHarness.StartAsync();
        await using var daemon = await keeper.ConnectDaemonAsync();

        await daemon.StartShellProcessAsync("web", 1, script);
        var stopped = await daemon.WaitForStoppedAsync(1);

        Assert.True(stopped.Failed);
        Assert.False(stopped.LeaseEnded);
        Assert.Contains(exitDescription, stopped.Reason, StringComparison.Ordinal);
        Assert.Contains("cannot open the file", stopped.Reason, StringComparison.Ordinal);
        Assert.Empty(keeper.ListResourceProcesses());
    }

    [Theory]
    [InlineData("""{"command":["/nowhere/program"]}""", "No such file")]
    [InlineData("""{"command":["/bin/sleep","1000"],"directory":"/nowhere"}""", "directory /nowhere not found")]
    [InlineData("""{"command":["sleep","1000"]}""", "absolute path")]
    [InlineData("""{"comand":["/bin/sleep"]}""", "comand")]
    [InlineData("""{"command":[null]}""", "absolute path")]
    public async Task Process_start_failure_is_reported_with_its_reason(string settings, string reason)
    {
        await using var keeper = await KeeperHarness.StartAsync();
        await using var daemon = await keeper.ConnectDaemonAsync();

        await daemon.StartResourceAsync("web", 1, settings);
        var stopped = await daemon.WaitForStoppedAsync(1);

        Assert.True(stopped.Failed);
        Assert.Contains(reason, stopped.Reason, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Output_flood_is_bounded_in_the_log_and_does_not_affect_other_resources()
    {
        await using var keeper = await KeeperHarness.StartAsync();
        await using var daemon = await keeper.ConnectDaemonAsync();

        await daemon.StartShellProcessAsync("loud", 1, "head -c 100000000 /dev/zero | tr '\\0' 'a' | fold -w 99; echo the end; sleep 1000");
        await daemon.StartShellProcessAsync("web", 2, UntilTerminated);
        await daemon.WaitForRunningAsync(2);
        await daemon.StopResourceAsync("web", 2);
        await daemon.WaitForStoppedAsync(2);
        await WaitForOutputAsync(keeper, "loud", "the end");

        var files = Directory.GetFiles(Path.Combine(keeper.Directory, "log"), "loud.log*");
        Assert.InRange(files.Length, 1, 2);
        Assert.All(files, file => Assert.InRange(new FileInfo(file).Length, 1, RotatingResourceLog.FileBytesMax));
        Assert.Contains(
            "bytes of output were suppressed", await File.ReadAllTextAsync(Path.Combine(keeper.Directory, "log", "loud.log")),
            StringComparison.Ordinal);
    }

    [Fact]
    public async Task Resource_is_running_once_its_health_check_passes_and_fails_when_the_check_fails()
    {
        await using var keeper = await KeeperHarness.StartAsync();
        await using var daemon = await keeper.ConnectDaemonAsync();
        var ready = Path.Combine(keeper.Directory, "ready");

        await daemon.StartShellProcessAsync(
            "web", 1, UntilTerminated, $$""","check":["/usr/bin/test","-e","{{ready}}"],"check_interval_ms":20""");
        await WaitForOutputAsync(keeper, "web", "here");
        Assert.Empty(daemon.Events.OfType<KeeperEvent.Running>());
        await File.WriteAllTextAsync(ready, "");
        await daemon.WaitForRunningAsync(1);
        File.Delete(ready);
        var stopped = await daemon.WaitForStoppedAsync(1);

        Assert.True(stopped.Failed);
        Assert.Contains("check", stopped.Reason, StringComparison.Ordinal);
        Assert.Empty(keeper.ListResourceProcesses());
    }

    [Fact]
    public async Task Hanging_health_check_fails_the_resource()
    {
        await using var keeper = await KeeperHarness.StartAsync();
        await using var daemon = await keeper.ConnectDaemonAsync();
        var hang = Path.Combine(keeper.Directory, "hang");

        await daemon.StartShellProcessAsync(
            "web", 1, UntilTerminated,
            $$""","check":["/bin/sh","-c","if [ -e {{hang}} ]; then sleep 1000; fi"],"check_interval_ms":20,"check_timeout_ms":500""");
        await daemon.WaitForRunningAsync(1);
        await File.WriteAllTextAsync(hang, "");
        var stopped = await daemon.WaitForStoppedAsync(1);

        Assert.Contains("timed out after 500 ms", stopped.Reason, StringComparison.Ordinal);
        Assert.Empty(keeper.ListResourceProcesses());
    }

    [Theory]
    [InlineData("echo not yet; exit 1", 20_000, "not yet")]
    [InlineData("sleep 1000", 200, "timed out after 200 ms")]
    public async Task Process_that_never_becomes_healthy_fails_at_the_start_timeout(string check, int checkTimeoutMs, string reason)
    {
        await using var keeper = await KeeperHarness.StartAsync();
        await using var daemon = await keeper.ConnectDaemonAsync();

        await daemon.StartShellProcessAsync(
            "web", 1, UntilTerminated,
            $$""","check":["/bin/sh","-c","{{check}}"],"check_timeout_ms":{{checkTimeoutMs}},"start_timeout_ms":500""");
        var stopped = await daemon.WaitForStoppedAsync(1);

        Assert.Contains("did not become healthy within its start_timeout of 0.5 s", stopped.Reason, StringComparison.Ordinal);
        Assert.Contains(reason, stopped.Reason, StringComparison.Ordinal);
        Assert.Empty(daemon.Events.OfType<KeeperEvent.Running>());
        Assert.Empty(keeper.ListResourceProcesses());
    }

    [Fact]
    public async Task Process_that_daemonizes_fails_with_advice_to_stay_in_the_foreground()
    {
        await using var keeper = await KeeperHarness.StartAsync();
        await using var daemon = await keeper.ConnectDaemonAsync();

        await daemon.StartShellProcessAsync("web", 1, "setsid sleep 1000 & exit 0");
        var stopped = await daemon.WaitForStoppedAsync(1);

        Assert.True(stopped.Failed);
        Assert.Contains("left background processes", stopped.Reason, StringComparison.Ordinal);
        Assert.Contains("foreground", stopped.Reason, StringComparison.Ordinal);
        Assert.Empty(keeper.ListResourceProcesses());
    }

    [Fact]
    public async Task Repeated_immediate_exits_do_not_affect_other_resources()
    {
        await using var keeper = await KeeperHarness.StartAsync();
        await using var daemon = await keeper.ConnectDaemonAsync();
        await daemon.StartShellProcessAsync("web", 1, "exec sleep 1000");
        await daemon.WaitForRunningAsync(1);

        for (ulong hold = 2; hold < 50; hold++)
        {
            await daemon.StartResourceAsync($"broken{hold}", hold, """{"command":["/bin/false"]}""");
            Assert.Contains("exited with code 1", (await daemon.WaitForStoppedAsync(hold)).Reason, StringComparison.Ordinal);
        }

        Assert.Equal(["1"], Directory.GetFiles(Path.Combine(keeper.Directory, "output")).Select(Path.GetFileName));
        Assert.DoesNotContain(daemon.Events.OfType<KeeperEvent.Stopped>(), keeperEvent => keeperEvent.StartNumber == 1);
        Assert.Single(keeper.ListResourceProcesses());
    }

    [Fact]
    public async Task Repeated_failures_back_off_and_a_missing_executable_is_reported_when_it_appears()
    {
        await using var keeper = await KeeperHarness.StartAsync();
        await using var daemon = await keeper.ConnectDaemonAsync();
        var startedAt = TimeProvider.System.GetTimestamp();
        for (ulong hold = 1; hold < 5; hold++)
        {
            await daemon.StartResourceAsync("broken", hold, """{"command":["/bin/false"]}""");
            await daemon.WaitForStoppedAsync(hold);
        }

        // The backoff delays are 0, 250 and 500 ms.
        Assert.True(TimeProvider.System.GetElapsedTime(startedAt) >= TimeSpan.FromMilliseconds(750));
        Assert.Empty(daemon.Events.OfType<KeeperEvent.PrerequisitesRestored>());

        await daemon.StartResourceAsync("web", 5, $$"""{"command":["{{keeper.Directory}}/disk/web"]}""");
        await daemon.WaitForStoppedAsync(5);
        Directory.CreateDirectory(Path.Combine(keeper.Directory, "disk"));
        await keeper.WriteExecutableAsync("disk/web", "#!/bin/sh\nexec sleep 1000\n");
        Assert.Equal(5UL, (await daemon.WaitForEventAsync<KeeperEvent.PrerequisitesRestored>()).StartNumber);
    }

    [Fact]
    public async Task New_start_of_a_resource_runs_only_after_the_previous_instance_has_stopped()
    {
        await using var keeper = await KeeperHarness.StartAsync();
        await using var daemon = await keeper.ConnectDaemonAsync();
        await daemon.StartShellProcessAsync("web", 1, UntilTerminated);
        await daemon.WaitForRunningAsync(1);

        await daemon.StartShellProcessAsync("web", 2, UntilTerminated);
        await daemon.WaitForRunningAsync(2);

        var events = daemon.Events.ToList();
        Assert.True(events.FindIndex(each => each is KeeperEvent.Stopped { StartNumber: 1, Failed: false }) is >= 0 and var stopped
            && stopped < events.FindIndex(each => each is KeeperEvent.Running { StartNumber: 2 }));
    }

    [Fact]
    public async Task Duplicate_start_and_stop_of_an_unknown_resource_are_both_acknowledged()
    {
        await using var keeper = await KeeperHarness.StartAsync();
        await using var daemon = await keeper.ConnectDaemonAsync();
        await daemon.StartShellProcessAsync("web", 1, UntilTerminated);
        await daemon.WaitForRunningAsync(1);

        await daemon.StartShellProcessAsync("web", 1, UntilTerminated);
        await Eventually.HoldsAsync("a second Running event", WaitTimeout, () => daemon.Events.OfType<KeeperEvent.Running>().Count() == 2);
        await daemon.StopResourceAsync("other", 7);

        Assert.False((await daemon.WaitForStoppedAsync(7)).Failed);
    }

    [Fact]
    public async Task Process_gets_its_directory_and_environment_but_no_descriptors_of_the_keeper()
    {
        await using var keeper = await KeeperHarness.StartAsync();
        await using var daemon = await keeper.ConnectDaemonAsync();

        // Descriptor 3 is the shell's own pipe for the output of ls. Only the lowest 28 signals are checked, because the others belong to
        // the C library.
        await daemon.StartShellProcessAsync(
            "web", 1,
            "echo \"$COLOR in $(pwd) with $(ls /proc/$$/fd | tr '\\n"
            + "' ' ')$(sed -n 's/SigIgn:.*\\(.......\\)$/ignores \\1/p' /proc/$$/status)\"; sleep 1000",
            ""","directory":"/usr","environment":{"COLOR":"blue $HOME"}""");

        await WaitForOutputAsync(keeper, "web", "blue $HOME in /usr with 0 1 2 3 ignores 0000000");
    }

    private static Task WaitForOutputAsync(KeeperHarness keeper, string name, string text)
    {
        var path = Path.Combine(keeper.Directory, "log", $"{name}.log");
        return Eventually.HoldsAsync($"\"{text}\" in the log", WaitTimeout, () => Read().Contains(text, StringComparison.Ordinal), () =>
            Read() is { Length: > 0 } log ? log[..Math.Min(2000, log.Length)] : "no log");

        string Read()
        {
            try
            {
                return File.ReadAllText(path);
            }
            catch (Exception missing) when (missing is FileNotFoundException or DirectoryNotFoundException)
            {
                return "";   // nothing has been printed yet, or the log has just been rotated
            }
        }
    }
}
