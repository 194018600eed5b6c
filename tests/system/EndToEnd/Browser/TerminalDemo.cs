using System.Diagnostics;
using System.Text.RegularExpressions;
using Membership.Namespaces;

namespace Membership.EndToEnd.Browser;

/// <summary>Runs <c>mbr demo --page</c> on a pseudo-terminal, because the demo reads keys only from a terminal.</summary>
internal sealed partial class TerminalDemo : IAsyncDisposable
{
    private readonly Process _terminal;
    private readonly TaskCompletionSource<string> _url = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly Task _reading;

    public TerminalDemo()
    {
        var start = new ProcessStartInfo("script", ["-qec", "stty cols 160 rows 40; exec \"$MBR\" demo --page", "/dev/null"])
        {
            RedirectStandardInput = true,
            RedirectStandardOutput = true,
            Environment = { ["MBR"] = ExecutablesUnderTest.CliPath, ["TERM"] = "xterm", ["SHELL"] = "/bin/sh" },
        };
        if (ExecutablesUnderTest.DotnetRoot is { } root) start.Environment["DOTNET_ROOT"] = root;
        _terminal = Process.Start(start)!;   // The result is null only with UseShellExecute.
        _reading = ReadScreenAsync();
    }

    /// <summary>Waits until the demo shows the URL of its page.</summary>
    public Task<string> GetUrlAsync() => _url.Task.WaitAsync(BrowserPage.WaitTimeout);

    public Task PressAsync(char key) => _terminal.StandardInput.WriteAsync(key);

    public async ValueTask DisposeAsync()
    {
        if (!_terminal.HasExited) await PressAsync('q');
        await _terminal.WaitForExitAsync().WaitAsync(BrowserPage.WaitTimeout).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _terminal.Kill(entireProcessTree: true);
        await _reading;
        _terminal.Dispose();
    }

    private async Task ReadScreenAsync()
    {
        var lastLine = "";
        while (await _terminal.StandardOutput.ReadLineAsync() is { } line)
        {
            if (UrlRegex().Match(line) is { Success: true } url) _url.TrySetResult(url.Value);
            if (line.Length > 0) lastLine = line;
        }

        _url.TrySetException(new InvalidOperationException($"the demo ended without showing a URL: {lastLine}"));
    }

    [GeneratedRegex(@"http://127\.0\.0\.1:\d+/#[0-9a-f]{32}")]
    private static partial Regex UrlRegex();
}
