using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;

namespace Membership.Client;

/// <summary>A hosted service that runs an <see cref="IClusterSingleton"/> whenever this client holds its lock.</summary>
internal sealed partial class ClusterSingletonService<T>(
    string name, MembershipClient client, IServiceScopeFactory scopes, IOptions<MembershipClientOptions> options, ILogger<T> logger) : BackgroundService
    where T : class, IClusterSingleton
{
    /// <inheritdoc/>
    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        var last = "";
        while (!stoppingToken.IsCancellationRequested)
        {
            try
            {
                var held = await client.Locks.AcquireLeadershipAsync(name, stoppingToken).ConfigureAwait(false);
                await using (held.ConfigureAwait(false)) await RunAsync(held, stoppingToken).ConfigureAwait(false);
                if (held.InternalError is { } failure) LogNotObtained(logger, failure.Message);
                last = "";
            }
            catch (MembershipException failure)
            {
                // Do not stop the host: the daemon may start later.
                if (failure.Message != last) LogNotObtained(logger, failure.Message);
                last = failure.Message;
            }
            catch (OperationCanceledException) when (stoppingToken.IsCancellationRequested)
            {
                return;
            }

            await Task.Delay(Delays.AsPause(options.Value.ReconnectDelayMax), options.Value.TimeProvider, stoppingToken)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);   // The delay gives other clients a chance to acquire the lock.
        }
    }

    private async Task RunAsync(HeldLock held, CancellationToken stoppingToken)
    {
        LogBegins(logger, name, held.FencingToken);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(held.NewLostToken(), stoppingToken);
        try
        {
            var scope = scopes.CreateAsyncScope();
            await using (scope.ConfigureAwait(false)) await scope.ServiceProvider.GetRequiredService<T>().RunAsync(held, either.Token).ConfigureAwait(false);
        }
        catch (Exception failure) when (!either.IsCancellationRequested)
        {
            LogFailed(logger, failure, name, held.FencingToken);
        }
        catch (Exception)
        {
            // The work was canceled, and may report that with any exception type.
        }

        LogEnded(logger, name, held.FencingToken);
    }

    [LoggerMessage(EventId = 5111, Level = LogLevel.Information, Message = "{Lock} started in this process (fencing token {Token}).")]
    private static partial void LogBegins(ILogger logger, string @lock, ulong token);

    [LoggerMessage(EventId = 5112, Level = LogLevel.Information, Message = "{Lock} stopped in this process (fencing token {Token}).")]
    private static partial void LogEnded(ILogger logger, string @lock, ulong token);

    [LoggerMessage(EventId = 5113, Level = LogLevel.Error, Message = "{Lock} failed in this process (fencing token {Token}). The next holder of the lock restarts it.")]
    private static partial void LogFailed(ILogger logger, Exception failure, string @lock, ulong token);

    [LoggerMessage(EventId = 5114, Level = LogLevel.Warning, Message = "{Failure} Trying again.")]
    private static partial void LogNotObtained(ILogger logger, string failure);
}
