using System.Text;
using System.Text.Json;
using Membership.Cli.Run;
using Membership.Cli.Text;
using Membership.Import;
using Membership.Tests;
using Microsoft.Extensions.Time.Testing;

namespace Membership.Cli.Tests;

/// <summary>The exit code and captured output of an <c>mbr</c> command that ran inside the test process.</summary>
internal sealed record MbrRun(int ExitCode, string Output, string Error)
{
    /// <summary>Standard output, parsed as a single JSON object.</summary>
    public JsonElement Json => JsonDocument.Parse(Output).RootElement;

    /// <summary>Standard output, parsed as one JSON object per line.</summary>
    public IReadOnlyList<JsonElement> JsonLines =>
        [.. Output.Split('\n', StringSplitOptions.RemoveEmptyEntries).Select(static line => JsonDocument.Parse(line).RootElement)];

    /// <summary>Runs an <c>mbr</c> command line against the given daemons with the default setup, and captures its output.</summary>
    public static Task<MbrRun> RunWithDaemonsAsync(Run.IDaemonConnector daemons, params string[] arguments) =>
        RunWithSetupAsync(new MbrSetup(daemons), arguments);

    /// <summary>Runs an <c>mbr</c> command line, and lets the time pass once the command has started the given timeout.</summary>
    public static async Task<MbrRun> RunUntilTimeoutAsync(MbrSetup setup, TimeSpan timeout, params string[] arguments)
    {
        var clock = new ControlledClock();
        var running = RunWithSetupAsync(setup with { Time = clock }, arguments);
        await clock.WaitForTimersAsync(timeout);
        return await clock.AdvanceUntilCompletedAsync(running, timeout);
    }

    /// <summary>Runs an <c>mbr</c> command line with the given setup, and captures its output.</summary>
    public static async Task<MbrRun> RunWithSetupAsync(MbrSetup setup, params string[] arguments)
    {
        using var input = new MemoryStream(setup.RedirectedInput ?? Encoding.UTF8.GetBytes(setup.TerminalInput ?? ""));
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(setup.Cancellation);
        using var output = new InterruptingStream(setup.InterruptAfterLines, setup.Interrupt ?? stop.Cancel);
        using var error = new MemoryStream();
        var host = new CliHost(input, output, error)
        {
            Connector = setup.Daemons,
            Terminal = setup.Terminal,
            GetEnvironmentVariable = name => setup.Environment.GetValueOrDefault(name),
            InputIsRedirected = setup.RedirectedInput is not null,
            ErrorIsTerminal = setup.ErrorIsTerminal,
            Time = setup.Time,
            ProgramDirectory = setup.ProgramDirectory,
            InspectLocalHost = () => setup.Host,
        };
        var exitCode = await HeartbeatCommandEmulator.RunAsync(setup.ProgramName, arguments, host, stop.Token);
        var run = new MbrRun(exitCode, Encoding.UTF8.GetString(output.ToArray()), Encoding.UTF8.GetString(error.ToArray()));
        Assert.DoesNotMatch(@"\{[a-z]+\}", run.Error);   // Catches unfilled placeholders in error catalogue messages.
        return run;
    }
}

/// <summary>The environment of an <c>mbr</c> run: reachable daemons, terminal, environment variables and standard input.</summary>
internal sealed record MbrSetup(Run.IDaemonConnector Daemons)
{
    /// <summary>The name under which the program is invoked: <c>mbr</c>, or the name of a symbolic link to it.</summary>
    public string ProgramName { get; init; } = "mbr";

    public Terminal Terminal { get; init; } = Terminal.Plain;

    public Dictionary<string, string> Environment { get; init; } = [];

    /// <summary>The bytes of redirected standard input, or null if standard input is a terminal.</summary>
    public byte[]? RedirectedInput { get; init; }

    /// <summary>The text that the operator types when standard input is a terminal.</summary>
    public string? TerminalInput { get; init; }

    /// <summary>Whether standard error is a terminal.</summary>
    public bool ErrorIsTerminal { get; init; }

    public string ProgramDirectory { get; init; } = "/nonexistent";

    /// <summary>The local host's name, addresses and files, as <c>mbr config import</c> sees them.</summary>
    public LocalHostFacts Host { get; init; } = LocalHostFacts.Unknown;

    /// <summary>By default a clock that stands still, so that ages on screens are deterministic and no timeout expires.</summary>
    public TimeProvider Time { get; init; } = CreateStoppedClock();

    public CancellationToken Cancellation { get; init; }

    /// <summary>Simulates Ctrl+C after the command has written this many lines. 0 disables the interruption.</summary>
    public int InterruptAfterLines { get; init; }

    /// <summary>What happens after those lines instead of Ctrl+C.</summary>
    public Action? Interrupt { get; init; }

    /// <summary>Creates a clock that stands at the time that the expected screens show.</summary>
    public static FakeTimeProvider CreateStoppedClock() => new(new DateTimeOffset(2026, 1, 2, 12, 3, 7, TimeSpan.Zero));
}

/// <summary>An output stream that interrupts the command once the given number of lines has been written.</summary>
internal sealed class InterruptingStream(int lines, Action interrupt) : MemoryStream
{
    private int _linesWritten;

    public override void Write(byte[] buffer, int offset, int count)
    {
        base.Write(buffer, offset, count);
        _linesWritten += buffer.AsSpan(offset, count).Count((byte)'\n');
        if (lines > 0 && _linesWritten >= lines) interrupt();
    }
}
