using System.Text;
using Membership.Import;

namespace Membership.Cli.Run;

/// <summary>
/// The process environment of a command: standard streams, environment variables, clock and daemon connector. Tests supply their own
/// instance.
/// </summary>
internal sealed class CliHost
{
    private static readonly UTF8Encoding Utf8 = new(encoderShouldEmitUTF8Identifier: false);

    /// <summary>Creates a host over three standard streams. Text is written as UTF-8 and flushed immediately.</summary>
    public CliHost(Stream input, Stream output, Stream error)
    {
        Input = input;
        OutputStream = output;
        Out = new StreamWriter(output, Utf8) { AutoFlush = true, NewLine = "\n" };
        Error = new StreamWriter(error, Utf8) { AutoFlush = true, NewLine = "\n" };
    }

    /// <summary>Standard input.</summary>
    public Stream Input { get; }

    /// <summary>
    /// Standard output as a byte stream, for bulk writes. <see cref="Out"/> flushes every write, so the two can be mixed.
    /// </summary>
    public Stream OutputStream { get; }

    /// <summary>Standard output as text.</summary>
    public TextWriter Out { get; }

    /// <summary>Standard error as text.</summary>
    public TextWriter Error { get; }

    /// <summary>True if standard input is not a terminal, so that a payload can be read from it.</summary>
    public bool InputIsRedirected { get; init; }

    /// <summary>True if standard error is a terminal, so that progress can be shown there.</summary>
    public bool ErrorIsTerminal { get; init; }

    /// <summary>The display capabilities of standard output.</summary>
    public Terminal Terminal { get; init; } = Terminal.Plain;

    /// <summary>Reads one environment variable.</summary>
    public Func<string, string?> GetEnvironmentVariable { get; init; } = static _ => null;

    /// <summary>The directory that contains mbr. The membershipd executable is searched for there.</summary>
    public string ProgramDirectory { get; init; } = AppContext.BaseDirectory;

    /// <summary>Inspects the local host, for details that imported configuration files do not specify.</summary>
    public Func<LocalHostFacts> InspectLocalHost { get; init; } = static () => LocalHostFacts.Unknown;

    /// <summary>The clock used for timeouts and elapsed times.</summary>
    public TimeProvider Time { get; init; } = TimeProvider.System;

    /// <summary>Opens connections to a daemon.</summary>
    public required IDaemonConnector Connector { get; init; }

    /// <summary>Whether Ctrl-C and SIGTERM cancel the command. True only in the real process.</summary>
    public bool HandlesSignals { get; init; }

    /// <summary>Creates the host for the real <c>mbr</c> process.</summary>
    public static CliHost ForThisProcess() =>
        new(Console.OpenStandardInput(), new StandardOutput(), Console.OpenStandardError())
        {
            InputIsRedirected = Console.IsInputRedirected,
            ErrorIsTerminal = !Console.IsErrorRedirected,
            Terminal = Terminal.Detect(System.Environment.GetEnvironmentVariable),
            GetEnvironmentVariable = System.Environment.GetEnvironmentVariable,
            Connector = new DaemonConnector(System.Environment.GetEnvironmentVariable),
            HandlesSignals = true,
            InspectLocalHost = LocalHostFacts.Inspect,
        };
}
