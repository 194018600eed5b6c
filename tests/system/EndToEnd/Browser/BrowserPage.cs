using System.Diagnostics;
using Membership.Namespaces;
using Xunit;

namespace Membership.EndToEnd.Browser;

/// <summary>The web page, open in Chromium. <c>page.cjs</c> drives the browser and describes the commands.</summary>
internal sealed class BrowserPage : IAsyncDisposable
{
    /// <summary>The limit for waits whose duration the test does not judge.</summary>
    public static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(60);

    private readonly Process _browser;
    private string _headline = "";

    /// <summary>Opens the page. Screenshots go to <c>.build/page</c>.</summary>
    /// <param name="script">The script that drives the browser.</param>
    /// <param name="networkNamespace">The namespace of the browser's host, or null for this process's.</param>
    public BrowserPage(string url, string script = "page.cjs", string? networkNamespace = null)
    {
        var root = ExecutablesUnderTest.RepositoryRoot;
        string[] launcher = networkNamespace is null ? [] : ["ip", "netns", "exec", networkNamespace];
        string[] command = [.. launcher, "node", Path.Combine(AppContext.BaseDirectory, "Browser", script), url, root];
        var start = new ProcessStartInfo(command[0], command[1..])
        {
            RedirectStandardInput = true,
            RedirectStandardOutput = true,
        };
        start.Environment["NODE_PATH"] = BrowserFactAttribute.Modules;
        _browser = Process.Start(start)!;   // The result is null only with UseShellExecute.
    }

    /// <summary>Runs commands of the script, and fails with everything that one of them finds wrong.</summary>
    public async Task CheckAsync(params string[] commands)
    {
        foreach (var command in commands)
        {
            await _browser.StandardInput.WriteLineAsync(command);
            // A check opens many pages, so it needs a longer timeout.
            while (!await ReadLineAsync(4 * WaitTimeout, command))
            {
            }
        }
    }

    /// <summary>Waits until the page shows a headline that starts with the given text. Other headlines may appear first.</summary>
    public async Task WaitForHeadlineAsync(string wanted, TimeSpan? within = null)
    {
        var began = Stopwatch.GetTimestamp();
        while (!_headline.StartsWith(wanted, StringComparison.Ordinal))
            await ReadLineAsync((within ?? WaitTimeout) - Stopwatch.GetElapsedTime(began), $"the headline \"{wanted}\"");
    }

    public async ValueTask DisposeAsync()
    {
        _browser.StandardInput.Close();
        await _browser.WaitForExitAsync().WaitAsync(WaitTimeout).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _browser.Kill(entireProcessTree: true);
        _browser.Dispose();
    }

    /// <summary>Returns true if the line reports the end of a command, and false if it reports a new headline.</summary>
    private async Task<bool> ReadLineAsync(TimeSpan within, string awaited)
    {
        var reading = _browser.StandardOutput.ReadLineAsync();
        await ((Task)reading).WaitAsync(within > TimeSpan.Zero ? within : TimeSpan.Zero)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        Assert.True(reading.IsCompleted, $"timed out waiting for {awaited}; the headline is \"{_headline}\"");
        var line = await reading ?? "the browser exited";
        if (line == "done") return true;
        Assert.True(line.StartsWith("headline ", StringComparison.Ordinal), $"{awaited}: {line}");
        _headline = line["headline ".Length..];
        return false;
    }
}
