using System.Diagnostics;
using Membership.Namespaces;
using Membership.V1;
using Xunit;

namespace Membership.EndToEnd.Browser;

/// <summary>The page in a real browser while real daemons are killed, cut and frozen: the headline is right within two seconds, and nothing on it jumps.</summary>
[Trait("Depth", "system")]
public sealed class BrowserTests
{
    private const string Configuration = """
        api: { page_shows: reasons }
        resources:
          - { name: web, type: process, command: [/usr/bin/sleep, "100000"], prefer: [n1] }
          - { name: db, type: process, command: [/usr/bin/sleep, "100000"], prefer: [n2] }
          - { name: log, type: process, command: [/usr/bin/sh, -c, "echo '<img src=x onerror=alert(1)>'; exec sleep 100000"], with: db }

        """;

    private static readonly TimeSpan Soon = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan Moves = TimeSpan.FromSeconds(1.1);   // a service, first
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(60);

    [BrowserFact]
    public async Task The_headline_tells_what_is_within_two_seconds()
    {
        var port = FreePort();
        await using var cluster = new LoopbackCluster(3, Configuration) { MoreArguments = node => node switch { 1 => ["--allow-fault-injection"], 2 => ["--page", $"127.0.0.1:{port}"], _ => [] } };
        await cluster.StartAllAsync();
        using var browser = Open($"http://127.0.0.1:{port}/");
        await HeadlineAsync(browser, "All is well.", Limit);

        await DoAsync(browser, "use", "used");
        await DoAsync(browser, "fill", "filled");

        cluster.Kill(1);
        await HeadlineAsync(browser, "n1 is missing. All services run.", Soon + Moves);
        await DoAsync(browser, "look", "looked");

        cluster.Daemon(2).Pause();
        await HeadlineAsync(browser, "No news from n2", TimeSpan.FromSeconds(3) + Soon);
        cluster.Daemon(2).Resume();
        await HeadlineAsync(browser, "n1 is missing. All services run.", Limit);

        cluster.Kill(2);
        await HeadlineAsync(browser, "No news from n2", TimeSpan.FromSeconds(3) + Soon);
        cluster.Start(1);
        cluster.Start(2);
        await HeadlineAsync(browser, "All is well.", Limit);

        foreach (var direction in new[] { Direction.Unspecified, Direction.In, Direction.Out })   // both at first
        {
            await cluster.CutAsync(1, direction: direction);
            await HeadlineAsync(browser, "n1 is missing. All services run.", Soon + Moves);
            await cluster.CutAsync(1, isCut: false);
            await HeadlineAsync(browser, "All is well.", Limit);
        }

        cluster.Kill(1);
        cluster.Kill(3);
        await HeadlineAsync(browser, "n2 has no quorum: nothing may run here.", Soon + TimeSpan.FromSeconds(1));   // a dead one is noticed first
        await browser.StandardInput.WriteLineAsync("end");
        await browser.WaitForExitAsync().WaitAsync(Limit);
    }

    private static async Task DoAsync(Process browser, string what, string done)
    {
        await browser.StandardInput.WriteLineAsync(what);
        for (var line = "headline"; line != done;)
        {
            line = await NextAsync(browser, 3 * Limit);   // many pages are opened
            Assert.True(line == done || line.StartsWith("headline", StringComparison.Ordinal), line);
        }
    }

    private static Process Open(string url)
    {
        var folder = Environment.GetEnvironmentVariable("REWRITE") == "1" ? "docs" : ".build";
        var start = new ProcessStartInfo("node", [Path.Combine(AppContext.BaseDirectory, "Browser", "page.cjs"), url, Path.Combine(DaemonProgram.RepositoryRoot, folder, "page.png")]) { RedirectStandardInput = true, RedirectStandardOutput = true };
        start.Environment["NODE_PATH"] = BrowserFactAttribute.Modules;
        return Process.Start(start)!;   // null only with a shell
    }

    /// <summary>Other headlines may come before it.</summary>
    private static async Task HeadlineAsync(Process browser, string wanted, TimeSpan within)
    {
        var began = Stopwatch.GetTimestamp();
        for (var line = ""; !line.StartsWith($"headline {wanted}", StringComparison.Ordinal);)
        {
            line = await NextAsync(browser, within - Stopwatch.GetElapsedTime(began));
            Assert.DoesNotMatch("^wrong", line);
        }
    }

    private static async Task<string> NextAsync(Process browser, TimeSpan within) => await browser.StandardOutput.ReadLineAsync().WaitAsync(within > TimeSpan.Zero ? within : TimeSpan.Zero) ?? "the browser ended";

    private static int FreePort()
    {
        using var listener = new System.Net.Sockets.TcpListener(System.Net.IPAddress.Loopback, 0);
        listener.Start();
        return ((System.Net.IPEndPoint)listener.LocalEndpoint).Port;
    }
}

/// <summary>Skipped, with the way to get it, where there is no browser.</summary>
[AttributeUsage(AttributeTargets.Method)]
public sealed class BrowserFactAttribute : FactAttribute
{
    public BrowserFactAttribute()
    {
        if (Command.Find("chromium") is null || Command.Find("node") is null || !Directory.Exists(Path.Combine(Modules, "playwright-core"))) Skip = "There is no browser: ./test.sh system installs Debian's chromium and nodejs, and playwright-core.";
    }

    /// <summary>Where test.sh restores packages of node.</summary>
    public static string Modules { get; } = Path.Combine(DaemonProgram.RepositoryRoot, ".build", "interop", "node_modules");
}
