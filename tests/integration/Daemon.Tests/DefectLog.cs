using Membership.Daemon.Infrastructure;
using Membership.Daemon.Ring;
using Membership.Namespaces;
using Microsoft.Extensions.Logging;

namespace Membership.Daemon.Tests;

/// <summary>
/// The logger of a server in this process. It passes what is logged with an exception on to <see cref="UnexpectedErrors"/>.
/// </summary>
internal sealed class DefectLog(UnexpectedErrors errors) : ILoggerProvider, ILogger
{
    /// <summary>Loggers with the filters of a real daemon.</summary>
    public static ILoggerFactory Create(UnexpectedErrors errors) => LoggerFactory.Create(logging =>
    {
        LogSetup.AddFilters(logging, LogLevel.Warning);
        logging.AddProvider(new DefectLog(errors));
    });

    /// <summary>Waits for the end of a ring thread and inspects the message that a real daemon would log.</summary>
    public static async Task InspectExitAsync(RingHost host, UnexpectedErrors errors) => errors.Inspect((await host.Completion).Message);

    public ILogger CreateLogger(string categoryName) => this;

    public IDisposable? BeginScope<TState>(TState state) where TState : notnull => null;

    public bool IsEnabled(LogLevel logLevel) => true;

    public void Log<TState>(LogLevel logLevel, EventId eventId, TState state, Exception? exception,
        Func<TState, Exception?, string> formatter) =>
        errors.Inspect($"[{eventId.Id}] {formatter(state, exception)} {exception}");

    public void Dispose()
    {
        // Holds nothing; a provider has to have it.
    }
}
