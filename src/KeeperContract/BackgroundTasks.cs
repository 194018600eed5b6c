namespace Membership.KeeperContract;

/// <summary>An exception of a task that nobody awaits.</summary>
/// <param name="Work">What the task was doing, as a noun phrase for the log.</param>
/// <param name="Exception">What it threw.</param>
/// <param name="IsFatal">The process cannot work correctly without the task and must stop.</param>
public sealed record BackgroundFailure(string Work, Exception Exception, bool IsFatal);

/// <summary>Reports failures of tasks that nobody awaits, or awaits only much later, to the process that runs them.</summary>
/// <remarks>Process-wide and thread-safe. A cancelled task has not failed.</remarks>
public static class BackgroundTasks
{
    private static event Action<BackgroundFailure>? Failed;

    /// <summary>Calls <paramref name="report"/> for each failure until the result is disposed.</summary>
    /// <param name="report">
    /// Must not throw or block. As a last resort it also gets the failures of tasks that were collected unobserved.
    /// </param>
    public static IDisposable Watch(Action<BackgroundFailure> report) => new Subscription(report);

    /// <summary>Reports a failure of the task as soon as it happens. The process keeps running.</summary>
    public static void LogOnFailure(this Task task, string work) => Observe(task, work, isFatal: false);

    /// <summary>
    /// Reports a failure of the task as fatal as soon as it happens: a half-alive process is worse than a restarted one.
    /// </summary>
    public static void StopOnFailure(this Task task, string work) => Observe(task, work, isFatal: true);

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
