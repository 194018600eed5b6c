namespace Membership.Client;

/// <summary>Observes work that no caller awaits, so that its exception neither ends the process nor goes unnoticed.</summary>
internal static class BackgroundWork
{
    /// <summary>Runs an action and reports its exception.</summary>
    public static void RunAndReportFailure(Action action)
    {
        try
        {
            action();
        }
        catch (Exception failure)
        {
            ReportFailure(failure);
        }
    }

    /// <summary>Runs work on the thread pool and reports its exception. The returned task never fails.</summary>
    public static Task Start(Func<Task> work) => Task.Run(async () =>
    {
        try
        {
            await work().ConfigureAwait(false);
        }
        catch (Exception failure)
        {
            ReportFailure(failure);
        }
    });

    /// <summary>Reports to telemetry an exception that has no caller to receive it.</summary>
    public static void ReportFailure(Exception failure) => ClientTelemetry.RecordBackgroundFailure(failure);

    /// <summary>
    /// Marks a task that its caller may stop awaiting after a timeout or another reported error. A later failure of the task is only a
    /// consequence and does not raise <see cref="TaskScheduler.UnobservedTaskException"/>. Awaiting the task still throws.
    /// </summary>
    public static TTask IgnoreFailureIfAbandoned<TTask>(this TTask task) where TTask : Task
    {
        if (!task.IsCompletedSuccessfully) _ = ObserveAsync(task);
        return task;
    }

    private static async Task ObserveAsync(Task task) => await task.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
}
