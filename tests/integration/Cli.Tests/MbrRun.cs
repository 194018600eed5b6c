using System.Text;
using System.Text.Json;
using Membership.Cli.Run;
using Membership.Cli.Text;

namespace Membership.Cli.Tests;

/// <summary>One finished run of <c>mbr</c> inside the test's process.</summary>
internal sealed record MbrRun(int ExitCode, string Output, string Error)
{
    /// <summary>Standard output as one JSON object.</summary>
    public JsonElement Json => JsonDocument.Parse(Output).RootElement;

    /// <summary>Standard output as one JSON object a line.</summary>
    public IReadOnlyList<JsonElement> JsonLines =>
        [.. Output.Split('\n', StringSplitOptions.RemoveEmptyEntries).Select(static line => JsonDocument.Parse(line).RootElement)];

    /// <summary>Runs the command line against the given daemons, as the real program would, with captured output.</summary>
    public static Task<MbrRun> Of(Run.IDaemonConnector daemons, params string[] arguments) => With(new MbrSetup(daemons), arguments);

    /// <summary>Runs the command line in the given surroundings.</summary>
    public static async Task<MbrRun> With(MbrSetup setup, params string[] arguments)
    {
        using var input = new MemoryStream(setup.Input ?? Encoding.UTF8.GetBytes(setup.Typed ?? ""));
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(setup.Cancellation);
        using var output = new InterruptingStream(setup.InterruptAfterLines, stop);
        using var error = new MemoryStream();
        var host = new CliHost(input, output, error)
        {
            Connector = setup.Daemons,
            Terminal = setup.Terminal,
            Environment = name => setup.Environment.GetValueOrDefault(name),
            InputIsRedirected = setup.Input is not null,
            ErrorIsTerminal = setup.ErrorIsWatched,
            Time = setup.Time,
            ProgramDirectory = setup.ProgramFolder,
            InspectLocalHost = () => setup.Machine,
        };
        var exitCode = await HeartbeatPrograms.RunAsync(setup.StartedAs, arguments, host, stop.Token);
        var run = new MbrRun(exitCode, Encoding.UTF8.GetString(output.ToArray()), Encoding.UTF8.GetString(error.ToArray()));
        Assert.DoesNotMatch(@"\{[a-z]+\}", run.Error);   // a place in a sentence of the catalogue that nobody has filled
        return run;
    }
}

/// <summary>What surrounds a run: the daemons that can be reached, the terminal, environment variables, standard input.</summary>
internal sealed record MbrSetup(Run.IDaemonConnector Daemons)
{
    /// <summary>The name of the program, or of a link to it.</summary>
    public string StartedAs { get; init; } = "mbr";

    public Terminal Terminal { get; init; } = Terminal.Plain;

    public Dictionary<string, string> Environment { get; init; } = [];

    /// <summary>Standard input; null is a terminal.</summary>
    public byte[]? Input { get; init; }

    /// <summary>What the operator types where standard input is a terminal.</summary>
    public string? Typed { get; init; }

    /// <summary>Standard error is a terminal.</summary>
    public bool ErrorIsWatched { get; init; }

    public string ProgramFolder { get; init; } = "/nonexistent";

    /// <summary>What an import finds on this machine.</summary>
    public LocalHost Machine { get; init; } = LocalHost.Unknown;

    public TimeProvider Time { get; init; } = new StoppedClock();

    public CancellationToken Cancellation { get; init; }

    /// <summary>The operator interrupts the command once it has written so many lines; 0: never.</summary>
    public int InterruptAfterLines { get; init; }
}

/// <summary>Cancels when so many lines were written.</summary>
internal sealed class InterruptingStream(int lines, CancellationTokenSource stop) : MemoryStream
{
    private int _written;

    public override void Write(byte[] buffer, int offset, int count)
    {
        base.Write(buffer, offset, count);
        _written += buffer.AsSpan(offset, count).Count((byte)'\n');
        if (lines > 0 && _written >= lines) stop.Cancel();
    }
}

/// <summary>A clock whose hands stand still, so that ages on screens are the same on every machine; timers run as ever.</summary>
internal sealed class StoppedClock : TimeProvider
{
    public override long GetTimestamp() => 0;

    public override DateTimeOffset GetUtcNow() => new(2026, 1, 2, 12, 3, 7, TimeSpan.Zero);

    public override TimeZoneInfo LocalTimeZone => TimeZoneInfo.Utc;
}
