namespace Membership.KeeperContract;

/// <summary>An exception thrown by a background task that is not awaited.</summary>
/// <param name="TaskDescription">What the task was doing, as a noun phrase for the log.</param>
/// <param name="Exception">The exception that the task threw.</param>
/// <param name="IsFatal">Whether the process must stop because it cannot work correctly without the task.</param>
public sealed record BackgroundFailure(string TaskDescription, Exception Exception, bool IsFatal);

/// <summary>Reports failures of background tasks that are never awaited, or awaited only much later, to the hosting process.</summary>
/// <remarks>Process-wide and thread-safe. Cancellation does not count as a failure.</remarks>
public static class BackgroundTasks
{
    private static event Action<BackgroundFailure>? Failed;

    /// <summary>Calls <paramref name="report"/> for each failure until the result is disposed.</summary>
    /// <param name="report">
    /// The callback, which must not throw or block. As a last resort it also receives unobserved exceptions of garbage-collected tasks.
    /// </param>
    public static IDisposable SubscribeToFailures(Action<BackgroundFailure> report) => new Subscription(report);

    /// <summary>Reports a failure of the task as soon as it happens. The process keeps running.</summary>
    public static void LogOnFailure(this Task task, string work) => Observe(task, work, isFatal: false);

    /// <summary>
    /// Reports a failure of the task as fatal as soon as it happens, because restarting is safer than running partly broken.
    /// </summary>
    public static void StopProcessOnFailure(this Task task, string work) => Observe(task, work, isFatal: true);

    private static void Observe(Task task, string work, bool isFatal)
    {
        ArgumentNullException.ThrowIfNull(task);
        if (task.IsCompleted) Report();
        else task.ConfigureAwait(false).GetAwaiter().UnsafeOnCompleted(Report);

        void Report()
        {
            foreach (var exception in task.Exception?.InnerExceptions ?? [])
            {
                Failed?.Invoke(new BackgroundFailure(work, exception, isFatal));
            }
        }
    }

    private sealed class Subscription : IDisposable
    {
        private readonly Action<BackgroundFailure> _report;

        public Subscription(Action<BackgroundFailure> report)
        {
            _report = report;
            Failed += report;
            TaskScheduler.UnobservedTaskException += OnUnobserved;
        }

        public void Dispose()
        {
            Failed -= _report;
            TaskScheduler.UnobservedTaskException -= OnUnobserved;
        }

        private void OnUnobserved(object? sender, UnobservedTaskExceptionEventArgs unobserved)
        {
            foreach (var exception in unobserved.Exception.Flatten().InnerExceptions)
            {
                _report(new BackgroundFailure("an unobserved task", exception, IsFatal: false));
            }
        }
    }
}
