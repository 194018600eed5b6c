using Membership.Keeper.Fencing;
using Membership.Keeper.Processes;
using Membership.Keeper.Resources;
using Membership.KeeperContract;
using Membership.Linux;

namespace Membership.Keeper.Hooks;

/// <summary>
/// The <c>hook</c> resource type: runs a command when this node acquires or releases the resources that the hook is colocated with. A
/// failed command is reported, but does not fail the resource.
/// </summary>
internal sealed class HookResource(RunContext run, ChildProcesses children, HookOutputs outputs, HookFailures failures, DetachedStops stops)
    : IResource, IChangesChecks
{
    /// <summary>The timeout of the <c>started</c> command, and so the longest that dependent resources wait for the hook.</summary>
    private static readonly TimeSpan StartedCommandTimeout = TimeSpan.FromSeconds(30);

    /// <summary>
    /// The minimum timeout of the <c>stopped</c> command, even during a forced stop. A hook holds nothing, and its notification matters
    /// most in that case.
    /// </summary>
    private static readonly TimeSpan StoppedCommandTimeoutMin = TimeSpan.FromSeconds(10);

    private readonly TaskCompletionSource<string> _ended = new();
    private HookSettings _settings = HookSettings.Parse(run.Record.Settings);
    private bool _isStarted;
    private bool _isInterrupted;

    public TimeSpan? HealthCheckInterval => null;

    public TimeSpan StartTimeout => TimeSpan.MaxValue;

    public Task<string> Ended => _ended.Task;

    public ProcessKey? MainProcess => null;

    public async Task StartAsync(CancellationToken cancellationToken)
    {
        // A stop during this wait runs no command, because the earlier one is still the last.
        if (_settings.Started is not null && !await stops.WaitAsync(run.Record.Name, cancellationToken))
            run.Log("its stopped command is still running; the started command no longer waits for it");
        _isStarted = true;
        await RunCommandAsync(isStarted: true, StartedCommandTimeout, cancellationToken);
    }

    /// <remarks>An interrupted <c>stopped</c> command is harmless, because the next one reports the same event.</remarks>
    public void Adopt(ProcessKey? mainProcess) =>
        (_isStarted, _isInterrupted) = (true, run.Record.State is RunState.Starting && !_settings.IsDetached);

    public Task<HealthCheckResult> CheckHealthAsync(CancellationToken cancellationToken) => Task.FromResult(HealthCheckResult.Healthy);

    public bool HasPrerequisites => true;

    public void SetChecks(string json) => _settings = HookSettings.Parse(json);

    public async Task StopAsync(TimeSpan timeout)
    {
        if (!_isStarted) return;
        if (_isInterrupted) await TerminateInterruptedAsync(timeout);
        await RunCommandAsync(
            isStarted: false, timeout > StoppedCommandTimeoutMin ? timeout : StoppedCommandTimeoutMin, CancellationToken.None);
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

    private async Task RunCommandAsync(bool isStarted, TimeSpan timeout, CancellationToken cancellationToken)
    {
        var onFailure = failures.Begin(run.Record.Name, isStarted);
        if ((isStarted ? _settings.Started : _settings.Stopped) is not { } command) return;
        try
        {
            if (_settings.IsDetached) StartDetached(command, isStarted, Report);
            else Report(await RunToEndAsync(command, timeout, cancellationToken));
        }
        catch (ResourceException startError)
        {
            Report(startError.Message);
        }

        void Report(string? failure)
        {
            if (failure is null) return;
            var text = SecretFile.Hide(failure, run.Record.Settings);
            run.Log(text);
            onFailure(text);
        }
    }

    /// <summary>The output is discarded, so that the command and its children do not depend on a keeper that reads it.</summary>
    private void StartDetached(IReadOnlyList<string> command, bool isStarted, Action<string?> onExit)
    {
        var (_, exited) = Spawn(command, $"MEMBERSHIP_HOOK={run.Record.Name}", "/dev/null");
        if (!isStarted) stops.Add(run.Record.Name, exited);
        ReportExitAsync().LogOnFailure($"waiting for a command of {run.Record.Name}");

        async Task ReportExitAsync() => onExit(await exited is { IsSuccess: false } status ? $"{command[0]} {status}" : null);
    }

    /// <summary>Returns why the command has failed, or null.</summary>
    private async Task<string?> RunToEndAsync(IReadOnlyList<string> command, TimeSpan timeout, CancellationToken cancellationToken)
    {
        var output = outputs.Open(run.Record.Name);
        output.ForgetLastLine();
        var (process, exited) = Spawn(command, run.MarkerVariable, output.Path);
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

    private (ProcessKey Process, Task<ExitStatus> Exited) Spawn(IReadOnlyList<string> command, string marker, string output) =>
        children.Start(new SpawnRequest(
            new ProgramAccount(_settings.User, _settings.Group, _settings.Environment).Wrap(command), "/",
            ProgramEnvironment.Build(_settings.Environment, marker), output));
}
