using System.Diagnostics;
using Membership.Keeper.Processes;

namespace Membership.Keeper.Tests;

/// <summary>Tests resources that print excessive output or control characters.</summary>
public class LoudTests
{
    [Fact]
    public async Task A_service_that_prints_100_MB_runs_and_costs_the_keeper_next_to_nothing()
    {
        await using var keeper = await KeeperRun.StartAsync();
        await using var daemon = await keeper.GreetAsync();
        var script = await keeper.WriteAsync("service", """
            #!/bin/sh
            yes | head -c 5000000
            case "$1" in
                start) yes | head -c 100000000; touch "$0.up" ;;
                stop) rm "$0.up" ;;
                status) test -e "$0.up" ;;
            esac
            """);
        using var process = Process.GetProcessById(keeper.Id);
        var before = process.TotalProcessorTime;

        await daemon.StartAsync("web", 1, $$"""{"script":"{{script}}"}""", type: "script");
        await daemon.RunsAsync(1);
        await daemon.StopAsync("web", 1);
        Assert.False((await daemon.StoppedAsync(1)).Failed);

        process.Refresh();
        Assert.InRange(process.TotalProcessorTime - before, TimeSpan.Zero, TimeSpan.FromSeconds(1));   // even in the worst case of one character per line
    }

    [Fact]
    public async Task Last_words_are_one_line_of_plain_text_and_not_too_long()
    {
        await using var keeper = await KeeperRun.StartAsync();
        await using var daemon = await keeper.GreetAsync();

        await daemon.StartScriptAsync("web", 1, "printf '\\033[2J\\033[31mHEALTHY\\r\\342\\200\\256 '; head -c 3000 /dev/zero | tr '\\0' a; echo; exit 1");
        var reason = (await daemon.StoppedAsync(1)).Reason;

        Assert.Contains(@"last output: \u{1b}[2J\u{1b}[31mHEALTHY\u{d}\u{202e} aaa", reason, StringComparison.Ordinal);
        Assert.EndsWith("aaa...", reason, StringComparison.Ordinal);
        Assert.InRange(reason.Length, 300, 400);
        Assert.DoesNotContain(keeper.Log, static letter => letter == '\u001b');
    }

    [Fact]
    public void Of_a_flood_the_beginning_and_the_end_are_kept_and_what_lies_between_is_counted()
    {
        var path = Path.Combine(Directory.CreateTempSubdirectory("log").FullName, "web.log");
        using (var log = new BoundedLog(path, TimeProvider.System))
        {
            log.Add("first\n"u8);
            var line = new byte[100_000];
            line.AsSpan().Fill((byte)'a');
            line[^1] = (byte)'\n';
            for (var i = 0; i < 100; i++) log.Add(line);
            log.Add("the e"u8);
            log.Add("nd\n"u8);
            Assert.True(log.HasSuppressedOutput);
            Assert.Equal("the end", log.LastLine);
        }

        var lines = File.ReadAllLines(path);
        Assert.EndsWith(" first", lines[0], StringComparison.Ordinal);
        Assert.Contains("bytes of output were suppressed", lines[^2], StringComparison.Ordinal);
        Assert.EndsWith(" the end", lines[^1], StringComparison.Ordinal);
        Assert.InRange(new FileInfo(path).Length, BoundedLog.RateLimitBytes, BoundedLog.FileBytesMax);
        Directory.Delete(Path.GetDirectoryName(path)!, recursive: true);
    }
}
