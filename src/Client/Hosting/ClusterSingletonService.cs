using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;

namespace Membership.Client;

/// <summary>A hosted service that runs work in a new scope whenever this client holds its lock.</summary>
internal partial class ClusterSingletonService(
    string name, IServiceProvider services, ILogger logger, Func<IServiceProvider, HeldLock, CancellationToken, Task> work)
    : ClusterWorkService(
        name, services.GetRequiredService<IOptions<MembershipClientOptions>>().Value, services.GetService<IHostedWorkScheduler>())
{
    private static readonly TimeSpan SlowStop = TimeSpan.FromSeconds(5);

    private readonly MembershipClient _client = services.GetRequiredService<MembershipClient>();

    /// <inheritdoc/>
    public override bool IsConsumer => false;

    /// <summary>Whether to log work that ignores its cancellation for long.</summary>
    protected virtual bool WarnsOfSlowStop => true;

    /// <inheritdoc/>
    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        var lastError = "";
        while (!stoppingToken.IsCancellationRequested)
        {
            try
            {
                var held = await _client.Locks.AcquireLeadershipAsync(Name, stoppingToken).ConfigureAwait(false);
                await using (held.ConfigureAwait(false)) await RunAsync(held, stoppingToken).ConfigureAwait(false);
                if (held.InternalError is { } failure) LogAcquireFailed(logger, failure.Message);
                lastError = "";
            }
            catch (MembershipException failure)
            {
                // Do not stop the host: the daemon may start later.
                if (failure.Message != lastError) LogAcquireFailed(logger, failure.Message);
                lastError = failure.Message;
            }
            catch (OperationCanceledException) when (stoppingToken.IsCancellationRequested)
            {
                return;
            }

            await WaitForNextAttemptAsync(stoppingToken).ConfigureAwait(false);
        }
    }

    /// <summary>Gives other clients a chance to acquire the lock. Returns early if the host stops.</summary>
    protected virtual Task WaitForNextAttemptAsync(CancellationToken stoppingToken) => PauseAsync(stoppingToken);

    private async Task RunAsync(HeldLock held, CancellationToken stoppingToken)
    {
        LogStarted(logger, Name, held.FencingToken);
        using var linked = CancellationTokenSource.CreateLinkedTokenSource(held.CreateIndependentLostToken(), stoppingToken);
        using var slowStop = _client.Options.TimeProvider.CreateTimer(
            _ => LogSlowStop(logger, Name, SlowStop.TotalSeconds), null, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
        using var arming = WarnsOfSlowStop ? linked.Token.Register(() => slowStop.Change(SlowStop, Timeout.InfiniteTimeSpan)) : default;
        try
        {
            var scope = services.CreateAsyncScope();
            await using (scope.ConfigureAwait(false))
                await TrackAsync(work(scope.ServiceProvider, held, linked.Token), held.FencingToken).ConfigureAwait(false);
        }
        catch (Exception failure) when (!linked.IsCancellationRequested)
        {
            LogFailed(logger, failure, Name, held.FencingToken);
        }
        catch (Exception)
        {
            // The work was canceled, and may report that with any exception type.
        }

        LogStopped(logger, Name, held.FencingToken);
    }

    [LoggerMessage(EventId = 5111, Level = LogLevel.Information, Message = "{Lock} started in this process (fencing token {Token}).")]
    private static partial void LogStarted(ILogger logger, string @lock, ulong token);

    [LoggerMessage(EventId = 5112, Level = LogLevel.Information, Message = "{Lock} stopped in this process (fencing token {Token}).")]
    private static partial void LogStopped(ILogger logger, string @lock, ulong token);

    [LoggerMessage(EventId = 5113, Level = LogLevel.Error, Message =
        "{Lock} failed in this process (fencing token {Token}). The next holder of the lock restarts it.")]
    private static partial void LogFailed(ILogger logger, Exception failure, string @lock, ulong token);

    [LoggerMessage(EventId = 5117, Level = LogLevel.Warning, Message =
        "{Lock} was canceled {Seconds} s ago and has not returned. It cannot run in this process again until it does.")]
    private static partial void LogSlowStop(ILogger logger, string @lock, double seconds);

    [LoggerMessage(EventId = 5114, Level = LogLevel.Warning, Message = "{Failure} Trying again.")]
    private static partial void LogAcquireFailed(ILogger logger, string failure);
}
