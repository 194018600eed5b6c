using Membership.Keeper.Resources;
using Membership.KeeperContract;
using Membership.Linux;

namespace Membership.Keeper.Copies;

/// <summary>One run of a primary role. It has no processes of its own: it promotes and demotes the local copy.</summary>
internal sealed class RoleRun(RunContext run, CopyRegistry copies) : IResource, ISchedulesChecks
{
    private IRoleCopy? _copy;

    public ulong Id => run.Record.StartNumber;

    public Condition Condition { get; } = new();

    /// <summary>The previous keeper had reported the role as running.</summary>
    public bool WasRunning => run.Record.State is not RunState.Starting;

    public bool IsExclusive => run.IsExclusive();

    /// <summary>Completes when the primary is open, or has failed.</summary>
    public TaskCompletionSource Opened { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

    public TimeSpan? HealthCheckInterval => Timeout.InfiniteTimeSpan;

    public TimeSpan StartTimeout => TimeSpan.Zero;

    public Task<string> Ended { get; } = new TaskCompletionSource<string>().Task;

    public ProcessKey? MainProcess => null;

    public bool HasPrerequisites => true;

    public Task StartAsync(CancellationToken cancellationToken)
    {
        _copy = copies.Find(run.Record.Name) ?? throw new ResourceException("cannot be promoted, because its copy is not running here");
        return _copy.BeginRoleAsync(this, cancellationToken);
    }

    public void Adopt(ProcessKey? mainProcess)
    {
        _copy = copies.Find(run.Record.Name);
        if (_copy is null) Fail("its copy is no longer running");
        else _copy.AdoptRole(this);
        if (WasRunning) Opened.TrySetResult();
    }

    /// <summary>Reports that the copy is no longer the primary, or will not become it.</summary>
    public void Fail(string reason)
    {
        Condition.Set(reason);
        Opened.TrySetResult();
    }

    public async Task<HealthCheckResult> CheckHealthAsync(CancellationToken cancellationToken)
    {
        await Opened.Task.WaitAsync(cancellationToken);
        return await Condition.ReadAsync();
    }

    public Task WaitForNextCheckAsync(TimeSpan interval, TimeProvider time, CancellationToken cancellationToken) =>
        Condition.WaitForChangeAsync(cancellationToken);

    // The copy is looked up again if the stop has overtaken the adoption.
    public Task StopAsync(TimeSpan timeout) =>
        (_copy ?? (WasRunning ? copies.Find(run.Record.Name) : null))?.EndRoleAsync(this, timeout) ?? Task.CompletedTask;

    /// <summary>The lease expires for the copy's run too, which ends what the primary does.</summary>
    public void ForceStop()
    {
    }
}
