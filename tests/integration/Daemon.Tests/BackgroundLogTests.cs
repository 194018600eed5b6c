using System.Collections.Concurrent;
using System.Runtime.CompilerServices;
using Membership.Daemon.Infrastructure;
using Membership.KeeperContract;
using Microsoft.Extensions.Logging;

namespace Membership.Daemon.Tests;

/// <summary>
/// Disables parallel execution: background failures are reported process-wide, so no other test's daemon may run at the same time.
/// </summary>
[CollectionDefinition(nameof(BackgroundLogTests), DisableParallelization = true)]
public sealed class BackgroundLogIsolation;

/// <summary>Tests how exceptions from tasks that are never awaited are handled.</summary>
[Collection(nameof(BackgroundLogTests))]
public sealed class BackgroundLogTests : IDisposable
{
    private readonly ErrorLog _log = new();
    private readonly TaskCompletionSource<string> _stop = new();
    private readonly InvalidOperationException _bug = new("a bug");
    private readonly IDisposable _watch;

    public BackgroundLogTests() =>
        _watch = BackgroundTaskSupervisor.SubscribeToFailures(_log, _stop, static exception => exception is TimeoutException);

    public void Dispose() => _watch.Dispose();

    [Fact]
    public async Task A_task_that_fails_later_is_logged_and_the_process_keeps_running()
    {
        var work = new TaskCompletionSource();
        work.Task.LogOnFailure("a probe");

        work.SetException(_bug);

        await _log.WaitUntilLoggedAsync(_bug).WaitAsync(TimeSpan.FromMinutes(1));
        Assert.False(_stop.Task.IsCompleted);
    }

    [Fact]
    public void An_essential_task_that_fails_stops_the_process()
    {
        Task.FromException(_bug).StopProcessOnFailure("a loop");

        Assert.True(_log.WaitUntilLoggedAsync(_bug).IsCompleted);
        Assert.Same(_bug, _stop.Task.Exception?.InnerException);
    }

    [Fact]
    public void A_lost_connection_and_a_shutdown_are_not_errors()
    {
        var (lost, shutdown) = (new IOException("connection reset"), new TimeoutException());

        Task.FromException(lost).LogOnFailure("a read");
        Task.FromException(shutdown).StopProcessOnFailure("a loop");
        Task.FromCanceled(new CancellationToken(true)).StopProcessOnFailure("a loop");

        Assert.Equal(
            (false, false, false),
            (_log.WaitUntilLoggedAsync(lost).IsCompleted, _log.WaitUntilLoggedAsync(shutdown).IsCompleted, _stop.Task.IsCompleted));
    }

    [Fact]
    public async Task A_loop_that_fails_while_the_daemon_is_stopping_is_logged()
    {
        _stop.SetResult("SIGTERM");

        await BackgroundTaskSupervisor.SuperviseAsync(Task.FromException(_bug), _stop);

        Assert.True(_log.WaitUntilLoggedAsync(_bug).IsCompleted);
    }

    [Fact]
    public void A_failed_task_that_nobody_observed_is_logged_when_it_is_collected()
    {
        AbandonFaultedTask(_bug);

        GC.Collect();
        GC.WaitForPendingFinalizers();

        Assert.True(_log.WaitUntilLoggedAsync(_bug).IsCompleted);
    }

    [MethodImpl(MethodImplOptions.NoInlining)]
    private static void AbandonFaultedTask(Exception exception) => _ = Task.FromException(exception);

    private sealed class ErrorLog : ILogger
    {
        private readonly ConcurrentDictionary<Exception, TaskCompletionSource> _errors = new();

        public Task WaitUntilLoggedAsync(Exception exception) => GetCompletionSource(exception).Task;

        public IDisposable? BeginScope<TState>(TState state) where TState : notnull => null;

        public bool IsEnabled(LogLevel logLevel) => true;

        public void Log<TState>(
            LogLevel logLevel, EventId eventId, TState state, Exception? exception, Func<TState, Exception?, string> formatter)
        {
            if (logLevel == LogLevel.Error && eventId.Id == 6920 && exception is not null) GetCompletionSource(exception).TrySetResult();
        }

        private TaskCompletionSource GetCompletionSource(Exception exception) =>
            _errors.GetOrAdd(exception, static _ => new TaskCompletionSource());
    }
}
