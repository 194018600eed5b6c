using System.Diagnostics.CodeAnalysis;
using Membership.Keeper.Mounts;
using Membership.Keeper.Ocf.Shims;
using Membership.Keeper.Processes;
using Membership.Keeper.Resources;
using Membership.KeeperContract;
using Membership.Linux;
using Membership.Settings.Agents;

namespace Membership.Keeper.Ocf;

/// <summary>One run of a resource that an OCF agent starts, monitors and stops.</summary>
[SuppressMessage("Design", "CA1001", Justification = "The cancellation token sources have no timer. StopAsync disposes the runner.")]
internal sealed class OcfResource
    : IResource, IResolvesClaims, ISchedulesChecks, IChangesChecks, IExplainsFailures, IContinuesProcesses, IHasOwnStopTimeout,
        IAbandonable, IObservesSupersession
{
    private readonly RunContext _run;
    private OcfSettings _settings;
    private readonly OcfNodeState _node;
    private readonly OcfMetadataCache _metadata;
    private readonly ShimServer _shims;
    private readonly FileSystemIdentifier _fileSystems;
    private readonly ProcessFamily _family;
    private readonly OcfAgent _agent;
    private readonly OcfActionRunner _actions;
    private readonly OcfStopper _stopper;
    private readonly ControlGroup? _cgroup;
    private readonly CancellationTokenSource _leaseEnded = new();
    private readonly CancellationTokenSource _abortStart = new();
    private readonly CancellationTokenSource _killRequested = new();
    private OcfTimes _times;
    private AgentMetadata? _agentMetadata;
    private Task _starting = Task.CompletedTask;   // The start action, or what a restarted keeper does instead.
    private bool _mayBeActive;
    private bool _isOwn;   // The cluster has started or adopted what may be active.
    private bool _wasProbed;
    private bool _isDegraded;
    private volatile bool _isStopping;
    private volatile Func<TimeSpan>? _getStopTimeLeft;
    private string? _failureRequest;   // The command with which the agent has reported a failure since the last check.

    /// <exception cref="ResourceException">The settings are invalid.</exception>
    public OcfResource(
        RunContext run,
        OcfNodeState node,
        OcfMetadataCache metadata,
        ShimServer shims,
        ChildProcesses children,
        FileSystemIdentifier fileSystems)
    {
        _fileSystems = fileSystems;
        (_run, _settings, _node, _metadata, _shims) = (run, OcfSettingsRules.Parse(run.Record.Settings), node, metadata, shims);
        (_cgroup, _times) = (ControlGroup.Find(run.Record.Group), _settings.ResolveTimes(null));
        _agent = new OcfAgent(run.Record.Name, _settings, run.MarkerVariable, node);
        _actions = new OcfActionRunner(_agent, run, Path.Combine(node.Directory, $"{run.Record.StartNumber}.action"), children);
        _family = new ProcessFamily(run.MarkerVariable, leader: null, _cgroup, _run.Time);
        _stopper = new OcfStopper(_actions, _family, _settings.TrustStop, _run.Time, _killRequested.Token);
        // Registered now, because the server also answers the calls that were made while no keeper was running.
        shims.Register(
            run.MarkerVariable,
            new ShimCaller(
                run.Record.Name, _agent, () => _leaseEnded.IsCancellationRequested, ReportFailure: command => _failureRequest = command));
    }

    public TimeSpan? HealthCheckInterval => _times.CheckInterval;

    public TimeSpan StartTimeout => _times.StartTimeout;

    public Task<string> Ended { get; } = new TaskCompletionSource<string>().Task;

    public ProcessKey? MainProcess => null;

    public bool HasPrerequisites => _agent.MayBeInstalled;

    public bool IsStoppingGracefully => _isStopping && !_stopper.HasTimedOut;

    public TimeSpan? StopTimeLeft => _getStopTimeLeft?.Invoke();

    /// <summary>The result of the last recurring monitor action, or null.</summary>
    public OcfResult? LastMonitor { get; private set; }

    /// <summary>The copy has the primary role, which the agent learns from its environment.</summary>
    public bool IsPrimary
    {
        get => _agent.IsPrimary;
        set => _agent.IsPrimary = value;
    }

    private string Subject => $"agent {_agent.Name}";

    public bool ResolvesClaims => true;

    public async Task<IReadOnlyList<ResourceClaim>> ResolveClaimsAsync(CancellationToken cancellationToken) =>
        _settings.FindEquivalentMount() is { } mount ? await _fileSystems.ResolveAsync(mount, _run, cancellationToken)
        : _agent.MayBeInstalled && await _metadata.GetAsync(_agent, cancellationToken) is ({ } metadata, _)
            ? OcfClaims.List(_settings, metadata)
        : [];

    public async Task StartAsync(CancellationToken cancellationToken)
    {
        if (!_agent.MayBeInstalled)
            throw new ResourceException($"{Subject} is not installed: {_agent.Path} does not exist. {_agent.Name.InstallationAdvice}");
        _shims.Start();
        var (metadata, metadataProblem) = await _metadata.GetAsync(_agent, cancellationToken);
        UseMetadata(metadata);
        var secretError = _agent.ReadSecrets();
        // Probe before refusing anything: a failed start reports the resource as stopped, which must be true.
        var probe = await ProbeAsync(cancellationToken);
        if (_node.TrustedStops.Remove(_run.Record.Name) && _settings.TrustStop && probe.IsRunning) _mayBeActive = false;
        _isOwn = probe.IsRunning || probe.IsPrimary;
        if (_mayBeActive)
        {
            _actions.RecordActive();
            if (!probe.IsRunning) throw new ResourceException($"{Subject} found the resource in a failed or unknown state: {probe}");
            _run.Log($"{Subject} reports that the resource is already running; the cluster now manages it and will also stop it");
            return;
        }

        if (secretError is not null) throw new ResourceException(secretError);
        if (metadata is null) throw new ResourceException($"{Subject} {metadataProblem}. Test it with: mbr resource agents {_agent.Name}");
        await ValidateAsync(metadata, probe, cancellationToken);
        if (_leaseEnded.IsCancellationRequested) throw new ResourceException("the lease expired before the resource could be started");
        _actions.RecordActive();
        (_mayBeActive, _isOwn) = (true, true);
        // A stop request does not kill the action, because a start that is cut short leaves the most to clean up.
        var starting = _actions.RunAsync(new OcfAction("start", _times.StartTimeout), _abortStart.Token);
        _starting = starting;
        if (await starting.WaitAsync(cancellationToken) is { IsRunning: false } result)
            throw new ResourceException($"{Subject}: {result}{(result.Exit is null ? "; raise start_timeout if it needs longer" : "")}");
    }

    public void Adopt(ProcessKey? mainProcess)
    {
        _isOwn = _mayBeActive = _run.Record.State is RunState.Running || _actions.IsRecordedActive;
        _starting = TakeOverAsync();
    }

    public async Task<HealthCheckResult> CheckHealthAsync(CancellationToken cancellationToken)
    {
        await _starting.WaitAsync(cancellationToken);
        _ = _agent.ReadSecrets();
        var result = LastMonitor = await _actions.RunAsync(
            new OcfAction("monitor", _times.CheckTimeout, _times.CheckInterval, _settings.CheckLevel), cancellationToken);
        if (result.IsDegraded != _isDegraded && result.IsRunning) _run.Log($"{Subject}: {result}");
        _isDegraded = result.IsDegraded;
        if (result.IsRunning) (_mayBeActive, _isOwn) = (true, true);
        if (Interlocked.Exchange(ref _failureRequest, null) is { } command)
            return new HealthCheckResult(Health.Exited, $"{Subject} reported a failure with {command}");
        if (result.IsRunning) return HealthCheckResult.Healthy;
        var isStopped = result.Code == OcfExitCode.NotRunning;
        var health = result.Code is null ? Health.NoResponse : isStopped || result.IsSetupError ? Health.Exited : Health.Unhealthy;
        return new HealthCheckResult(health, $"{Subject}: {result}") { IsStopped = isStopped };
    }

    /// <summary>Runs <c>promote</c>, <c>demote</c> or <c>notify</c>, within the time that the agent advises.</summary>
    /// <param name="notification">The values of <c>OCF_RESKEY_CRM_meta_notify_*</c>, or null.</param>
    public async Task<OcfResult> RunRoleActionAsync(
        string name, IReadOnlyDictionary<string, string>? notification, CancellationToken cancellationToken)
    {
        await Task.WhenAny(_starting).WaitAsync(cancellationToken);
        var action = new OcfAction(name, _settings.ResolveRoleTimeout(_agentMetadata, name)) { Notification = notification };
        return await _actions.RunAsync(action, cancellationToken);
    }

    public Task<OcfResult> ProbeRoleAsync() => _actions.RunAsync(OcfAction.Probe(_times.CheckTimeout), CancellationToken.None);

    public async Task WaitForNextCheckAsync(TimeSpan interval, TimeProvider time, CancellationToken cancellationToken)
    {
        // After an adoption, the interval was chosen before the agent's advice was known.
        var wasKnown = _starting.IsCompleted;
        await Task.WhenAny(_starting).WaitAsync(cancellationToken);
        if (wasKnown) await LastProcessWatcher.WaitAsync(() => _cgroup?.HasProcesses == true, interval, time, cancellationToken);
    }

    public Task<string> ReadFailureDetailsAsync() =>
        Task.FromResult(_node.Warnings.Find(_run.Record.Name, OcfWarnings.RefusedCommand) is { } warning ? $"; {warning.Text}" : "");

    public void Resume() => ProcessFamily.Signal(_cgroup?.ListProcessKeys() ?? [], ProcessCalls.SignalContinue);

    public void SetChecks(string json)
    {
        _settings = OcfSettingsRules.Parse(json);
        UseMetadata(_agentMetadata);
    }

    public async Task StopAsync(TimeSpan timeout)
    {
        _isStopping = true;
        CountDownStop(timeout);
        await Task.WhenAny(_starting, Task.Delay(ChooseStopTimeout(timeout), _run.Time));
        await _abortStart.CancelAsync();
        await Task.WhenAny(_starting);
        _ = _agent.ReadSecrets();
        if (!_mayBeActive && !_wasProbed) await ProbeBeforeStopAsync();
        if (_mayBeActive)
        {
            CountDownStop(timeout);
            if (await _stopper.StopAsync(ChooseStopTimeout(timeout), _times.CheckTimeout) is { } doubt) throw DescribeFailedStop(doubt);
            if (_settings.TrustStop) _node.TrustedStops.Add(_run.Record.Name);
        }
        else
        {
            _isStopping = false;
            await _stopper.KillAsync();
        }

        Unregister();
        // The node may have left the cluster, and must not rejoin with outdated attributes.
        if (_leaseEnded.IsCancellationRequested) _node.Attributes.RemoveWrittenBy(_run.Record.Name);
        _actions.Dispose();
    }

    public Task AbandonAsync()
    {
        if (_stopper.WasContradicted) _node.TrustedStops.Add(_run.Record.Name);
        Unregister();
        if (_family.ListRunning().Count == 0) _actions.Dispose();
        return Task.CompletedTask;
    }

    public void ForceStop()
    {
        if (_leaseEnded.IsCancellationRequested) return;
        // Cancel asynchronously, so that continuations do not run on the lease monitor's thread.
        Task.WhenAll(_leaseEnded.CancelAsync(), _abortStart.CancelAsync()).LogOnFailure("cancelling the start of an OCF resource");
        // No other node starts an exclusive resource before this one is fenced or reports the stop, so the agent gets its stop timeout.
        if (!_run.IsExclusive()) Kill();
    }

    public void OnSuperseded() => Kill();

    /// <summary>Kills what the agent has started. Its stop action still runs.</summary>
    private void Kill()
    {
        _killRequested.CancelAsync().LogOnFailure("killing an OCF resource");
        ProcessFamily.Signal(_cgroup?.ListProcessKeys() ?? [], ProcessCalls.SignalKill);
    }

    /// <summary>
    /// The supervisor passes zero when the lease has expired, and otherwise the timeout of the start command, which does not know the
    /// agent's advice. Any other value comes from a changed configuration or from <c>kill_after</c>.
    /// </summary>
    private TimeSpan ChooseStopTimeout(TimeSpan requested) =>
        requested == TimeSpan.Zero || requested == TimeSpan.FromMilliseconds(_run.Record.StopTimeoutMs) ? _times.StopTimeout : requested;

    /// <summary>The wait for the start action and the stop itself each get the whole timeout.</summary>
    private void CountDownStop(TimeSpan requested)
    {
        var (timeout, beganAt) = (ChooseStopTimeout(requested), _run.Time.GetTimestamp());
        _getStopTimeLeft = () => timeout - _run.Time.GetElapsedTime(beganAt);
    }

    private Exception DescribeFailedStop(string doubt)
    {
        var reason = $"the stop failed, so the resource may still be active: {Subject}: {doubt}";
        return !_isOwn ? new StopException(StopObstacle.Foreign, reason)
            : _stopper.WasContradicted
                ? new StopException(
                    StopObstacle.SurvivesFencing, $"{reason}; if this agent always does that, set trust_stop: true, then confirm this stop")
            : new ResourceException(reason);
    }

    private void Unregister()
    {
        _shims.Unregister(_run.MarkerVariable);
        _node.Warnings.Remove(_run.Record.Name, OcfWarnings.RefusedCommand);
    }

    private void UseMetadata(AgentMetadata? metadata) => (_agentMetadata, _times) = (metadata, _settings.ResolveTimes(metadata));

    private async Task<OcfResult> ProbeAsync(CancellationToken cancellationToken)
    {
        var probe = await _actions.RunAsync(OcfAction.Probe(_times.CheckTimeout), cancellationToken);
        (_wasProbed, _mayBeActive) = (true, probe.Code != OcfExitCode.NotRunning && !probe.IsSetupError);
        return probe;
    }

    /// <summary>Finds a running copy that this run was meant to adopt, when the stop has overtaken the start.</summary>
    private async Task ProbeBeforeStopAsync()
    {
        if (!_agent.MayBeInstalled) return;
        try
        {
            _shims.Start();
            UseMetadata((await _metadata.GetAsync(_agent, CancellationToken.None)).Metadata);
            await ProbeAsync(CancellationToken.None);
        }
        catch (ResourceException e)
        {
            _run.Log($"the resource was never started, and {Subject} cannot be run to look for another copy: {e.Message}");
        }
    }

    /// <summary>Refuses a start that cannot work. The stop after it would fail for the same reason, and could fence the node.</summary>
    private async Task ValidateAsync(AgentMetadata metadata, OcfResult probe, CancellationToken cancellationToken)
    {
        if (_settings.Roles && !(metadata.HasAction("promote") && metadata.HasAction("demote")))
            throw new ResourceException($"{Subject} has no promote and demote actions. Delete roles from the resource");
        if (_settings.Validate && metadata.HasAction("validate-all")
            && await _actions.RunAsync(OcfAction.Validate(_times.ValidateTimeout), cancellationToken)
                is { Code: not (OcfExitCode.Success or OcfExitCode.Unimplemented) } result)
            throw new ResourceException(
                $"{Subject}: {result}"
                + (result.Code == OcfExitCode.NotInstalled ? "" : "; if the agent's own check is wrong, set validate: false"));
        if (probe.IsSetupError) throw new ResourceException($"{Subject}: {probe}");
    }

    private async Task TakeOverAsync()
    {
        await Task.Yield();
        _ = _agent.ReadSecrets();   // Before the output is read, so that the secrets in it are masked.
        try
        {
            _actions.OpenOutput();
            _shims.Start();
            UseMetadata((await _metadata.GetAsync(_agent, CancellationToken.None)).Metadata);
        }
        catch (ResourceException e)
        {
            _run.Log($"{Subject} was adopted with default timeouts: {e.Message}");
        }

        var isStopping = _run.Record.State is RunState.Stopping;
        await _actions.WaitForInheritedActionAsync(
            isStopping ? _times.StopTimeout : _times.StartTimeout, isStopping ? _killRequested.Token : _abortStart.Token);
    }
}
