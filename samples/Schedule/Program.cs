// A Quartz schedule that fires in one process of the cluster: only the leader runs a scheduler.
using Membership.Client;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Quartz;

var builder = Host.CreateApplicationBuilder(args);
builder.Services.AddSingleton(CronExpression.Parse(builder.Configuration["cron"] ?? "0/5 * * * * ?"));
builder.Services.AddClusterSingleton<LeaderScheduler>("schedule");
await builder.Build().RunAsync();

/// <summary>Runs a new scheduler for each leadership. One that was kept in standby would catch up on other leaders' firings.</summary>
internal sealed class LeaderScheduler(CronExpression cron) : IClusterSingleton
{
    /// <summary>Skips times that the previous leader may have fired: one second for cron's resolution, and one for clock skew.</summary>
    private static readonly TimeSpan StartDelay = TimeSpan.FromSeconds(2);

    public async Task RunAsync(HeldLock held, CancellationToken cancellationToken)
    {
        await using var factory = QuartzSchedulerBuilder.Create(quartz =>
        {
            quartz.Services.AddSingleton(held);
            quartz.ConfigureScheduler(options => options.ShutdownJobInterruption = ShutdownJobInterruption.Always);
            quartz.ScheduleJob<InvoiceJob>(trigger => trigger.StartAt(DateTimeOffset.UtcNow + StartDelay).WithCronSchedule(cron));
        }).Build();
        var scheduler = await factory.GetScheduler(cancellationToken);
        await scheduler.Start(cancellationToken);
        await Task.Delay(Timeout.Infinite, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

        // Returning releases the lock, so the jobs must have ended by then.
        await scheduler.Shutdown(waitForJobsToComplete: true, CancellationToken.None);
    }
}

[DisallowConcurrentExecution]
internal sealed class InvoiceJob(HeldLock held) : IJob
{
    public async ValueTask Execute(IJobExecutionContext context, CancellationToken cancellationToken = default)
    {
        // After a freeze, Quartz can fire before the shutdown begins. IsHeld reads the clock.
        if (!held.IsHeld) return;
        await Console.Out.WriteLineAsync($"fired {context.ScheduledFireTimeUtc:s} token {held.FencingToken}".AsMemory(), cancellationToken);
    }
}
