using System.Collections.Concurrent;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Logging;

namespace Membership.AspNetCore.Tests.Instances;

/// <summary>The services of one instance of an application, with its log.</summary>
internal sealed class AppInstance : IAsyncDisposable, ILoggerProvider, ILogger
{
    /// <summary>The limit for waits whose duration the test does not judge.</summary>
    public static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(30);

    private readonly ServiceProvider _services;
    private readonly ConcurrentQueue<int> _events = new();

    public AppInstance(Action<IServiceCollection> configure)
    {
        var services = new ServiceCollection().AddLogging(logging => logging.AddProvider(this));
        configure(services);
        _services = services.BuildServiceProvider();
    }

    public T Get<T>() where T : notnull => _services.GetRequiredService<T>();

    public bool HasLogged(int eventId) => _events.Contains(eventId);

    public async Task<HealthStatus> CheckHealthAsync(string check) =>
        (await Get<HealthCheckService>().CheckHealthAsync(registration => registration.Name == check)).Entries[check].Status;

    public ValueTask DisposeAsync() => _services.DisposeAsync();

    void IDisposable.Dispose()
    {
    }

    ILogger ILoggerProvider.CreateLogger(string categoryName) => this;

    IDisposable? ILogger.BeginScope<TState>(TState state) => null;

    bool ILogger.IsEnabled(LogLevel logLevel) => true;

    void ILogger.Log<TState>(
        LogLevel logLevel, EventId eventId, TState state, Exception? exception, Func<TState, Exception?, string> formatter) =>
        _events.Enqueue(eventId.Id);
}
