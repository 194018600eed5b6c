using System.Net.Sockets;
using Microsoft.Extensions.Logging;

namespace Membership.Grpc.Server;

/// <summary>Wraps a logger factory, so that the loss of a client's TCP connection is logged at the debug level.</summary>
/// <remarks>
/// The kernel ends the connection of a client that has vanished or stopped reading (see <c>HalfOpenConnections</c>). If that happens during
/// a write, Kestrel logs it as an unhandled exception with a stack trace, although it is an ordinary event.
/// </remarks>
internal sealed class LostConnectionLoggerFactory(ILoggerFactory inner) : ILoggerFactory
{
    private const string KestrelCategory = "Microsoft.AspNetCore.Server.Kestrel";

    public ILogger CreateLogger(string categoryName) =>
        categoryName.StartsWith(KestrelCategory, StringComparison.Ordinal)
            ? new Logger(inner.CreateLogger(categoryName))
            : inner.CreateLogger(categoryName);

    public void AddProvider(ILoggerProvider provider) => inner.AddProvider(provider);

    public void Dispose()
    {
        // The caller of GrpcServer owns the inner factory.
    }

    private sealed class Logger(ILogger inner) : ILogger
    {
        public IDisposable? BeginScope<TState>(TState state) where TState : notnull => inner.BeginScope(state);

        public bool IsEnabled(LogLevel logLevel) => inner.IsEnabled(logLevel);

        public void Log<TState>(
            LogLevel logLevel, EventId eventId, TState state, Exception? exception, Func<TState, Exception?, string> formatter) =>
            inner.Log(
                logLevel > LogLevel.Debug && IsLostConnection(exception) ? LogLevel.Debug : logLevel, eventId, state, exception, formatter);

        // After a timeout the kernel reports the last ICMP error instead, if it received one.
        private static bool IsLostConnection(Exception? exception) => exception?.GetBaseException()
            is SocketException { SocketErrorCode: SocketError.TimedOut or SocketError.HostUnreachable or SocketError.NetworkUnreachable };
    }
}
