using Membership.Linux;

namespace Membership.Keeper.Resources;

/// <summary>
/// Wraps a service configured with <c>monitor: false</c>. It counts as running from a successful start until its stop, with no health
/// checks in between.
/// </summary>
/// <param name="isStartUnfinished">Whether no keeper has seen the start succeed. This matters only when the resource is adopted.</param>
internal sealed class UnmonitoredResource(IResource service, bool isStartUnfinished) : IResource
{
    public TimeSpan? HealthCheckInterval => null;

    public TimeSpan StartTimeout => service.StartTimeout;

    public Task<string> Ended => service.Ended;

    public ProcessKey? MainProcess => service.MainProcess;

    public bool RanBeforeStart => service.RanBeforeStart;

    public bool HasPrerequisites => service.HasPrerequisites;

    public Task StartAsync(CancellationToken cancellationToken) => service.StartAsync(cancellationToken);

    /// <exception cref="ResourceException">
    /// The start command's exit code was lost with the previous keeper, so the service must be stopped and started again.
    /// </exception>
    public void Adopt(ProcessKey? mainProcess)
    {
        service.Adopt(mainProcess);
        if (isStartUnfinished)
            throw new ResourceException("the keeper exited while the service was starting, and with monitor: false the result is unknown");
    }

    public Task<HealthCheckResult> CheckHealthAsync(CancellationToken cancellationToken) => Task.FromResult(HealthCheckResult.Healthy);

    public void Resume() => service.Resume();

    public void SetChecks(string json) => service.SetChecks(json);

    public Task StopAsync(TimeSpan timeout) => service.StopAsync(timeout);

    public Task AbandonAsync() => service.AbandonAsync();

    public void ForceStop() => service.ForceStop();
}
