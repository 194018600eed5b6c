namespace Membership.Keeper.HealthChecks;

/// <summary>One kind of health check. <see cref="HealthMonitor"/> decides when it runs. Calls never overlap.</summary>
internal interface IHealthCheck
{
    /// <summary>The URL, address or program that is checked, for messages. It contains no credentials.</summary>
    string Target { get; }

    /// <summary>Whether the files that the check needs exist on this node. Thread-safe.</summary>
    bool HasPrerequisites => true;

    /// <summary>Runs the check once. Returns null if it passes, otherwise the result, such as <c>status 503, expected 2xx</c>.</summary>
    /// <exception cref="ResourceException">The check cannot be run on this node.</exception>
    /// <exception cref="OperationCanceledException">The token was cancelled, which ends the check promptly.</exception>
    Task<string?> RunAsync(CancellationToken cancellationToken);

    /// <summary>Ends whatever the checks have left running. It may be called repeatedly.</summary>
    Task CleanUpAsync() => Task.CompletedTask;
}
