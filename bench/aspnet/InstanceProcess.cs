using System.Diagnostics;
using System.Globalization;

namespace Membership.Bench.AspNet;

/// <summary>An <see cref="Instance"/> in a process of its own, which ends with its standard input.</summary>
internal sealed class InstanceProcess(string system, string address, string application) : IDisposable
{
    public const string CommandFlag = "--instance";

    private static readonly TimeSpan AnswerTimeout = TimeSpan.FromSeconds(60);

    private readonly Process _process = Process.Start(
        new ProcessStartInfo("dotnet", [typeof(Instance).Assembly.Location, CommandFlag, system, address, application])
        {
            RedirectStandardInput = true,
            RedirectStandardOutput = true,
        })!;   // The result is null only with UseShellExecute.

    public async Task<double> AskAsync(string command)
    {
        await _process.StandardInput.WriteLineAsync(command);
        // Reading a pipe blocks a thread, and the pool adds threads only slowly.
        string? answer = await Task.Factory
            .StartNew(_process.StandardOutput.ReadLine, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default)
            .WaitAsync(AnswerTimeout);
        return double.Parse(
            answer ?? throw new IOException($"An instance on {system} exited during {command}."), CultureInfo.InvariantCulture);
    }

    public void Dispose()
    {
        _process.Kill();
        _process.WaitForExit();
        _process.Dispose();
    }
}
