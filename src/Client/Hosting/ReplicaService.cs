using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Logging;

namespace Membership.Client;

/// <summary>Ties a running replica to its host's log and readiness.</summary>
internal sealed partial class ReplicaService(IReplica replica) : IHealthCheck
{
    public static ReplicaOptions WithLogging(ReplicaOptions options, ILogger? logger) => logger is null
        ? options
        : options with
        {
            OnStatusChanged = (status => LogStatus(logger, status.Description)) + options.OnStatusChanged,
            LogLoss = loss => LogLoss(logger, loss),
            LogNotParked = danger => LogNotParked(logger, danger),
        };

    public Task<HealthCheckResult> CheckHealthAsync(HealthCheckContext context, CancellationToken cancellationToken = default)
    {
        // Too few replicas only degrade the check, because an orchestrator may start the next one only when this one is ready.
        var status = replica.Status;
        var health = status.Phase == ReplicaPhase.Active ? HealthStatus.Healthy
            : status.IsListed ? HealthStatus.Degraded
            : context.Registration.FailureStatus;
        return Task.FromResult(new HealthCheckResult(health, status.Description));
    }

    [LoggerMessage(EventId = 5141, Level = LogLevel.Information, Message = "{Status}")]
    private static partial void LogStatus(ILogger logger, string status);

    [LoggerMessage(EventId = 5142, Level = LogLevel.Error, Message = "{Loss}")]
    private static partial void LogLoss(ILogger logger, string loss);

    [LoggerMessage(EventId = 5143, Level = LogLevel.Error, Message = "{Danger}")]
    private static partial void LogNotParked(ILogger logger, string danger);
}
