using System.ComponentModel;
using System.Diagnostics;
using System.Globalization;
using Membership.Daemon.Configuration;

namespace Membership.Daemon.Witness.Client;

/// <summary>Runs the heuristics commands in parallel. Each is executed directly, without a shell, in a minimal environment.</summary>
internal static class HeuristicsRunner
{
    /// <summary>The PATH for the commands, independent of the daemon's own.</summary>
    private const string SearchPath = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

    /// <summary>
    /// Returns null if every command exited with code 0 in time. Otherwise returns the first failed command and its outcome.
    /// </summary>
    /// <param name="options">The commands and their timeout.</param>
    /// <param name="time">The clock for the timeout.</param>
    /// <param name="cancellationToken">Cancels the wait and kills the commands.</param>
    public static async Task<(string Command, string Outcome)?> RunAsync(
        HeuristicsOptions options, TimeProvider time, CancellationToken cancellationToken)
    {
        var outcomes = await Task.WhenAll(options.Commands.Select(command => RunAsync(command, options.Timeout, time, cancellationToken)));
        for (var i = 0; i < outcomes.Length; i++)
        {
            if (outcomes[i] is { } outcome) return (Printable.Escape(string.Join(' ', options.Commands[i]), 200), outcome);
        }

        return null;
    }

    private static async Task<string?> RunAsync(
        IReadOnlyList<string> command, TimeSpan timeout, TimeProvider time, CancellationToken cancellationToken)
    {
        var start = new ProcessStartInfo(command[0])
        {
            UseShellExecute = false,
            RedirectStandardInput = true,
            RedirectStandardOutput = true,
            RedirectStandardError = true,
            WorkingDirectory = "/",
        };
        foreach (var argument in command.Skip(1)) start.ArgumentList.Add(argument);
        start.Environment.Clear();
        start.Environment["PATH"] = SearchPath;
        start.Environment["LC_ALL"] = "C";
        using var timeoutSource = new CancellationTokenSource(timeout, time);
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, timeoutSource.Token);
        Process? started;
        try
        {
            started = await BackgroundProcessStarter.StartProcessAsync(start, static process => process.Start(), limit.Token);
        }
        catch (Win32Exception startFailure)
        {
            return $"cannot be started: {startFailure.Message}";
        }

        if (started is not { } process)
        {
            cancellationToken.ThrowIfCancellationRequested();
            return $"did not start within {Units.Format(timeout)}: the disk that holds it is not responding";
        }

        using var disposeProcess = process;
        process.StandardInput.Close();
        try
        {
            // The output is discarded, but it must be drained so that a full pipe cannot block the command.
            await Task.WhenAll(
                DrainAsync(process.StandardOutput, limit.Token), DrainAsync(process.StandardError, limit.Token),
                process.WaitForExitAsync(limit.Token));
            return process.ExitCode == 0 ? null : string.Create(CultureInfo.InvariantCulture, $"exited with code {process.ExitCode}");
        }
        catch (OperationCanceledException)
        {
            BackgroundProcessStarter.KillProcessTree(process);
            cancellationToken.ThrowIfCancellationRequested();
            return $"timed out after {Units.Format(timeout)} and was killed";
        }
    }

    private static async Task DrainAsync(StreamReader from, CancellationToken cancellationToken)
    {
        var buffer = new char[1024];
        while (await from.ReadAsync(buffer, cancellationToken) > 0)
        {
        }
    }
}
