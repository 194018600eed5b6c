using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;

namespace Membership.Client;

/// <summary>A hosted service that serves one consumer resource for the lifetime of the host.</summary>
internal sealed partial class FailoverConsumerService<T>(
    string name, MembershipClient client, IServiceScopeFactory scopes, IOptions<MembershipClientOptions> options, ILogger<T> logger,
    IHostedWorkScheduler? scheduler = null)
    : ClusterWorkService(name, options.Value, scheduler)
    where T : class, IFailoverConsumer
{
    /// <inheritdoc/>
    public override bool IsConsumer => true;

    /// <inheritdoc/>
    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        var lastError = "";
        while (!stoppingToken.IsCancellationRequested)
        {
            try
            {
                await client.Resources.ServeAsync(Name, RunAsync, stoppingToken).ConfigureAwait(false);
            }
            catch (MembershipException failure)
            {
                // Do not stop the host: the daemon may start later, or the resource may be configured later.
                if (failure.Message != lastError) LogServeFailed(logger, failure.Message);
                lastError = failure.Message;
                await PauseAsync(stoppingToken).ConfigureAwait(false);
            }
        }
    }

    private async Task RunAsync(FailoverHold hold, CancellationToken cancellationToken)
    {
        LogStarted(logger, hold.Name, hold.Number);
        try
        {
            var scope = scopes.CreateAsyncScope();
            await using (scope.ConfigureAwait(false))
                await TrackAsync(scope.ServiceProvider.GetRequiredService<T>().RunAsync(hold, cancellationToken), hold.Number)
                    .ConfigureAwait(false);
        }
        catch (Exception failure) when (!cancellationToken.IsCancellationRequested)
        {
            LogFailed(logger, failure, hold.Name, hold.Number);
            throw;
        }
        catch (Exception)
        {
            // The work was canceled, and may report that with any exception type.
        }

        LogStopped(logger, hold.Name, hold.Number);
    }

    [LoggerMessage(EventId = 5101, Level = LogLevel.Information, Message = "{Resource} started in this process (fencing token {Number}).")]
    private static partial void LogStarted(ILogger logger, string resource, ulong number);

    [LoggerMessage(EventId = 5102, Level = LogLevel.Information, Message = "{Resource} stopped in this process (fencing token {Number}).")]
    private static partial void LogStopped(ILogger logger, string resource, ulong number);

    [LoggerMessage(EventId = 5103, Level = LogLevel.Error, Message =
        "{Resource} failed in this process (fencing token {Number}). The cluster restarts it on this node or another.")]
    private static partial void LogFailed(ILogger logger, Exception failure, string resource, ulong number);

    [LoggerMessage(EventId = 5104, Level = LogLevel.Warning, Message = "{Failure} Trying again.")]
    private static partial void LogServeFailed(ILogger logger, string failure);
}
