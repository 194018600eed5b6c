using Membership.Keeper.Processes;
using Membership.Linux;

namespace Membership.Keeper.Resources;

/// <summary>
/// The <c>hook</c> resource type: runs a command when this node acquires or releases the resources that the hook is colocated with. A
/// failed hook is only logged.
/// </summary>
/// <param name="marker">The environment variable (NAME=VALUE) that identifies the hook's processes.</param>
/// <param name="hasStartedFinished">
/// For an adopted hook, whether the previous keeper saw <c>started</c> finish. An interrupted <c>stopped</c> command is harmless, because
/// the next one reports the same event.
/// </param>
/// <param name="openOutput">Opens the pipe and log for the hook's output.</param>
/// <param name="log">Writes a message to the keeper's log.</param>
internal sealed class HookResource(
    HookSettings settings,
    string marker,
    bool hasStartedFinished,
    ChildProcesses children,
    Func<ResourceOutputPipe> openOutput,
    Action<string> log,
    TimeProvider time) : IResource
{
    /// <summary>The timeout of the <c>started</c> command, and so the longest that dependent resources wait for the hook.</summary>
    private static readonly TimeSpan StartedCommandTimeout = TimeSpan.FromSeconds(30);

    /// <summary>
    /// The minimum timeout of the <c>stopped</c> command, even during a forced stop. A hook holds nothing, and its notification matters
    /// most in that case.
    /// </summary>
    private static readonly TimeSpan StoppedCommandTimeoutMin = TimeSpan.FromSeconds(10);

    private readonly TaskCompletionSource<string> _ended = new();
    private readonly ProgramAccount _account = new(settings.User, settings.Group, settings.Environment);
    private bool _isStarted;
    private bool _isInterrupted;

    public TimeSpan? HealthCheckInterval => null;

    public TimeSpan StartTimeout => TimeSpan.MaxValue;

    public Task<string> Ended => _ended.Task;

    public ProcessKey? MainProcess => null;

    public Task StartAsync(CancellationToken cancellationToken)
    {
        _isStarted = true;
        return RunHookCommandAsync(settings.Started, StartedCommandTimeout, cancellationToken);
    }

    public void Adopt(ProcessKey? mainProcess) => (_isStarted, _isInterrupted) = (true, !hasStartedFinished);

    public Task<HealthCheckResult> CheckHealthAsync(CancellationToken cancellationToken) => Task.FromResult(HealthCheckResult.Healthy);

    public bool HasPrerequisites => true;

    public async Task StopAsync(TimeSpan timeout)
    {
        if (!_isStarted) return;
        if (_isInterrupted) await TerminateInterruptedAsync(timeout);
        await RunHookCommandAsync(
            settings.Stopped, timeout > StoppedCommandTimeoutMin ? timeout : StoppedCommandTimeoutMin, CancellationToken.None);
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
        var startedAt = time.GetTimestamp();
        await new ProcessFamily(marker, leader: null, group: null, time)
            .TerminateAsync(
                sendSigterm: timeout > TimeSpan.Zero, () => time.GetElapsedTime(startedAt) >= timeout, static () => { });
    }

    private async Task RunHookCommandAsync(IReadOnlyList<string>? command, TimeSpan timeout, CancellationToken cancellationToken)
    {
        if (command is null) return;
        try
        {
            using var output = openOutput();
            var (process, exited) = children.Start(
                new SpawnRequest(_account.Wrap(command), "/", ProgramEnvironment.Build(settings.Environment, marker), output.Path));
            try
            {
                var exitStatus = await PipeDrainer.WaitAsync(exited, output.Drain, timeout, time, cancellationToken);
                if (!exitStatus.IsSuccess) log($"{command[0]} {exitStatus}{output.LastOutputSuffix}");
            }
            catch (Exception late) when (late is TimeoutException or OperationCanceledException)
            {
                _ = ProcessCalls.Kill(-process.Id, ProcessCalls.SignalKill);
                log($"{command[0]} timed out and was killed{output.LastOutputSuffix}");
                cancellationToken.ThrowIfCancellationRequested();
            }
        }
        catch (ResourceException startError)
        {
            log(startError.Message);
        }
    }
}
