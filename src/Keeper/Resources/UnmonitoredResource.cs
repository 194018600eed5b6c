using Membership.Keeper.Processes;

namespace Membership.Keeper.Resources;

/// <summary>A service with <c>monitor: false</c>: it counts as running from a successful start until its stop, and is never checked in between.</summary>
/// <param name="isStartUnfinished">No keeper has seen its start succeed. Only matters when it is adopted.</param>
internal sealed class UnmonitoredResource(IResource service, bool isStartUnfinished) : IResource
{
    public TimeSpan? CheckInterval => null;

    public TimeSpan StartLimit => service.StartLimit;

    public Task<string> Ended => service.Ended;

    public ProcessKey? Trace => service.Trace;

    public bool RanBeforeStart => service.RanBeforeStart;

    public bool IsPossible => service.IsPossible;

    public Task StartAsync(CancellationToken cancellationToken) => service.StartAsync(cancellationToken);

    /// <exception cref="ResourceException">The exit code of its start was lost with the earlier keeper, so it has to be stopped and started again.</exception>
    public void Adopt(ProcessKey? trace)
    {
        service.Adopt(trace);
        if (isStartUnfinished) throw new ResourceException("the keeper ended during its start, and with monitor: false the result is unknown");
    }

    public Task<HealthFinding> CheckAsync(CancellationToken cancellationToken) => Task.FromResult(HealthFinding.Works);

    public Task StopAsync(TimeSpan limit) => service.StopAsync(limit);

    public void LetGo() => service.LetGo();
}
