using System.Globalization;
using Membership.Configuration;
using Membership.Linux;
using Membership.Settings;

namespace Membership.Daemon.Witness.Client;

/// <summary>Runs the heuristics commands in parallel. Each is executed directly, without a shell, in a minimal environment.</summary>
internal static class HeuristicsRunner
{
    private static readonly Dictionary<string, string> Environment = new() { ["PATH"] = CapturedProgram.SystemPath, ["LC_ALL"] = "C" };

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
            if (outcomes[i] is { } outcome)
                return (Printable.Escape(InlineSecrets.Redact(string.Join(' ', options.Commands[i])), 200), outcome);
        }

        return null;
    }

    private static async Task<string?> RunAsync(
        IReadOnlyList<string> command, TimeSpan timeout, TimeProvider time, CancellationToken cancellationToken)
    {
        var run = await new CapturedProgram(command, timeout) { Environment = Environment, OutputLengthMax = 0, Time = time }
            .RunAsync(cancellationToken);
        return run.End switch
        {
            ProgramEnd.Exited => run.ExitCode == 0 ? null : string.Create(CultureInfo.InvariantCulture, $"exited with code {run.ExitCode}"),
            ProgramEnd.CannotStart => $"cannot be started: {run.Errors}",
            ProgramEnd.StartTimedOut => $"did not start within {Units.Format(timeout)}: the disk that holds it is not responding",
            _ => $"timed out after {Units.Format(timeout)} and was killed",
        };
    }
}
