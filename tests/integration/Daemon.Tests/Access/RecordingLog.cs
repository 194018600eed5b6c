using System.Collections.Concurrent;
using Microsoft.Extensions.Logging;

namespace Membership.Daemon.Tests.Access;

/// <summary>A logger that records every log line, for tests to inspect.</summary>
internal sealed class RecordingLog : ILogger, ILoggerFactory
{
    private readonly ConcurrentQueue<(int Id, string Text)> _lines = new();

    private readonly ConcurrentDictionary<int, TaskCompletionSource<string>> _firstLines = new();

    /// <summary>Returns a task that completes with the first line logged with this event id.</summary>
    public Task<string> WaitForFirstLineAsync(int id) => GetFirstLineSource(id).Task;

    public IReadOnlyList<string> GetLines(int id) => [.. _lines.Where(line => line.Id == id).Select(line => line.Text)];

    public ILogger CreateLogger(string categoryName) => this;

    public void AddProvider(ILoggerProvider provider) => throw new NotSupportedException();

    public void Dispose()
    {
        // There is nothing to release; ILoggerFactory requires this method.
    }

    public IDisposable? BeginScope<TState>(TState state) where TState : notnull => null;

    public bool IsEnabled(LogLevel logLevel) => true;

    public void Log<TState>(
        LogLevel logLevel, EventId eventId, TState state, Exception? exception, Func<TState, Exception?, string> formatter)
    {
        var text = formatter(state, exception);
        _lines.Enqueue((eventId.Id, text));
        GetFirstLineSource(eventId.Id).TrySetResult(text);
    }

    private TaskCompletionSource<string> GetFirstLineSource(int id) =>
        _firstLines.GetOrAdd(id, static _ => new TaskCompletionSource<string>(TaskCreationOptions.RunContinuationsAsynchronously));
}
