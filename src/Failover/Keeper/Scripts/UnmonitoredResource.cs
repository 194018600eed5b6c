using Membership.Keeper.Resources;
using Membership.Linux;

namespace Membership.Keeper.Scripts;

/// <summary>
/// Wraps a service configured with <c>monitor: false</c>. It counts as running from a successful start until its stop, with no health
/// checks in between.
/// </summary>
/// <param name="isStartUnfinished">Whether no keeper has seen the start succeed. This matters only when the resource is adopted.</param>
internal sealed class UnmonitoredResource(IResource service, bool isStartUnfinished)
    : IResourceWrapper, ISchedulesChecks, IHasOwnStopTimeout
{
    public IResource Inner => service;

    public TimeSpan? HealthCheckInterval => null;

    public TimeSpan StartTimeout => service.StartTimeout;

    public Task<string> Ended => service.Ended;

    public ProcessKey? MainProcess => service.MainProcess;

    public bool IsStoppingGracefully => false;   // A script has no stop timeout of its own.

    public TimeSpan? StopTimeLeft => null;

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

    /// <summary>The exit of the service's last process is no reason for a check either.</summary>
    public Task WaitForNextCheckAsync(TimeSpan interval, TimeProvider time, CancellationToken cancellationToken) =>
        Task.Delay(interval, time, cancellationToken);

    public Task StopAsync(TimeSpan timeout) => service.StopAsync(timeout);

    public void ForceStop() => service.ForceStop();
}
