using Membership.Keeper.Resources;
using Membership.Linux;

namespace Membership.Keeper.Processes;

/// <summary>The <c>process</c> resource type: a program that stays in the foreground, together with all of its descendants.</summary>
internal sealed class ProcessResource : IResource, IChangesChecks, IFreezable
{
    private ProcessSettings _settings;
    private readonly ControlGroup? _cgroup;
    private readonly ChildProcesses _children;
    private readonly Func<ResourceOutputPipe> _openOutput;
    private readonly string _marker;
    private readonly ProgramAccount _account;
    private readonly TimeProvider _time;
    private readonly TaskCompletionSource<string> _ended = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private ResourceOutputPipe? _output;   // Opened before any process can print or exit.
    private volatile ProcessFamily _family;
    private volatile bool _isForceStopped;

    /// <param name="marker">The environment variable (NAME=VALUE) that identifies the resource's processes.</param>
    /// <param name="group">The cgroup for the resource's processes, or null if cgroups are unavailable.</param>
    /// <param name="openOutput">Opens the pipe and log for the resource's output.</param>
    public ProcessResource(
        ProcessSettings settings, string marker, ControlGroup? group, ChildProcesses children, Func<ResourceOutputPipe> openOutput,
        TimeProvider time)
    {
        _time = time;
        (_settings, _marker, _cgroup, _children, _openOutput) = (settings, marker, group, children, openOutput);
        _family = new ProcessFamily(marker, leader: null, group, _time);
        _account = new ProgramAccount(settings.User, settings.Group, settings.Environment);
    }

    public TimeSpan? HealthCheckInterval => _settings.Check is null ? null : TimeSpan.FromMilliseconds(_settings.CheckIntervalMs);

    public TimeSpan StartTimeout => TimeSpan.FromMilliseconds(_settings.StartTimeoutMs);

    public Task<string> Ended => _ended.Task;

    public ProcessKey? MainProcess => _family.SessionLeader;

    private ResourceOutputPipe Output => _output ?? throw new InvalidOperationException("the output pipe has not been opened yet");

    public Task StartAsync(CancellationToken cancellationToken)
    {
        _output = _openOutput();
        _account.GrantPipe(_output.Path);
        var (process, exited) = SpawnCommand(_settings.Command);
        TrackMainProcess(process, async () => DescribeExit(await exited));
        return Task.CompletedTask;
    }

    public void Adopt(ProcessKey? mainProcess)
    {
        try
        {
            _output = _openOutput();
        }
        catch (ResourceException e)
        {
            _ended.TrySetResult(e.Message);
            return;
        }

        if (mainProcess is { } process)
            TrackMainProcess(
                process, () => Task.FromResult("exited; the exit code is unknown because the keeper was restarted in the meantime"));
        else _ended.TrySetResult("was still starting when the keeper exited");
    }

    public bool HasPrerequisites =>
        File.Exists(_settings.Command[0]) && Directory.Exists(_settings.Directory) && _account.FindError() is null;

    public async Task<HealthCheckResult> CheckHealthAsync(CancellationToken cancellationToken)
    {
        if (_settings.Check is not { } check) return HealthCheckResult.Healthy;
        var (process, exited) = SpawnCommand(check);
        try
        {
            var exitStatus = await exited.WaitAsync(TimeSpan.FromMilliseconds(_settings.CheckTimeoutMs), _time, cancellationToken);
            return exitStatus.IsSuccess
                ? HealthCheckResult.Healthy
                : new HealthCheckResult(Health.Unhealthy, $"health check {check[0]} {exitStatus}{Output.LastOutputSuffix}");
        }
        catch (TimeoutException)
        {
            return new HealthCheckResult(Health.Unhealthy, $"health check {check[0]} timed out after {_settings.CheckTimeoutMs} ms");
        }
        finally
        {
            if (!exited.IsCompleted) _ = ProcessCalls.Kill(-process.Id, ProcessCalls.SignalKill);
        }
    }

    public void SetChecks(string json) => _settings = ProcessSettings.Parse(json);

    public async Task StopAsync(TimeSpan timeout)
    {
        var requestedAt = _time.GetTimestamp();
        await _family.TerminateAsync(
            sendSigterm: timeout > TimeSpan.Zero && !_isForceStopped,
            () => _isForceStopped || _time.GetElapsedTime(requestedAt) >= timeout, () => _output?.Drain());
        _output?.Dispose();
    }

    public void ForceStop()
    {
        _isForceStopped = true;
        // Kill everything at once, without a lock. StopAsync runs next and catches processes that are just starting or are identifiable
        // only by their marker.
        if (_cgroup is not null) ProcessFamily.Signal(_cgroup.ListProcessKeys(), ProcessCalls.SignalKill);
        if (MainProcess is { } leader && ProcessEntry.Read(leader.Id)?.Key == leader)
            _ = ProcessCalls.Kill(-leader.Id, ProcessCalls.SignalKill);
    }

    public IReadOnlyList<ControlGroup> FindCgroupsToFreeze() => _cgroup is null ? [] : [_cgroup];

    public bool HasEscapedProcesses() =>
        _family.ListRunning().Select(static process => process.Id).Except(_cgroup?.ListProcessIds() ?? []).Any(ProcessIsAlive);

    /// <summary>A process that exits between the two listings has not escaped.</summary>
    private static bool ProcessIsAlive(int id) => ProcessEntry.Read(id) is { IsZombie: false };

    private (ProcessKey Process, Task<ExitStatus> Ended) SpawnCommand(IReadOnlyList<string> command)
    {
        var program = new SpawnRequest(
            _account.Wrap(command), _settings.Directory, ProgramEnvironment.Build(_settings.Environment, _marker), Output.Path, _cgroup);
        return _isForceStopped
            ? throw new ResourceException("the lease expired before the process could be started")
            : _children.Start(program);
    }

    /// <summary>
    /// Describes the exit, with a hint if the program daemonized. Many programs do so by default, and the keeper cannot monitor them then.
    /// </summary>
    private string DescribeExit(ExitStatus exitStatus) =>
        exitStatus.IsSuccess && _family.ListRunning().Count > 0
            ? $"{exitStatus} and left background processes, which are stopped too; "
              + $"the program must stay in the foreground (most have an option for that)"
            : exitStatus.ToString();

    /// <summary>Makes a process the resource's main process, and starts a thread that reads its output until it exits.</summary>
    private void TrackMainProcess(ProcessKey process, Func<Task<string>> describeExit)
    {
        _family = new ProcessFamily(_marker, process, _cgroup, _time);
        new Thread(
            () => WatchMainProcess(process, describeExit),
            maxStackSize: 256 * 1024)
        { IsBackground = true, Name = $"output of {process.Id}" }.Start();
    }

    private void WatchMainProcess(ProcessKey process, Func<Task<string>> describeExit)
    {
        var descriptor = ProcessCalls.OpenPidfd(process.Id);
        if (descriptor >= 0)
        {
            if (ProcessEntry.Read(process.Id)?.Key == process) Output.ReadUntilSignalled(descriptor);
            _ = Libc.Close(descriptor);
        }

        Output.Drain();
        _ended.TrySetResult($"{_settings.Command[0]} {describeExit().GetAwaiter().GetResult()}{Output.LastOutputSuffix}");
    }
}
