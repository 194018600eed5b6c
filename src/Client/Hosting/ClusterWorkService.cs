using Microsoft.Extensions.Hosting;

namespace Membership.Client;

/// <summary>A hosted service that runs application code whenever the cluster has chosen this process.</summary>
internal abstract class ClusterWorkService(string name, MembershipClientOptions options, IHostedWorkScheduler? scheduler)
    : BackgroundService
{
    private ulong _runningToken;

    /// <summary>The name of the lock or the resource.</summary>
    public string Name => name;

    /// <summary>Whether <see cref="Name"/> is a resource.</summary>
    public abstract bool IsConsumer { get; }

    /// <summary>The fencing token of the application's method from its first wait until its end, and null at other times.</summary>
    public ulong? RunningToken => Volatile.Read(ref _runningToken) is > 0 and var token ? token : null;

    /// <inheritdoc/>
    public override Task StartAsync(CancellationToken cancellationToken)
    {
        scheduler?.Add(this);
        return base.StartAsync(cancellationToken);
    }

    /// <summary>Awaits the application's method and maintains <see cref="RunningToken"/>.</summary>
    protected async Task TrackAsync(Task work, ulong fencingToken)
    {
        if (!work.IsCompleted) Volatile.Write(ref _runningToken, fencingToken);
        try
        {
            await work.ConfigureAwait(false);
        }
        finally
        {
            Volatile.Write(ref _runningToken, 0);
        }
    }

    /// <summary>Waits before the next attempt, or until the host stops.</summary>
    protected Task PauseAsync(CancellationToken stoppingToken) => PauseAsync(Delays.ClampDelay(options.ReconnectDelayMax), stoppingToken);

    /// <summary>Waits for a time, or until the host stops.</summary>
    protected async Task PauseAsync(TimeSpan delay, CancellationToken stoppingToken)
    {
        await (scheduler?.PauseAsync(this, delay, stoppingToken) ?? Task.Delay(delay, options.TimeProvider, stoppingToken))
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }
}
