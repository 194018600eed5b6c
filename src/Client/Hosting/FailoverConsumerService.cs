using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;

namespace Membership.Client;

/// <summary>Serves one resource for as long as the host runs.</summary>
internal sealed partial class FailoverConsumerService<T>(
    string name, MembershipClient client, IServiceScopeFactory scopes, IOptions<MembershipClientOptions> options, ILogger<T> logger) : BackgroundService
    where T : class, IFailoverConsumer
{
    /// <inheritdoc/>
    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        var last = "";
        while (!stoppingToken.IsCancellationRequested)
        {
            try
            {
                await client.Resources.ServeAsync(name, RunAsync, stoppingToken).ConfigureAwait(false);
            }
            catch (MembershipException failure)
            {
                // Nothing of it is a reason to end the program: the daemon may start later, and the configuration may get the resource later.
                if (failure.Message != last) LogNotServed(logger, failure.Message);
                last = failure.Message;
                await Task.Delay(Delays.AsPause(options.Value.ReconnectDelayMax), options.Value.TimeProvider, stoppingToken)
                    .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
        }
    }

    private async Task RunAsync(FailoverHold hold, CancellationToken cancellationToken)
    {
        LogBegins(logger, hold.Name, hold.Number);
        try
        {
            var scope = scopes.CreateAsyncScope();
            await using (scope.ConfigureAwait(false)) await scope.ServiceProvider.GetRequiredService<T>().RunAsync(hold, cancellationToken).ConfigureAwait(false);
        }
        catch (Exception failure) when (!cancellationToken.IsCancellationRequested)
        {
            LogFailed(logger, failure, hold.Name, hold.Number);
            throw;
        }
        catch (Exception)
        {
            // It was cancelled, and says so in its own way.
        }

        LogEnded(logger, hold.Name, hold.Number);
    }

    [LoggerMessage(EventId = 5101, Level = LogLevel.Information, Message = "{Resource} begins here (start {Number}).")]
    private static partial void LogBegins(ILogger logger, string resource, ulong number);

    [LoggerMessage(EventId = 5102, Level = LogLevel.Information, Message = "{Resource} has ended here (start {Number}).")]
    private static partial void LogEnded(ILogger logger, string resource, ulong number);

    [LoggerMessage(EventId = 5103, Level = LogLevel.Error, Message = "{Resource} has failed here (start {Number}); the cluster starts it again, here or on another node.")]
    private static partial void LogFailed(ILogger logger, Exception failure, string resource, ulong number);

    [LoggerMessage(EventId = 5104, Level = LogLevel.Warning, Message = "{Failure} Trying again.")]
    private static partial void LogNotServed(ILogger logger, string failure);
}
