using Membership.Keeper.Resources;
using Membership.KeeperContract;
using Membership.Linux;

namespace Membership.Keeper.Runs;

/// <content>The actions at the end of a run.</content>
internal sealed partial class RunExecutor
{
    private static readonly TimeSpan PrerequisiteCheckTimeout = TimeSpan.FromMilliseconds(200);
    private static readonly TimeSpan PrerequisitePollInterval = TimeSpan.FromMilliseconds(250);

    private Task _lastStop = Task.CompletedTask;
    private Task<string>? _failureDetails;

    public bool IsStoppingGracefully => _resource.Find<IHasOwnStopTimeout>()?.IsStoppingGracefully == true;

    public TimeSpan? StopTimeLeft => _resource.Find<IHasOwnStopTimeout>()?.StopTimeLeft;

    public string? OverdueStopReason => _resource.Find<IExplainsSlowStop>()?.OverdueStopReason;

    public TimeSpan? ExternalStopLimit =>
        _resource.Find<IMayHaveExternalWorkload>()?.GetExternalStopLimit(TimeSpan.FromMilliseconds(run.Record.StopTimeoutMs));

    public void OnSuperseded() => _resource.Find<IObservesSupersession>()?.OnSuperseded();

    public void BeginStop(StopCause cause, KeeperCommand.SetHold? release)
    {
        var saved = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        driver.Enqueue(saved.SetResult);
        _lastStop = Launch(async () =>
        {
            // A kill does not undo a route or a hook, so without a lease the stop action must not wait for the disk either.
            if (!cause.LeaseEnded) await saved.Task.WaitAsync(_killed.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (cause.IsResourceFailure) _failureDetails ??= Task.Run(_resource.ReadFailureDetailsAsync);
            Report(await AttemptStopAsync(cause, release));
        });
    }

    public void BeginRelease() => driver.Enqueue(() => Launch(async () =>
    {
        await Task.WhenAll(_cancellation, _lastStop);
        var release = Task.Run(_resource.AbandonAsync);
        release.LogOnFailure($"abandoning {run.Record.Name}");
        await Task.WhenAny(release);
        Report(new RunEvent.Released());
    }));

    public void BeginDiagnose() => Launch(async () =>
    {
        if (run.Failure is RunFailureKind.CheckFailed or RunFailureKind.StartTimedOut)
            services.Addresses.FindCheck(run.Record.Name)?.OnRunFailed();
        var check = Task.Run(HasPrerequisites);
        check.LogOnFailure($"checking the prerequisites of {run.Record.Name}");
        await Task.WhenAny(check, Task.Delay(PrerequisiteCheckTimeout, services.Time));
        var lacksPrerequisites = !check.IsCompletedSuccessfully || !await check;   // A disk that hangs counts as missing.
        var details = HideSecrets(await (_failureDetails ?? _resource.ReadFailureDetailsAsync()));
        Output.End(services.Time.GetUtcNow());
        services.FailedOutputs.Add(run.Record.Name, Output);
        Report(new RunEvent.Diagnosed(details, lacksPrerequisites));
    });

    public void OnEnded() => driver.Enqueue(() =>
    {
        driver.Remove(this);
        Launch(() => ControlGroup.Find(_facts.Group)?.RemoveAsync(services.Time) ?? Task.CompletedTask);
        WatchPrerequisitesAsync().LogOnFailure($"waiting for the prerequisites of {run.Record.Name}");
    });

    private async Task<RunEvent> AttemptStopAsync(StopCause cause, KeeperCommand.SetHold? release)
    {
        await _cancellation;
        try
        {
            return await StopAsync(cause, release);
        }
        catch (Exception e)
        {
            return new RunEvent.StopFailed(HideSecrets(e.Message), SurvivesFencing: e is StopException);
        }
    }

    private async Task<RunEvent.Stopped> StopAsync(StopCause cause, KeeperCommand.SetHold? release)
    {
        var verdict = Waiver is null || release is null
            ? WaiverVerdict.MustStop
            : await Waiver.DecideAsync(_facts, release.Active, cause.Timeout, _killed.Token);
        if (verdict is WaiverVerdict.AlreadyStopped)
            return await LeaveAsync("it had been stopped during the hold, so its stop action was not run", isInDoubt: false);
        if (verdict is WaiverVerdict.Replaced)
            return await LeaveAsync("it was left running, because it has its new settings already", isInDoubt: true);

        // A notification's commands change like checks, and the stop may come before the next check has applied them.
        if (run.Descriptor.IsNotification(_facts.Settings)) await ApplyNewChecksAsync();
        try
        {
            await _resource.StopAsync(cause.Timeout);
            return _resource.Find<IExplainsSlowStop>()?.ForcedAfter is { } limit
                ? new RunEvent.Stopped($"it had not stopped within {limit.TotalSeconds} s, and was stopped by force")
                : new RunEvent.Stopped();
        }
        catch (StopException e) when (e.Obstacle == StopObstacle.Foreign)
        {
            return await LeaveAsync(cause.Failure is null ? HideSecrets(e.Message) : null, isInDoubt: true);
        }
    }

    private async Task<RunEvent.Stopped> LeaveAsync(string? remark, bool isInDoubt)
    {
        await _resource.AbandonAsync();
        return new RunEvent.Stopped(remark, isInDoubt);
    }

    private async Task WatchPrerequisitesAsync()
    {
        do
        {
            await Task.Delay(PrerequisitePollInterval, services.Time);
            if (!driver.Query(core => core.AwaitsPrerequisites(run))) return;
        }
        while (!await Task.Run(() => run.Failure is RunFailureKind.StateUnwritable ? driver.CanSaveState() : HasPrerequisites()));
        Report(new RunEvent.PrerequisitesRestored());
    }
}
