using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Console;

namespace Membership.Daemon.Infrastructure;

/// <summary>
/// Configures logging with the .NET console formatters. All log output goes to standard error, so that standard output stays free.
/// </summary>
internal static class LogSetup
{
    /// <summary>
    /// The maximum number of log lines queued for a slow terminal. Further lines are dropped, because the daemon must never block on its
    /// log.
    /// </summary>
    private const int QueuedLinesMax = 4096;

    /// <summary>Creates a logger factory with the given format and minimum level.</summary>
    public static ILoggerFactory CreateLoggerFactory(LogFormat format, LogLevel level) => LoggerFactory.Create(logging =>
    {
        AddFilters(logging, level);
        switch (format)
        {
            case LogFormat.Json:
                logging.AddJsonConsole(options =>
                {
                    options.TimestampFormat = "yyyy-MM-ddTHH:mm:ss.fffZ";
                    options.UseUtcTimestamp = true;
                });
                break;
            case LogFormat.Systemd:
                logging.AddSystemdConsole();
                break;
            default:
                logging.AddSimpleConsole(options =>
                {
                    options.SingleLine = true;
                    options.TimestampFormat = "yyyy-MM-ddTHH:mm:ss.fffZ ";
                    options.UseUtcTimestamp = true;
                    options.ColorBehavior = LoggerColorBehavior.Disabled;
                });
                break;
        }
        logging.Services.Configure<ConsoleLoggerOptions>(options =>
        {
            options.LogToStandardErrorThreshold = LogLevel.Trace;
            options.MaxQueueLength = QueuedLinesMax;
            options.QueueFullMode = ConsoleLoggerQueueFullMode.DropWrite;
        });
    });

    /// <summary>Suppresses routine messages from ASP.NET Core and gRPC, unless the log level is debug or trace.</summary>
    public static void AddFilters(ILoggingBuilder logging, LogLevel level)
    {
        var isVerbose = level < LogLevel.Information;
        logging.SetMinimumLevel(level);
        logging.AddFilter("Microsoft", isVerbose ? level : LogLevel.Warning);
        // gRPC logs an error whenever a client sends garbage or disconnects mid-request. Real service failures are logged separately as
        // event 6900.
        logging.AddFilter("Grpc", isVerbose ? level : LogLevel.Critical);
    }

    /// <summary>The default log format: systemd if standard error is connected to the journal, otherwise text.</summary>
    public static LogFormat DefaultFormat =>
        IsJournal(Environment.GetEnvironmentVariable("JOURNAL_STREAM"), new FileInfo("/proc/self/fd/2").LinkTarget)
            ? LogFormat.Systemd
            : LogFormat.Text;

    /// <summary>
    /// Checks whether standard error is the journal, as described in systemd.exec(5). JOURNAL_STREAM alone is not proof, because child
    /// processes inherit it even if their output is redirected.
    /// </summary>
    /// <param name="variable">The value of JOURNAL_STREAM: device and inode, separated by a colon.</param>
    /// <param name="output">The kernel's name for the stream, such as <c>socket:[INODE]</c>.</param>
    internal static bool IsJournal(string? variable, string? output) =>
        variable?.Split(':') is [_, var inode] && output == $"socket:[{inode}]";
}
