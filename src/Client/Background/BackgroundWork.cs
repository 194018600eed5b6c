namespace Membership.Client;

/// <summary>Observes work that no caller awaits, so that its exception neither ends the process nor goes unnoticed.</summary>
internal static class BackgroundWork
{
    /// <summary>Runs an action and reports its exception.</summary>
    public static void Run(Action action)
    {
        try
        {
            action();
        }
        catch (Exception failure)
        {
            Report(failure);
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
            Report(failure);
        }
    });

    /// <summary>Publishes an exception that cannot be thrown to anybody.</summary>
    public static void Report(Exception failure) => ClientTelemetry.BackgroundFailed(failure);

    /// <summary>
    /// Marks a task whose caller may stop waiting for it, after a timeout or another error that the caller reports. A later failure of
    /// the task is a consequence of that and raises no <see cref="TaskScheduler.UnobservedTaskException"/>. Awaiting it still throws.
    /// </summary>
    public static TTask MayBeAbandoned<TTask>(this TTask task) where TTask : Task
    {
        if (!task.IsCompletedSuccessfully) _ = ObserveAsync(task);
        return task;
    }

    private static async Task ObserveAsync(Task task) => await task.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
}
