using System.Globalization;
using Membership.Keeper.Processes;
using Microsoft.Extensions.Time.Testing;

namespace Membership.Keeper.Tests;

/// <summary>Tests resources that print excessive output or control characters.</summary>
[Collection(nameof(RealTimeWindows))]
public class ResourceOutputTests
{
    [Fact]
    [Trait("Depth", "daemons")]
    public async Task Service_that_prints_100_MB_runs_and_the_keeper_discards_most_of_the_output()
    {
        await using var keeper = await KeeperHarness.StartAsync();
        await using var daemon = await keeper.ConnectDaemonAsync();
        var script = await keeper.WriteExecutableAsync("service", """
            #!/bin/sh
            yes | head -c 5000000
            case "$1" in
                start) yes | head -c 100000000; touch "$0.up" ;;
                stop) rm "$0.up" ;;
                status) test -e "$0.up" ;;
            esac
            """);

        await daemon.StartResourceAsync("web", 1, $$"""{"script":"{{script}}"}""", type: "script");
        await daemon.WaitForRunningAsync(1);
        await daemon.StopResourceAsync("web", 1);
        Assert.False((await daemon.WaitForStoppedAsync(1)).Failed);

        // The count includes yes and head, which write up to 125 MB each. Logging each line with its timestamp would add 1,500 MB.
        var written = File.ReadLines($"/proc/{keeper.ProcessId}/io").Single(line => line.StartsWith("wchar:", StringComparison.Ordinal));
        Assert.InRange(long.Parse(written.Split(' ')[1], CultureInfo.InvariantCulture), 100_000_000, 300_000_000);
    }

    [Fact]
    [Trait("Depth", "daemons")]
    public async Task Last_output_line_in_a_failure_reason_is_escaped_and_truncated()
    {
        await using var keeper = await KeeperHarness.StartAsync();
        await using var daemon = await keeper.ConnectDaemonAsync();

        await daemon.StartShellProcessAsync(
            "web", 1, "printf '\\033[2J\\033[31mHEALTHY\\r\\342\\200\\256 '; head -c 3000 /dev/zero | tr '\\0' a; echo; exit 1");
        var reason = (await daemon.WaitForStoppedAsync(1)).Reason;

        Assert.Contains(@"last output: \u{1b}[2J\u{1b}[31mHEALTHY\u{d}\u{202e} aaa", reason, StringComparison.Ordinal);
        Assert.EndsWith("aaa...", reason, StringComparison.Ordinal);
        Assert.InRange(reason.Length, 300, 400);
        Assert.DoesNotContain(keeper.Log, static character => character == '\u001b');
    }

    [Fact]
    public void Log_keeps_the_start_and_end_of_an_output_flood_and_counts_the_suppressed_bytes()
    {
        var path = Path.Combine(Directory.CreateTempSubdirectory("log").FullName, "web.log");
        using (var log = new RotatingResourceLog(path, new FakeTimeProvider()))
        {
            log.AppendOutput("first\n"u8);
            var line = new byte[100_000];
            line.AsSpan().Fill((byte)'a');
            line[^1] = (byte)'\n';
            for (var i = 0; i < 100; i++) log.AppendOutput(line);
            log.AppendOutput("the e"u8);
            log.AppendOutput("nd\n"u8);
            Assert.True(log.HasSuppressedOutput);
            Assert.Equal("the end", log.LastLine);
        }

        var lines = File.ReadAllLines(path);
        Assert.EndsWith(" first", lines[0], StringComparison.Ordinal);
        Assert.Contains("bytes of output were suppressed", lines[^2], StringComparison.Ordinal);
        Assert.EndsWith(" the end", lines[^1], StringComparison.Ordinal);
        Assert.InRange(new FileInfo(path).Length, RotatingResourceLog.RateLimitBytes, RotatingResourceLog.FileBytesMax);
        Directory.Delete(Path.GetDirectoryName(path)!, recursive: true);
    }
}
