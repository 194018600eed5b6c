using System.Diagnostics;
using Membership.Namespaces;
using Membership.V1;
using Xunit;

namespace Membership.EndToEnd.Browser;

/// <summary>
/// Tests the web page in a real browser while daemons are killed, isolated and frozen. The headline must be correct within two seconds, and
/// the layout must not shift.
/// </summary>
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

    private static readonly TimeSpan UpdateDeadline = TimeSpan.FromSeconds(2);
    // The time that a service needs to fail over before the headline can be correct.
    private static readonly TimeSpan FailoverTime = TimeSpan.FromSeconds(1.1);
    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(60);

    [BrowserFact]
    public async Task Headline_shows_the_current_cluster_state_within_two_seconds()
    {
        var port = FreePort();
        await using var cluster = new LoopbackCluster(3, Configuration)
        {
            ExtraArguments = node => node switch { 1 => ["--allow-fault-injection"], 2 => ["--page", $"127.0.0.1:{port}"], _ => [] },
        };
        await cluster.StartAllAsync();
        using var browser = OpenBrowser($"http://127.0.0.1:{port}/");
        await WaitForHeadlineAsync(browser, "The cluster is healthy.", WaitTimeout);

        await RunPageCheckAsync(browser, "use", "used");
        await RunPageCheckAsync(browser, "fill", "filled");

        cluster.Kill(1);
        await WaitForHeadlineAsync(browser, "n1 is missing. All services are running.", UpdateDeadline + FailoverTime);
        await RunPageCheckAsync(browser, "look", "looked");

        cluster.Daemon(2).Pause();
        await WaitForHeadlineAsync(browser, "No response from n2", TimeSpan.FromSeconds(3) + UpdateDeadline);
        cluster.Daemon(2).Resume();
        await WaitForHeadlineAsync(browser, "n1 is missing. All services are running.", WaitTimeout);

        cluster.Kill(2);
        await WaitForHeadlineAsync(browser, "No response from n2", TimeSpan.FromSeconds(3) + UpdateDeadline);
        cluster.Start(1);
        cluster.Start(2);
        await WaitForHeadlineAsync(browser, "The cluster is healthy.", WaitTimeout);

        foreach (var direction in new[] { Direction.Unspecified, Direction.In, Direction.Out })   // Unspecified blocks both directions.
        {
            await cluster.IsolateAsync(1, direction: direction);
            await WaitForHeadlineAsync(browser, "n1 is missing. All services are running.", UpdateDeadline + FailoverTime);
            await cluster.IsolateAsync(1, isIsolated: false);
            await WaitForHeadlineAsync(browser, "The cluster is healthy.", WaitTimeout);
        }

        cluster.Kill(1);
        cluster.Kill(3);
        // The extra second is for failure detection.
        await WaitForHeadlineAsync(
            browser, "n2 has no quorum: no services can run on this node.", UpdateDeadline + TimeSpan.FromSeconds(1));
        await browser.StandardInput.WriteLineAsync("end");
        await browser.WaitForExitAsync().WaitAsync(WaitTimeout);
    }

    private static async Task RunPageCheckAsync(Process browser, string check, string successLine)
    {
        await browser.StandardInput.WriteLineAsync(check);
        for (var line = "headline"; line != successLine;)
        {
            line = await ReadLineAsync(browser, 3 * WaitTimeout);   // A check opens many pages, so it needs a longer timeout.
            Assert.True(line == successLine || line.StartsWith("headline", StringComparison.Ordinal), line);
        }
    }

    private static Process OpenBrowser(string url)
    {
        var folder = Environment.GetEnvironmentVariable("REWRITE") == "1" ? "docs" : ".build";
        var start = new ProcessStartInfo(
            "node",
            [
                Path.Combine(AppContext.BaseDirectory, "Browser", "page.cjs"), url,
                Path.Combine(ExecutablesUnderTest.RepositoryRoot, folder, "page.png"),
            ])
        { RedirectStandardInput = true, RedirectStandardOutput = true };
        start.Environment["NODE_PATH"] = BrowserFactAttribute.Modules;
        return Process.Start(start)!;   // The result is null only with UseShellExecute.
    }

    /// <summary>Waits until the page shows a headline that starts with the given text. Other headlines may appear first.</summary>
    private static async Task WaitForHeadlineAsync(Process browser, string wanted, TimeSpan within)
    {
        var began = Stopwatch.GetTimestamp();
        for (var line = ""; !line.StartsWith($"headline {wanted}", StringComparison.Ordinal);)
        {
            line = await ReadLineAsync(browser, within - Stopwatch.GetElapsedTime(began));
            Assert.DoesNotMatch("^wrong", line);
        }
    }

    private static async Task<string> ReadLineAsync(Process browser, TimeSpan within) =>
        await browser.StandardOutput.ReadLineAsync().WaitAsync(within > TimeSpan.Zero ? within : TimeSpan.Zero) ?? "the browser exited";

    private static int FreePort()
    {
        using var listener = new System.Net.Sockets.TcpListener(System.Net.IPAddress.Loopback, 0);
        listener.Start();
        return ((System.Net.IPEndPoint)listener.LocalEndpoint).Port;
    }
}

/// <summary>Marks a test that needs a browser. Without one, the test is skipped with installation instructions.</summary>
[AttributeUsage(AttributeTargets.Method)]
public sealed class BrowserFactAttribute : FactAttribute
{
    public BrowserFactAttribute()
    {
        if (ExternalCommand.FindExecutable("chromium") is null || ExternalCommand.FindExecutable("node") is null
            || !Directory.Exists(Path.Combine(Modules, "playwright-core")))
            Skip = "No browser found. ./test.sh system installs playwright-core and Debian's chromium and nodejs.";
    }

    /// <summary>The directory into which test.sh restores the Node.js packages.</summary>
    public static string Modules { get; } = Path.Combine(ExecutablesUnderTest.RepositoryRoot, ".build", "interop", "node_modules");
}
