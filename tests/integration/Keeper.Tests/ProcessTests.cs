using System.Diagnostics;
using System.Globalization;
using Membership.Keeper.Processes;
using Membership.KeeperContract;
using Membership.Linux;
using Membership.Namespaces;

namespace Membership.Keeper.Tests;

/// <summary>Tests the resource type <c>process</c> with real programs.</summary>
public class ProcessTests
{
    private const string UntilTerminated = "trap 'echo told to end; exit 0' TERM; echo here; while :; do sleep 0.02; done";
    private const string IgnoresTerm = "trap '' TERM; echo here; while :; do sleep 0.02; done";

    private static readonly TimeSpan Deadline = TimeSpan.FromSeconds(20);

    [Fact]
    public async Task A_program_runs_and_ends_when_it_is_asked_to()
    {
        await using var keeper = await KeeperRun.StartAsync();
        await using var daemon = await keeper.GreetAsync();

        await daemon.StartScriptAsync("web", 1, UntilTerminated);
        await daemon.RunsAsync(1);
        await PrintedAsync(keeper, "web", "here");
        await daemon.StopAsync("web", 1);
        var stopped = await daemon.StoppedAsync(1);

        Assert.False(stopped.Failed);
        Assert.False(stopped.LeaseEnded);
        Assert.Empty(keeper.Marked());
        await PrintedAsync(keeper, "web", "told to end");
    }

    [Theory]
    [InlineData(300, null)]
    [InlineData(10, 300L)]   // the configured stop timeout has changed since the start
    public async Task A_program_that_ignores_the_request_is_killed_after_its_stop_timeout(int atStart, long? now)
    {
        await using var keeper = await KeeperRun.StartAsync();
        await using var daemon = await keeper.GreetAsync();
        await daemon.StartScriptAsync("web", 1, IgnoresTerm, stopTimeoutMs: atStart);
        await PrintedAsync(keeper, "web", "here");

        var asked = Stopwatch.StartNew();
        await daemon.StopAsync("web", 1, now);
        await daemon.StoppedAsync(1);

        Assert.True(asked.ElapsedMilliseconds >= 300);
        Assert.Empty(keeper.Marked());
    }

    [Theory]
    [InlineData("sleep 1000 & sleep 1000 & echo here; wait")]
    [InlineData("setsid sh -c 'setsid sleep 1000 & sleep 1000' & echo here; wait")]
    [InlineData("(setsid sleep 1000 &) ; (sleep 1000 &) ; echo here; sleep 1000")]
    public async Task What_a_program_has_forked_ends_with_it(string script)
    {
        await using var keeper = await KeeperRun.StartAsync();
        await using var daemon = await keeper.GreetAsync();
        await daemon.StartScriptAsync("web", 1, script);
        await PrintedAsync(keeper, "web", "here");
        await Eventually.HoldsAsync("three processes", Deadline, () => keeper.Marked().Count >= 3);

        await daemon.StopAsync("web", 1);
        await daemon.StoppedAsync(1);

        Assert.Empty(keeper.Marked());
    }

    [GroupFact]
    public async Task What_nothing_but_its_group_betrays_ends_with_its_resource()
    {
        await using var keeper = await KeeperRun.StartAsync();
        await using var daemon = await keeper.GreetAsync();
        var file = Path.Combine(keeper.Directory, "hidden");
        await daemon.StartScriptAsync("web", 1, $"env -i setsid -f /bin/sh -c 'echo $$ > {file}; exec sleep 1000'; exec sleep 1000");
        await Eventually.HoldsAsync("a hidden process", Deadline, () => File.Exists(file) && File.ReadAllText(file).EndsWith('\n'));
        var hidden = ProcessEntry.Read(int.Parse(await File.ReadAllTextAsync(file), CultureInfo.InvariantCulture))!.Value;
        Assert.Single(keeper.Marked());

        await keeper.KillKeeperAsync();
        await keeper.StartKeeperAsync();
        await using var next = await keeper.GreetAsync();
        await next.StopAsync("web", 1);
        await next.StoppedAsync(1);

        Assert.True(ProcessEntry.Read(hidden.Key.Id) is not { IsZombie: false } entry || entry.Key != hidden.Key);
    }

    [Fact]
    public async Task Two_resources_do_not_take_each_others_processes()
    {
        await using var keeper = await KeeperRun.StartAsync();
        await using var daemon = await keeper.GreetAsync();
        await daemon.StartScriptAsync("one", 1, "(setsid sleep 1000 &) ; exec sleep 1000");
        await daemon.StartScriptAsync("two", 2, "(setsid sleep 1000 &) ; exec sleep 1000");
        await Eventually.HoldsAsync("four processes", Deadline, () => keeper.Marked().Count == 4);

        await daemon.StopAsync("one", 1);
        await daemon.StoppedAsync(1);

        Assert.Equal(2, keeper.Marked().Count);
    }

    [Theory]
    [InlineData("echo cannot open the file; sleep 1000 & exit 3", "exited with code 3")]
    [InlineData("echo cannot open the file; kill -SEGV $$", "signal 11")]
    public async Task A_program_that_ends_by_itself_has_failed_and_says_why(string script, string how)
    {
        await using var keeper = await KeeperRun.StartAsync();
        await using var daemon = await keeper.GreetAsync();

        await daemon.StartScriptAsync("web", 1, script);
        var stopped = await daemon.StoppedAsync(1);

        Assert.True(stopped.Failed);
        Assert.False(stopped.LeaseEnded);
        Assert.Contains(how, stopped.Reason, StringComparison.Ordinal);
        Assert.Contains("cannot open the file", stopped.Reason, StringComparison.Ordinal);
        Assert.Empty(keeper.Marked());
    }

    [Theory]
    [InlineData("""{"command":["/nowhere/program"]}""", "No such file")]
    [InlineData("""{"command":["/bin/sleep","1000"],"directory":"/nowhere"}""", "directory /nowhere not found")]
    [InlineData("""{"command":["sleep","1000"]}""", "absolute path")]
    [InlineData("""{"comand":["/bin/sleep"]}""", "comand")]
    [InlineData("""{"command":[null]}""", "absolute path")]
    public async Task What_cannot_be_started_is_told_with_its_reason(string settings, string reason)
    {
        await using var keeper = await KeeperRun.StartAsync();
        await using var daemon = await keeper.GreetAsync();

        await daemon.StartAsync("web", 1, settings);
        var stopped = await daemon.StoppedAsync(1);

        Assert.True(stopped.Failed);
        Assert.Contains(reason, stopped.Reason, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_program_that_prints_much_disturbs_nothing()
    {
        await using var keeper = await KeeperRun.StartAsync();
        await using var daemon = await keeper.GreetAsync();

        await daemon.StartScriptAsync("loud", 1, "head -c 100000000 /dev/zero | tr '\\0' 'a' | fold -w 99; echo the end; sleep 1000");
        await daemon.StartScriptAsync("web", 2, UntilTerminated);
        await daemon.RunsAsync(2);
        await daemon.StopAsync("web", 2);
        await daemon.StoppedAsync(2);
        await PrintedAsync(keeper, "loud", "the end");

        var files = Directory.GetFiles(Path.Combine(keeper.Directory, "log"), "loud.log*");
        Assert.InRange(files.Length, 1, 2);
        Assert.All(files, file => Assert.InRange(new FileInfo(file).Length, 1, BoundedLog.FileBytesMax));
        Assert.Contains("bytes of output were suppressed", await File.ReadAllTextAsync(Path.Combine(keeper.Directory, "log", "loud.log")), StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_resource_runs_when_its_check_succeeds_and_has_failed_when_it_no_longer_does()
    {
        await using var keeper = await KeeperRun.StartAsync();
        await using var daemon = await keeper.GreetAsync();
        var ready = Path.Combine(keeper.Directory, "ready");

        await daemon.StartScriptAsync("web", 1, UntilTerminated, $$""","check":["/usr/bin/test","-e","{{ready}}"],"check_interval_ms":20""");
        await PrintedAsync(keeper, "web", "here");
        Assert.Empty(daemon.Told.OfType<KeeperEvent.Running>());
        await File.WriteAllTextAsync(ready, "");
        await daemon.RunsAsync(1);
        File.Delete(ready);
        var stopped = await daemon.StoppedAsync(1);

        Assert.True(stopped.Failed);
        Assert.Contains("check", stopped.Reason, StringComparison.Ordinal);
        Assert.Empty(keeper.Marked());
    }

    [Fact]
    public async Task A_check_that_hangs_has_failed()
    {
        await using var keeper = await KeeperRun.StartAsync();
        await using var daemon = await keeper.GreetAsync();
        var hang = Path.Combine(keeper.Directory, "hang");

        await daemon.StartScriptAsync("web", 1, UntilTerminated, $$""","check":["/bin/sh","-c","if [ -e {{hang}} ]; then sleep 1000; fi"],"check_interval_ms":20,"check_timeout_ms":500""");
        await daemon.RunsAsync(1);
        await File.WriteAllTextAsync(hang, "");
        var stopped = await daemon.StoppedAsync(1);

        Assert.Contains("timed out after 500 ms", stopped.Reason, StringComparison.Ordinal);
        Assert.Empty(keeper.Marked());
    }

    [Theory]
    [InlineData("echo not yet; exit 1", "not yet")]
    [InlineData("sleep 1000", "timed out after 200 ms")]
    public async Task A_program_that_never_begins_to_work_has_failed_to_start(string check, string reason)
    {
        await using var keeper = await KeeperRun.StartAsync();
        await using var daemon = await keeper.GreetAsync();

        await daemon.StartScriptAsync("web", 1, UntilTerminated, $$""","check":["/bin/sh","-c","{{check}}"],"check_timeout_ms":200,"start_timeout_ms":500""");
        var stopped = await daemon.StoppedAsync(1);

        Assert.Contains("did not become healthy within 0.5 s", stopped.Reason, StringComparison.Ordinal);
        Assert.Contains(reason, stopped.Reason, StringComparison.Ordinal);
        Assert.Empty(daemon.Told.OfType<KeeperEvent.Running>());
        Assert.Empty(keeper.Marked());
    }

    [Fact]
    public async Task A_program_that_goes_to_the_background_has_failed_and_is_told_to_stay()
    {
        await using var keeper = await KeeperRun.StartAsync();
        await using var daemon = await keeper.GreetAsync();

        await daemon.StartScriptAsync("web", 1, "setsid sleep 1000 & exit 0");
        var stopped = await daemon.StoppedAsync(1);

        Assert.True(stopped.Failed);
        Assert.Contains("left background processes", stopped.Reason, StringComparison.Ordinal);
        Assert.Contains("foreground", stopped.Reason, StringComparison.Ordinal);
        Assert.Empty(keeper.Marked());
    }

    [Fact]
    public async Task A_program_that_ends_at_once_again_and_again_disturbs_no_other()
    {
        await using var keeper = await KeeperRun.StartAsync();
        await using var daemon = await keeper.GreetAsync();
        await daemon.StartScriptAsync("web", 1, "exec sleep 1000");
        await daemon.RunsAsync(1);

        for (ulong hold = 2; hold < 50; hold++)
        {
            await daemon.StartAsync($"broken{hold}", hold, """{"command":["/bin/false"]}""");
            Assert.Contains("exited with code 1", (await daemon.StoppedAsync(hold)).Reason, StringComparison.Ordinal);
        }

        Assert.Equal(["1"], Directory.GetFiles(Path.Combine(keeper.Directory, "output")).Select(Path.GetFileName));
        Assert.DoesNotContain(daemon.Told.OfType<KeeperEvent.Stopped>(), told => told.Hold == 1);
        Assert.Single(keeper.Marked());
    }

    [Fact]
    public async Task What_fails_at_once_again_and_again_is_started_after_pauses_and_what_the_machine_lacks_is_waited_for()
    {
        await using var keeper = await KeeperRun.StartAsync();
        await using var daemon = await keeper.GreetAsync();
        var began = TimeProvider.System.GetTimestamp();
        for (ulong hold = 1; hold < 5; hold++)
        {
            await daemon.StartAsync("broken", hold, """{"command":["/bin/false"]}""");
            await daemon.StoppedAsync(hold);
        }

        Assert.True(TimeProvider.System.GetElapsedTime(began) >= TimeSpan.FromMilliseconds(750));   // the backoff delays are 0, 250 and 500 ms
        Assert.Empty(daemon.Told.OfType<KeeperEvent.PrerequisitesRestored>());

        await daemon.StartAsync("web", 5, $$"""{"command":["{{keeper.Directory}}/disk/web"]}""");
        await daemon.StoppedAsync(5);
        Directory.CreateDirectory(Path.Combine(keeper.Directory, "disk"));
        await keeper.WriteAsync("disk/web", "#!/bin/sh\nexec sleep 1000\n");
        Assert.Equal(5UL, (await daemon.SeeAsync<KeeperEvent.PrerequisitesRestored>()).Hold);
    }

    [Fact]
    public async Task A_newer_start_of_a_name_begins_when_the_older_one_is_gone()
    {
        await using var keeper = await KeeperRun.StartAsync();
        await using var daemon = await keeper.GreetAsync();
        await daemon.StartScriptAsync("web", 1, UntilTerminated);
        await daemon.RunsAsync(1);

        await daemon.StartScriptAsync("web", 2, UntilTerminated);
        await daemon.RunsAsync(2);

        var told = daemon.Told.ToList();
        Assert.True(told.FindIndex(each => each is KeeperEvent.Stopped { Hold: 1, Failed: false }) is >= 0 and var stopped && stopped < told.FindIndex(each => each is KeeperEvent.Running { Hold: 2 }));
    }

    [Fact]
    public async Task The_same_start_and_the_stop_of_nothing_are_answered_again()
    {
        await using var keeper = await KeeperRun.StartAsync();
        await using var daemon = await keeper.GreetAsync();
        await daemon.StartScriptAsync("web", 1, UntilTerminated);
        await daemon.RunsAsync(1);

        await daemon.StartScriptAsync("web", 1, UntilTerminated);
        await Eventually.HoldsAsync("a second Running event", Deadline, () => daemon.Told.OfType<KeeperEvent.Running>().Count() == 2);
        await daemon.StopAsync("other", 7);

        Assert.False((await daemon.StoppedAsync(7)).Failed);
    }

    [Fact]
    public async Task A_program_gets_its_settings_and_no_descriptor_of_the_keeper()
    {
        await using var keeper = await KeeperRun.StartAsync();
        await using var daemon = await keeper.GreetAsync();

        // Descriptor 3 is the shell's own pipe for the output of ls. Only the lowest 28 signals are checked, because the others belong to the C library.
        await daemon.StartScriptAsync("web", 1, "echo \"$COLOR in $(pwd) with $(ls /proc/$$/fd | tr '\\n' ' ')$(sed -n 's/SigIgn:.*\\(.......\\)$/ignores \\1/p' /proc/$$/status)\"; sleep 1000", ""","directory":"/usr","environment":{"COLOR":"blue $HOME"}""");

        await PrintedAsync(keeper, "web", "blue $HOME in /usr with 0 1 2 3 ignores 0000000");
    }

    private static Task PrintedAsync(KeeperRun keeper, string name, string text)
    {
        var path = Path.Combine(keeper.Directory, "log", $"{name}.log");
        return Eventually.HoldsAsync($"\"{text}\" in the log", Deadline, () => Read().Contains(text, StringComparison.Ordinal), () => Read() is { Length: > 0 } log ? log[..Math.Min(2000, log.Length)] : "no log");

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
