namespace Membership.Supervision;

/// <summary>The outcome of a resource health check.</summary>
public enum Health
{
    Healthy,

    /// <summary>The resource is not working. Shortly after a start it may still become healthy.</summary>
    Unhealthy,

    /// <summary>The resource has exited and will not recover by waiting.</summary>
    Exited,

    /// <summary>The resource is being started or stopped by something other than the keeper.</summary>
    Transitioning,

    /// <summary>The health check got no response.</summary>
    NoResponse,

    /// <summary>The program that performs the health check cannot be run.</summary>
    CannotCheck,
}

/// <summary>The result of one resource health check.</summary>
/// <param name="Message">The explanation for the operator if the resource is not healthy.</param>
/// <param name="IsAlive">True if the service still has processes and it is the service manager that does not respond.</param>
public sealed record HealthCheckResult(Health Health, string Message, bool IsAlive = false)
{
    public static HealthCheckResult Healthy { get; } = new(Health.Healthy, "");

    /// <summary>Whether the resource is not running at all, as opposed to running badly.</summary>
    public bool IsStopped { get; init; }

    /// <inheritdoc cref="KeeperContract.KeeperEvent.Troubled.AwaitsPackageUpgrade"/>
    public bool AwaitsPackageUpgrade { get; init; }

    /// <summary>The time since the first of the failed checks that have led to this result.</summary>
    public TimeSpan FailingFor { get; init; }

    /// <summary>How long <see cref="Health.Transitioning"/> may last, or null for the time of one stop and one start.</summary>
    public TimeSpan? TransitionTimeout { get; init; }
}

/// <summary>
/// Decides when unanswered status queries count as a failure. A single one never does, because systemd does not respond while it
/// re-executes itself during an upgrade.
/// </summary>
public static class NoResponsePolicy
{
    public static readonly TimeSpan RetryInterval = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan FailureTimeout = TimeSpan.FromSeconds(5);

    /// <param name="attempts">The number of consecutive unanswered queries.</param>
    /// <param name="elapsed">The time since the first of those queries.</param>
    /// <param name="isAlive">The service still has processes. It then keeps running, because its manager could not stop it either.</param>
    public static bool IsFailure(int attempts, TimeSpan elapsed, bool isAlive = false) =>
        !isAlive && attempts > 1 && elapsed >= FailureTimeout;
}
