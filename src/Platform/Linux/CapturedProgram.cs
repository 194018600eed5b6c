using System.ComponentModel;
using System.Diagnostics;
using System.Text;

namespace Membership.Linux;

/// <summary>How a run of a <see cref="CapturedProgram"/> ended.</summary>
public enum ProgramEnd
{
    Exited,

    /// <summary>The program is missing or not executable. <see cref="CapturedOutput.Errors"/> has the reason.</summary>
    CannotStart,

    /// <summary>The program was not loaded within the time limit, because its disk does not respond.</summary>
    StartTimedOut,

    /// <summary>The program and its children were killed at the time limit.</summary>
    TimedOut,

    /// <summary>The program and its children were killed, because the standard output exceeded its limit.</summary>
    OutputTooLong,
}

/// <summary>The result of one run, with the standard output and standard error up to its end.</summary>
/// <param name="ExitCode">Null unless the program has exited by itself.</param>
public sealed record CapturedOutput(ProgramEnd End, int? ExitCode, string Output, string Errors)
{
    /// <summary>The last line of standard error that is not blank; empty if there is none.</summary>
    public string LastError => Errors.Split('\n', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries).LastOrDefault("");
}

/// <summary>Runs a program to its end within a time limit, without input or a shell, and captures its output.</summary>
/// <remarks>The keeper does not use this, because it must place its children in cgroups and reap them itself.</remarks>
/// <param name="Command">The program and its arguments.</param>
public sealed record CapturedProgram(IReadOnlyList<string> Command, TimeSpan TimeLimit)
{
    /// <summary>A search path that does not depend on who runs the program.</summary>
    public const string SystemPath = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

    /// <summary>All variables of the program, which then starts in the root directory. With null, it inherits both.</summary>
    public IReadOnlyDictionary<string, string>? Environment { get; init; }

    /// <summary>The number of characters to capture from each stream. With 0, any amount of output is discarded.</summary>
    public int OutputLengthMax { get; init; } = 16 << 20;

    public TimeProvider Time { get; init; } = TimeProvider.System;

    /// <exception cref="OperationCanceledException">The caller has cancelled the run. The program has been killed.</exception>
    public async Task<CapturedOutput> RunAsync(CancellationToken cancellationToken)
    {
        using var timeout = new CancellationTokenSource(TimeLimit, Time);
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, timeout.Token);
        CapturedOutput result;
        try
        {
            using var process = await BackgroundProcessStarter.StartProcessAsync(CreateStart(), static each => each.Start(), limit.Token);
            result = process is null ? new(ProgramEnd.StartTimedOut, null, "", "") : await CaptureAsync(process, limit);
        }
        catch (Win32Exception failure)
        {
            return new CapturedOutput(ProgramEnd.CannotStart, null, "", failure.Message);
        }

        if (result.End != ProgramEnd.Exited) cancellationToken.ThrowIfCancellationRequested();
        return result;
    }

    private ProcessStartInfo CreateStart()
    {
        var start = new ProcessStartInfo(Command[0], Command.Skip(1));
        start.RedirectStandardInput = start.RedirectStandardOutput = start.RedirectStandardError = true;
        if (Environment is null) return start;
        start.WorkingDirectory = "/";
        start.Environment.Clear();
        foreach (var (name, value) in Environment) start.Environment[name] = value;
        return start;
    }

    private async Task<CapturedOutput> CaptureAsync(Process process, CancellationTokenSource limit)
    {
        StringBuilder output = new(), errors = new();
        process.StandardInput.Close();
        try
        {
            await Task.WhenAll(
                ReadAsync(process.StandardOutput, output, limit), ReadAsync(process.StandardError, errors, limit),
                process.WaitForExitAsync(limit.Token));
            if (output.Length <= OutputLengthMax) return new CapturedOutput(ProgramEnd.Exited, process.ExitCode, $"{output}", $"{errors}");
        }
        catch (OperationCanceledException)
        {
            BackgroundProcessStarter.KillProcessTree(process);
        }

        return new CapturedOutput(
            output.Length > OutputLengthMax ? ProgramEnd.OutputTooLong : ProgramEnd.TimedOut, null, $"{output}", $"{errors}");

        // Output that is not kept is still read, because a full pipe would block the program.
        async Task ReadAsync(StreamReader from, StringBuilder text, CancellationTokenSource end)
        {
            var buffer = new char[1024];
            while (await from.ReadAsync(buffer, end.Token) is > 0 and var count)
            {
                if (OutputLengthMax > 0 && text.Length <= OutputLengthMax) text.Append(buffer, 0, count);
                if (text == output && text.Length > OutputLengthMax) await end.CancelAsync();
            }
        }
    }
}
