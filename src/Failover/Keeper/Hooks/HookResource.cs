using Membership.Keeper.Processes;
using Membership.Keeper.Resources;
using Membership.KeeperContract;
using Membership.Linux;

namespace Membership.Keeper.Hooks;

/// <summary>
/// The <c>hook</c> resource type: runs a command when this node acquires or releases the resources that the hook is colocated with. A
/// failed command is reported, but does not fail the resource.
/// </summary>
internal sealed class HookResource(RunContext run, KeeperServices services, HookOutputs outputs) : IResource, IChangesChecks
{
    /// <summary>The timeout of the <c>started</c> command, and so the longest that dependent resources wait for the hook.</summary>
    private static readonly TimeSpan StartedCommandTimeout = TimeSpan.FromSeconds(30);

    /// <summary>
    /// The minimum timeout of the <c>stopped</c> command, even during a forced stop. A hook holds nothing, and its notification matters
    /// most in that case.
    /// </summary>
    private static readonly TimeSpan StoppedCommandTimeoutMin = TimeSpan.FromSeconds(10);

    private readonly TaskCompletionSource<string> _ended = new();
    private HookCommands _commands = new(run.Record.Name, run.Record.Settings, services.Children, services.HookFailures, run.Log);
    private bool _isStarted;
    private bool _isInterrupted;

    public TimeSpan? HealthCheckInterval => null;

    public TimeSpan StartTimeout => TimeSpan.MaxValue;

    public Task<string> Ended => _ended.Task;

    public ProcessKey? MainProcess => null;

    public async Task StartAsync(CancellationToken cancellationToken)
    {
        services.Hooks.Hold(run.Record.Name);

        // A stop during this wait runs no command, because the earlier one is still the last.
        if (_commands.Settings.Started is not null && !await services.Hooks.WaitAsync(run.Record.Name, cancellationToken))
            run.Log("its stopped command is still running; the started command no longer waits for it");
        _isStarted = true;
        if (!_commands.Settings.IsDetached) await RunCommandAsync(HookEvent.Started, StartedCommandTimeout, cancellationToken);
        else _commands.RunDetachedAsync(HookEvent.Started).LogOnFailure($"waiting for a command of {run.Record.Name}");
    }

    /// <remarks>An interrupted <c>stopped</c> command is harmless, because the next one reports the same event.</remarks>
    public void Adopt(ProcessKey? mainProcess)
    {
        services.Hooks.Hold(run.Record.Name);
        (_isStarted, _isInterrupted) = (true, run.Record.State is RunState.Starting && !_commands.Settings.IsDetached);
    }

    public Task<HealthCheckResult> CheckHealthAsync(CancellationToken cancellationToken) => Task.FromResult(HealthCheckResult.Healthy);

    public bool HasPrerequisites => true;

    public void SetChecks(string json) => _commands = new(run.Record.Name, json, services.Children, services.HookFailures, run.Log);

    public async Task StopAsync(TimeSpan timeout)
    {
        var isDetached = _commands.Settings.IsDetached;
        services.Hooks.Release(run.Record.Name, _isStarted && isDetached ? _commands : null);
        if (!_isStarted || isDetached) return;
        if (_isInterrupted) await TerminateInterruptedAsync(timeout);
        await RunCommandAsync(
            HookEvent.Stopped, timeout > StoppedCommandTimeoutMin ? timeout : StoppedCommandTimeoutMin, CancellationToken.None);
    }

    /// <remarks>
    /// A hook holds nothing that must be killed. <see cref="StopAsync"/> is called next and runs the <c>stopped</c> command.
    /// </remarks>
    public void ForceStop()
    {
    }

    /// <summary>
    /// Terminates a <c>started</c> command left by a previous keeper, which could otherwise finish after <c>stopped</c>. In all other cases
    /// nothing is killed, because scripts written for other cluster managers leave background services that the keeper must not touch.
    /// </summary>
    private async Task TerminateInterruptedAsync(TimeSpan timeout)
    {
        var startedAt = run.Time.GetTimestamp();
        await new ProcessFamily(run.MarkerVariable, leader: null, group: null, run.Time)
            .TerminateAsync(
                sendSigterm: timeout > TimeSpan.Zero, () => run.Time.GetElapsedTime(startedAt) >= timeout, static () => { });
    }

    private async Task RunCommandAsync(HookEvent what, TimeSpan timeout, CancellationToken cancellationToken)
    {
        var report = _commands.Begin(what);
        if (_commands.Find(what) is not { } command) return;
        try
        {
            if (await RunToEndAsync(command, timeout, cancellationToken) is { } failure) report(failure);
        }
        catch (ResourceException startError)
        {
            report(startError.Message);
        }
    }

    /// <summary>Returns why the command has failed, or null.</summary>
    private async Task<string?> RunToEndAsync(IReadOnlyList<string> command, TimeSpan timeout, CancellationToken cancellationToken)
    {
        var output = outputs.Open(run.Record.Name);
        output.ForgetLastLine();
        var (process, exited) = _commands.Spawn(command, run.MarkerVariable, output.Path);
        try
        {
            var status = await exited.WaitAsync(timeout, run.Time, cancellationToken);
            output.Flush();
            return status.IsSuccess ? null : $"{command[0]} {status}{output.LastOutputSuffix}";
        }
        catch (Exception late) when (late is TimeoutException or OperationCanceledException)
        {
            _ = ProcessCalls.Kill(-process.Id, ProcessCalls.SignalKill);
            if (late is TimeoutException) return $"{command[0]} timed out and was killed{output.LastOutputSuffix}";
            run.Log($"{command[0]} was killed, because the hook is being stopped");
            throw;
        }
    }
}
