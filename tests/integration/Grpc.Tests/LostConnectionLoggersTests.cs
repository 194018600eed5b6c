using System.Net.Sockets;
using Membership.Grpc.Server;
using Microsoft.Extensions.Logging;
using Xunit;

namespace Membership.Grpc.Tests;

/// <summary>A client that vanishes during a write must not put an error with a stack trace into the daemon's log.</summary>
public class LostConnectionLoggersTests
{
    [Theory]
    [InlineData("Microsoft.AspNetCore.Server.Kestrel", SocketError.TimedOut, LogLevel.Debug)]
    [InlineData("Microsoft.AspNetCore.Server.Kestrel.Http2", SocketError.HostUnreachable, LogLevel.Debug)]
    [InlineData("Microsoft.AspNetCore.Server.Kestrel", SocketError.TooManyOpenSockets, LogLevel.Error)]
    [InlineData("Grpc.AspNetCore.Server", SocketError.TimedOut, LogLevel.Error)]
    public void Only_a_lost_connection_in_Kestrel_is_lowered_to_debug(string category, SocketError error, LogLevel expected)
    {
        using var recorder = new LevelRecorder();
        using var loggers = new LostConnectionLoggerFactory(recorder);
        var failure = new IOException("The write operation failed.", new SocketException((int)error));

        loggers.CreateLogger(category).Log(LogLevel.Error, default, "", failure, static (text, _) => text);

        Assert.Equal([expected], recorder.Levels);
    }

    private sealed class LevelRecorder : ILoggerFactory, ILogger
    {
        public List<LogLevel> Levels { get; } = [];

        public ILogger CreateLogger(string categoryName) => this;

        public void AddProvider(ILoggerProvider provider) => throw new NotSupportedException();

        public IDisposable? BeginScope<TState>(TState state) where TState : notnull => null;

        public bool IsEnabled(LogLevel logLevel) => true;

        public void Log<TState>(
            LogLevel logLevel, EventId eventId, TState state, Exception? exception, Func<TState, Exception?, string> formatter) =>
            Levels.Add(logLevel);

        public void Dispose() => Levels.Clear();
    }
}
