using System.Collections.Concurrent;
using System.Diagnostics;
using System.Globalization;
using System.Text.RegularExpressions;
using Membership.Namespaces;

namespace Membership.Cli.Tests.Demo;

/// <summary>Runs the real <c>mbr demo</c> in a child process and collects its output.</summary>
internal sealed partial class DemoChildProcess : IAsyncDisposable
{
    private static readonly TimeSpan WaitTimeout = TimeSpan.FromMinutes(4);
    private readonly Process _process;
    private readonly ConcurrentQueue<string> _lines = new();
    private readonly Task _reading;

    private DemoChildProcess(Process process)
    {
        _process = process;
        _reading = Task.WhenAll(ReadAsync(process.StandardOutput), ReadAsync(process.StandardError));
    }

    public int ProcessId => _process.Id;

    /// <summary>The demo's standard output and standard error so far.</summary>
    public string Output => string.Join('\n', _lines);

    /// <summary>The demo's working directory, or an empty string until the demo has printed it.</summary>
    public string Folder => FolderPathRegex().Match(Output).Groups["path"].Value;

    /// <summary>The process IDs of all daemons that the demo has started.</summary>
    public IReadOnlyList<int> DaemonProcessIds =>
        [.. DaemonStartedRegex().Matches(Output).Select(found => int.Parse(found.Groups["id"].Value, CultureInfo.InvariantCulture))];

    public static DemoChildProcess Start(params string[] arguments)
    {
        // Reset the signal handling. Otherwise the demo would inherit signals that this process ignores (under nohup or as a background
        // job).
        var start = new ProcessStartInfo("env", ["--default-signal=HUP,INT,TERM", SourceTree.MbrLauncher, "demo", .. arguments])
        {
            RedirectStandardInput = true,
            RedirectStandardOutput = true,
            RedirectStandardError = true,
        };
        return new DemoChildProcess(Process.Start(start) ?? throw new InvalidOperationException($"cannot start {SourceTree.MbrLauncher}"));
    }

    /// <summary>Waits until the demo's output satisfies a condition. Throws on timeout or if the demo exits first.</summary>
    public Task WaitForOutputAsync(Func<DemoChildProcess, bool> condition, string description) => Eventually.HoldsAsync(
        description, WaitTimeout,
        () =>
        {
            var hasEnded = _process.HasExited && _reading.IsCompleted;
            if (condition(this)) return true;
            Assert.False(hasEnded, $"expected {description}, but the demo exited with this output:\n{Output}");
            return false;
        },
        () => Output);

    /// <summary>Sends the demo a signal, given by name, such as TERM.</summary>
    public async Task SignalAsync(string signal)
    {
        using var kill = Process.Start("kill", [$"-{signal}", _process.Id.ToString(CultureInfo.InvariantCulture)]);
        await kill.WaitForExitAsync();
    }

    /// <summary>Waits for the demo to exit and returns its exit code.</summary>
    public async Task<int> WaitForExitAsync()
    {
        await _process.WaitForExitAsync().WaitAsync(WaitTimeout);
        await _reading;
        return _process.ExitCode;
    }

    /// <summary>Returns whether the process with this ID is running and belongs to this demo.</summary>
    public bool IsDaemonAlive(int daemon)
    {
        try
        {
            return File.ReadAllText($"/proc/{daemon}/cmdline").Contains(Folder, StringComparison.Ordinal);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            return false;
        }
    }

    /// <summary>
    /// Lists the processes whose command line or environment contains the demo's folder, including processes started by keepers.
    /// </summary>
    public IReadOnlyList<string> ListProcesses()
    {
        var found = new List<string>();
        foreach (var process in Directory.EnumerateDirectories("/proc").Where(path => char.IsAsciiDigit(Path.GetFileName(path)[0])))
        {
            try
            {
                var line = File.ReadAllText($"{process}/cmdline").Replace('\0', ' ');
                if (line.Contains(Folder, StringComparison.Ordinal)
                    || File.ReadAllText($"{process}/environ").Contains(Folder, StringComparison.Ordinal))
                    found.Add($"{Path.GetFileName(process)} {line}");
            }
            catch (Exception error) when (error is IOException or UnauthorizedAccessException)
            {
                // The process has exited or belongs to another user.
            }
        }

        return found;
    }

    /// <summary>Waits until all daemons of the demo have exited.</summary>
    public Task WaitForDaemonsToExitAsync() =>
        Eventually.HoldsAsync("the end of all daemons", WaitTimeout, () => !DaemonProcessIds.Any(IsDaemonAlive), () => Output);

    public async ValueTask DisposeAsync()
    {
        if (!_process.HasExited) _process.Kill();
        await _reading;
        _process.Dispose();
        if (Folder.Length > 0 && Directory.Exists(Folder)) Directory.Delete(Folder, recursive: true);
    }

    private async Task ReadAsync(StreamReader reader)
    {
        while (await reader.ReadLineAsync() is { } line) _lines.Enqueue(line);
    }

    [GeneratedRegex(@" in (?<path>/\S+/membership-demo\.\S+?), random seed")]
    private static partial Regex FolderPathRegex();

    [GeneratedRegex(@"n\d started \(pid (?<id>\d+)\)")]
    private static partial Regex DaemonStartedRegex();
}
