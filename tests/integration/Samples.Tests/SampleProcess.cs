using System.Diagnostics;
using System.Reflection;
using Membership.Client;
using Membership.Namespaces;

namespace Membership.Samples.Tests;

/// <summary>
/// A sample process that is connected to one daemon. Records its output line by line and can write to its standard input.
/// </summary>
internal sealed class SampleProcess : IAsyncDisposable
{
    private static readonly TimeSpan WaitLimit = TimeSpan.FromSeconds(60);

    /// <summary>Debian's Python interpreter, which can import the Python packages installed through apt.</summary>
    public const string Python = "/usr/bin/python3";

    private readonly Process _process;
    private readonly string _name;
    private readonly List<string> _lines = [];

    private SampleProcess(string name, Process process)
    {
        _name = name;
        _process = process;
        process.OutputDataReceived += (_, line) => RecordLine(line.Data);
        process.ErrorDataReceived += (_, line) => RecordLine(line.Data);
        process.BeginOutputReadLine();
        process.BeginErrorReadLine();
    }

    public IReadOnlyList<string> Lines
    {
        get
        {
            lock (_lines) return [.. _lines];
        }
    }

    /// <summary>Starts a C# sample from the samples folder.</summary>
    public static SampleProcess Start(string sample, string socket, params string[] arguments)
    {
        string program = Path.Combine(
            ExecutablesUnderTest.RepositoryRoot, "samples", sample, "bin", GetBuildMetadata("Configuration"), "net10.0", $"{sample}.dll");
        return Start(
            sample,
            new ProcessStartInfo("dotnet", [program, .. arguments])
            {
                Environment = { [MembershipClientOptions.EndpointVariable] = $"unix://{socket}" },
            });
    }

    /// <summary>Runs a shell command in a folder. The command itself must select the daemon.</summary>
    public static SampleProcess StartCommand(string command, string folder) =>
        Start(command.Trim(), new ProcessStartInfo("bash", ["-euc", command]) { WorkingDirectory = folder });

    /// <summary>Starts a sample that is a Python script.</summary>
    /// <param name="script">The script's path, relative to the samples folder.</param>
    /// <param name="modules">The directory of the script's Python modules.</param>
    /// <param name="socket">The socket of the daemon to connect to.</param>
    /// <param name="arguments">The script's arguments.</param>
    public static SampleProcess StartPython(string script, string modules, string socket, params string[] arguments) =>
        Start(script, new ProcessStartInfo(Python, [Path.Combine(ExecutablesUnderTest.RepositoryRoot, "samples", script), .. arguments])
        {
            Environment =
            {
                [MembershipClientOptions.EndpointVariable] = $"unix://{socket}",
                ["PYTHONPATH"] = modules,
                ["PYTHONDONTWRITEBYTECODE"] = "1",
            },
        });

    private static SampleProcess Start(string name, ProcessStartInfo start)
    {
        start.RedirectStandardInput = start.RedirectStandardOutput = start.RedirectStandardError = true;
        // Environment variables set by the test's own build must not affect a build that the sample starts.
        foreach (string variable in start.Environment.Keys.Where(key => key.StartsWith("MSBUILD", StringComparison.OrdinalIgnoreCase))
            .ToList())
            start.Environment.Remove(variable);
        start.Environment.Remove("NUGET_PACKAGES");
        return new SampleProcess(name, Process.Start(start) ?? throw new InvalidOperationException($"{name} did not start"));
    }

    /// <summary>Returns an assembly metadata value that the build recorded in the test assembly.</summary>
    public static string GetBuildMetadata(string key) =>
        typeof(SampleProcess).Assembly.GetCustomAttributes<AssemblyMetadataAttribute>().Single(attribute => attribute.Key == key).Value
        ?? "";

    public async Task WriteLineAsync(string line)
    {
        await _process.StandardInput.WriteLineAsync(line);
        await _process.StandardInput.FlushAsync();
    }

    /// <summary>Waits until the output contains the line. A line that was printed earlier also counts.</summary>
    public Task WaitForLineAsync(string line) => WaitForLineAsync($"\"{line}\"", printed => printed == line);

    public Task WaitForLineAsync(string description, Func<string, bool> condition) =>
        WaitForOutputAsync(description, lines => lines.Any(condition));

    /// <summary>Waits until the given line is the last line of the output.</summary>
    public Task WaitForLastLineAsync(string line) =>
        WaitForOutputAsync($"\"{line}\" last", lines => lines is [.., var last] && last == line);

    /// <summary>Sends SIGTERM and waits for the process to exit. Throws if the exit code is not 0.</summary>
    public async Task StopAsync()
    {
        Signal("TERM");
        await _process.WaitForExitAsync().WaitAsync(WaitLimit);
        if (_process.ExitCode != 0)
            throw new InvalidOperationException($"{_name} exited with code {_process.ExitCode}: {string.Join('\n', Lines)}");
    }

    /// <summary>Sends a signal, given by its name without the SIG prefix.</summary>
    public void Signal(string name) => ExternalCommand.Run("kill", $"-{name}", $"{_process.Id}");

    /// <summary>Kills the process with SIGKILL.</summary>
    public void Kill() => _process.Kill();

    public async ValueTask DisposeAsync()
    {
        if (!_process.HasExited) _process.Kill(entireProcessTree: true);
        await _process.WaitForExitAsync();
        _process.Dispose();
    }

    private async Task WaitForOutputAsync(string description, Func<IReadOnlyList<string>, bool> condition) =>
        await Eventually.HoldsAsync($"{_name} print {description}", WaitLimit, () => condition(Lines), () => string.Join('\n', Lines));

    private void RecordLine(string? line)
    {
        if (line is null) return;
        lock (_lines) _lines.Add(line);
    }
}
