using Membership.Keeper.Processes;
using Membership.Keeper.Resources;
using Membership.Linux;

namespace Membership.Keeper.Containers;

/// <summary>
/// A container of systemd-nspawn. That program stays in the foreground and keeps the container in the run's cgroup, so it is supervised as
/// a <see cref="ProcessResource"/>.
/// </summary>
internal sealed class NspawnContainer : IResource, IChangesChecks, IContinuesProcesses, IFreezable
{
    private ContainerSettings _settings;
    private readonly RunContext _run;
    private readonly ChildProcesses _children;
    private readonly NspawnMachine _machine;
    private readonly ContainerProcesses _processes;
    private readonly TaskCompletionSource<Task<string>> _supervised = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private volatile ProcessResource _supervisor;
    private volatile bool _isForceStopped;

    public NspawnContainer(ContainerSettings settings, RunContext run, ChildProcesses children)
    {
        (_settings, _run, _children, _machine) = (settings, run, children, NspawnMachine.For(run.Record.Name, settings));
        (_processes, Ended) = (new ContainerProcesses(_machine.FindProcesses, _run.Time), _supervised.Task.Unwrap());
        // Enough to adopt or kill the container. The full command needs the file system, which may hang.
        _supervisor = CreateSupervisor([settings.GetProgram().Name]);
    }

    public TimeSpan? HealthCheckInterval => null;

    public TimeSpan StartTimeout => TimeSpan.FromMilliseconds(_settings.StartTimeoutMs);

    public Task<string> Ended { get; }

    public ProcessKey? MainProcess => _supervisor.MainProcess;

    public bool HasPrerequisites =>
        _settings.GetProgram().IsInstalled && Path.Exists(_settings.Image) && _settings.FindMissingVolume() is null;

    public async Task StartAsync(CancellationToken cancellationToken)
    {
        if (_processes.Exist)
        {
            _run.Log($"machine {_machine.Name} is already running; stopping it, so that it can be started under the keeper's control");
            await ShutDownAsync(TimeSpan.FromMilliseconds(_run.Record.StopTimeoutMs), cancellationToken);
        }

        RemoveLeftoverMounts();
        _supervisor = await Task.Run(() => PrepareSupervisorAsync(cancellationToken), cancellationToken).WaitAsync(cancellationToken);
        if (_isForceStopped) throw new ResourceException("the lease expired before the container could be started");
        await _supervisor.StartAsync(cancellationToken);
        var startedAt = _run.Time.GetTimestamp();
        while (!_processes.List().Any(HasExecutedItsProgram))
        {
            if (_supervisor.Ended.IsCompleted) throw new ResourceException(await _supervisor.Ended);
            if (_run.Time.GetElapsedTime(startedAt) > StartTimeout)
                throw new ResourceException(
                    $"systemd-nspawn did not start machine {_machine.Name} within its start_timeout of {StartTimeout.TotalSeconds} s");
            await Task.Delay(ContainerProcesses.PollInterval, _run.Time, cancellationToken);
        }

        _supervised.SetResult(_supervisor.Ended);
    }

    public void Adopt(ProcessKey? mainProcess)
    {
        _supervisor.Adopt(mainProcess);
        _ = _processes.List();   // Remembers the init process, which ForceStop kills.
        _supervised.SetResult(_supervisor.Ended);
    }

    public Task<HealthCheckResult> CheckHealthAsync(CancellationToken cancellationToken) => Task.FromResult(HealthCheckResult.Healthy);

    public void Resume() => _processes.Resume();

    public void SetChecks(string json) => _settings = ContainerSettings.Parse(json);

    public async Task StopAsync(TimeSpan timeout)
    {
        await ShutDownAsync(timeout, CancellationToken.None);
        await _supervisor.StopAsync(TimeSpan.Zero);
        RemoveLeftoverMounts();
    }

    public IReadOnlyList<ControlGroup> FindCgroupsToFreeze() => _supervisor.FindCgroupsToFreeze();

    public bool HasEscapedProcesses() => _supervisor.HasEscapedProcesses();

    public void ForceStop()
    {
        _isForceStopped = true;
        _processes.KillQuickly();
        _supervisor.ForceStop();
    }

    /// <summary>Signals only systemd-nspawn, which passes the request on, so that a booted container stops its services in order.</summary>
    private async Task ShutDownAsync(TimeSpan timeout, CancellationToken cancellationToken)
    {
        var requestedAt = _run.Time.GetTimestamp();
        bool MustKill() => _isForceStopped || _run.Time.GetElapsedTime(requestedAt) >= timeout;
        if (!MustKill()) _processes.Terminate();
        await _processes.WaitUntilGoneAsync(MustKill).WaitAsync(cancellationToken);
    }

    /// <summary>A systemd-nspawn that was killed leaves a mount behind, over which the next one refuses to start.</summary>
    private void RemoveLeftoverMounts()
    {
        foreach (var path in MountTable.Read().Entries.Select(static mount => mount.MountPoint).Where(_machine.IsSocketDirectory))
        {
            if (FileCalls.Unmount(path, FileCalls.UnmountLazily) != 0) _run.Log($"cannot unmount {path}: {Libc.Describe(Libc.Errno)}");
        }
    }

    /// <summary>The processes that set up the container have the name of systemd-nspawn, or one in parentheses.</summary>
    private bool HasExecutedItsProgram(ProcessKey process) =>
        ContainerProcesses.ReadProcFile(process.Id, "comm").TrimEnd() is { Length: > 0 } name
        && (name == "(sd-stubinit)" || (name != _settings.GetProgram().Name && name[0] != '('));

    private ProcessResource CreateSupervisor(string[] command, Dictionary<string, string>? environment = null) => new(
        new ProcessSettings(command) { Environment = environment }, _run.MarkerVariable, ControlGroup.Find(_run.Record.Group), _children,
        _run.OpenOutput, _run.Time);

    private async Task<ProcessResource> PrepareSupervisorAsync(CancellationToken cancellationToken)
    {
        var program = _settings.GetProgram().Locate();
        var variables = ContainerVariables.ForNspawn(_settings, await CanInheritAsync(program, cancellationToken));
        return CreateSupervisor(BuildCommand(program, variables), variables.Inherited);
    }

    /// <summary>An unknown version counts as a new one, because an old one then refuses the start instead of showing a value.</summary>
    private async Task<bool> CanInheritAsync(string program, CancellationToken cancellationToken)
    {
        using var pipe = _run.OpenCommandOutput("version");
        var request = new SpawnRequest([program, "--version"], "/", ProgramEnvironment.Build(null, _run.MarkerVariable));
        var (_, text) = await pipe.RunAsync(_children, request, StartTimeout, cancellationToken: cancellationToken);
        return text.Split(' ', '\n') is not ["systemd", var number, ..] || !int.TryParse(number, out var version)
            || version >= ContainerVariables.InheritingNspawnVersion;
    }

    private string[] BuildCommand(string program, ContainerVariables variables)
    {
        var image = _settings.Image;
        if (!Path.Exists(image)) throw new ResourceException($"the image {image} is missing on this node. Copy it there");
        _settings.RequireVolumes();
        return
        [
            program, "--quiet", $"--machine={_machine.Name}", Directory.Exists(image) ? $"--directory={image}" : $"--image={image}",
            "--register=no", "--keep-unit", "--console=pipe", _settings.Command is null ? "--boot" : "--kill-signal=SIGTERM",
            .. variables.Options,
            .. (_settings.Volumes ?? []).Select(FormatVolume),
            .. _settings.Network switch
            {
                null or "host" => Array.Empty<string>(),
                "none" => ["--private-network"],
                var bridge => [$"--network-bridge={bridge}"],
            },
            .. ContainerVariables.ListOtherArguments(_settings), "--", .. _settings.Command ?? [],
        ];
    }

    private static string FormatVolume(string volume)
    {
        var parts = volume.Replace(@"\", @"\\", StringComparison.Ordinal).Split(':');
        return $"{(parts is [_, _, "ro"] ? "--bind-ro" : "--bind")}={parts[0]}:{parts[1]}";
    }
}
