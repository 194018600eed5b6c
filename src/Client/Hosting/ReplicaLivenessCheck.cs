using Microsoft.Extensions.Diagnostics.HealthChecks;

namespace Membership.Client;

/// <summary>Fails once a replica has stopped for good. It passes during every wait, because a restart would destroy a copy.</summary>
internal sealed class ReplicaLivenessCheck(IReplica replica) : IHealthCheck
{
    public Task<HealthCheckResult> CheckHealthAsync(HealthCheckContext context, CancellationToken cancellationToken = default)
    {
        var status = replica.Status;
        var health = status.Phase == ReplicaPhase.Stopped ? context.Registration.FailureStatus : HealthStatus.Healthy;
        return Task.FromResult(new HealthCheckResult(health, status.Description));
    }
}
