using Membership.Daemon.Infrastructure;
using Membership.Daemon.Ring;
using Membership.Namespaces;
using Microsoft.Extensions.Logging;

namespace Membership.Daemon.Tests;

/// <summary>
/// The logger for an in-process server. Forwards each log message, with its exception, to <see cref="UnexpectedErrorCollector"/>.
/// </summary>
internal sealed class UnexpectedErrorLogger(UnexpectedErrorCollector errors) : ILoggerProvider, ILogger
{
    /// <summary>Creates a logger factory with the same log filters as a real daemon.</summary>
    public static ILoggerFactory Create(UnexpectedErrorCollector errors) => LoggerFactory.Create(logging =>
    {
        LogSetup.AddFilters(logging, LogLevel.Warning);
        logging.AddProvider(new UnexpectedErrorLogger(errors));
    });

    /// <summary>Waits for a ring thread to exit and inspects the exit message that a real daemon would log.</summary>
    public static async Task InspectExitAsync(RingHost host, UnexpectedErrorCollector errors) =>
        errors.InspectLogLine((await host.Completion).Message);

    public ILogger CreateLogger(string categoryName) => this;

    public IDisposable? BeginScope<TState>(TState state) where TState : notnull => null;

    public bool IsEnabled(LogLevel logLevel) => true;

    public void Log<TState>(LogLevel logLevel, EventId eventId, TState state, Exception? exception,
        Func<TState, Exception?, string> formatter) =>
        errors.InspectLogLine($"[{eventId.Id}] {formatter(state, exception)} {exception}");

    public void Dispose()
    {
        // There is nothing to release, but ILoggerProvider requires this method.
    }
}
