using System.Diagnostics.CodeAnalysis;
using System.Globalization;
using Membership.Keeper.Copies;
using Membership.Keeper.Resources;
using Membership.KeeperContract;
using Membership.Linux;

namespace Membership.Keeper.Ocf;

/// <summary>
/// One run of a copy of an OCF agent with roles. It adds promote, demote and notify, and runs all actions one at a time.
/// </summary>
[SuppressMessage("Design", "CA1001", Justification = "The semaphore has no wait handle, and the token source has no timer.")]
internal sealed class OcfRoleCopy
    : IResource, IRoleCopy, ISchedulesChecks, IChangesChecks, IExplainsFailures, IContinuesProcesses, IHasOwnStopTimeout, IAbandonable
{
    private readonly RunContext _run;
    private readonly OcfResource _copy;
    private readonly OcfNodeState _node;
    private readonly CopyRegistry _registry;
    private readonly CopyStatusPublisher _status;
    private readonly string _name;
    private readonly SemaphoreSlim _turn = new(1);
    private readonly CancellationTokenSource _leaseEnded = new();
    private volatile RoleRun? _role;
    private volatile bool _mayBePrimary;
    private volatile string? _stoppedBecause;

    /// <param name="createCopy">Creates the plain resource for a run.</param>
    public OcfRoleCopy(RunContext run, Func<RunContext, OcfResource> createCopy, OcfNodeState node, CopyRegistry registry)
    {
        // An exclusive primary gets its demote and stop actions when the lease expires, instead of being killed.
        _copy = createCopy(run with { IsExclusive = () => _role is { IsExclusive: true } });
        (_run, _node, _registry, _name) = (run, node, registry, CopyRegistry.GetResourceName(run.Record.Name));
        _status = new CopyStatusPublisher(_name, run, () => registry.Publish(this));
        _mayBePrimary = run.Record.State is not RunState.Starting;
        if (_mayBePrimary) registry.Add(_name, this);
    }

    public ulong StartNumber => _run.Record.StartNumber;

    public KeeperEvent.CopyObserved? Status => _status.Published;

    public TimeSpan? HealthCheckInterval => _copy.HealthCheckInterval;

    public TimeSpan StartTimeout => _copy.StartTimeout;

    public Task<string> Ended => _copy.Ended;

    public ProcessKey? MainProcess => null;

    public bool HasPrerequisites => _copy.HasPrerequisites;

    public bool IsStoppingGracefully => _copy.IsStoppingGracefully;

    public TimeSpan? StopTimeLeft => _copy.StopTimeLeft;

    private string ScoreName => $"master-{_name}";

    public async Task StartAsync(CancellationToken cancellationToken)
    {
        await _copy.StartAsync(cancellationToken);
        Register();
    }

    public void Adopt(ProcessKey? mainProcess)
    {
        _copy.Adopt(mainProcess);
        Register();
    }

    public Task<HealthCheckResult> CheckHealthAsync(CancellationToken cancellationToken) => InTurnAsync(async () =>
    {
        if (_stoppedBecause is { } cause) return new HealthCheckResult(Health.Exited, cause) { IsStopped = true };
        var result = await _copy.CheckHealthAsync(cancellationToken);
        var isPrimary = _copy.LastMonitor?.IsPrimary == true;
        _mayBePrimary = isPrimary || (_mayBePrimary && result.Health != Health.Healthy);
        if (_role is { Opened.Task.IsCompleted: true } role && result.Health != Health.NoResponse)
            role.Condition.Set(
                result.Health != Health.Healthy ? result.Message : isPrimary ? null : "the agent reports that it is no longer the primary");
        if (_role is null && isPrimary && result.Health == Health.Healthy && !_run.Hold.IsSet && await DemoteAsync() is { } error)
            return new HealthCheckResult(Health.Exited, $"the agent runs as primary without the role, and {error}");
        Publish();
        return result;
    }, cancellationToken);

    public Task WaitForNextCheckAsync(TimeSpan interval, TimeProvider time, CancellationToken cancellationToken) =>
        _stoppedBecause is null
            ? _copy.WaitForNextCheckAsync(interval, time, cancellationToken)
            : Task.Delay(TimeSpan.FromSeconds(1), time, cancellationToken);

    public Task<string> ReadFailureDetailsAsync() => _copy.ReadFailureDetailsAsync();

    public void Resume() => _copy.Resume();

    public void SetChecks(string json) => _copy.SetChecks(json);

    public async Task StopAsync(TimeSpan timeout)
    {
        await InTurnAsync(async () =>
        {
            if (_stoppedBecause is null && _mayBePrimary && (!_leaseEnded.IsCancellationRequested || _role is { IsExclusive: true }))
                await DemoteAsync();
            return await StopCopyAsync("the copy was stopped", timeout);
        }, CancellationToken.None);
        Unregister();
    }

    public Task AbandonAsync()
    {
        _node.Attributes.Remove(ScoreName);
        Unregister();
        return _copy.AbandonAsync();
    }

    private void Unregister()
    {
        _node.Attributes.Changed -= Publish;
        _node.Durable.Answered -= Publish;
        _registry.Remove(_name, this);
    }

    public void ForceStop()
    {
        _copy.ForceStop();
        _leaseEnded.CancelAsync().LogOnFailure($"cancelling the actions of {_run.Record.Name}");
        _node.Durable.Abandon(_name);
    }

    public void Accept(KeeperCommand.OrderCopy order)
    {
        _status.OnAccepted(order.Number);
        // Fatal: all copies would wait for ever.
        Task.Run(() => NotifyAsync(order)).StopProcessOnFailure($"notifying {_run.Record.Name}");
    }

    public Task BeginRoleAsync(RoleRun role, CancellationToken cancellationToken) => InTurnAsync(async () =>
    {
        if (_stoppedBecause is { } cause) throw new ResourceException(cause);
        (_role, _mayBePrimary, _copy.IsPrimary) = (role, true, true);

        // A stop request does not cut the action short.
        if (await _copy.RunRoleActionAsync("promote", null, _leaseEnded.Token) is { Code: not OcfExitCode.Success } result)
            throw new ResourceException(result.ToString());
        role.Opened.TrySetResult();
        Publish();
        return true;
    }, cancellationToken);

    public void AdoptRole(RoleRun role)
    {
        (_role, _copy.IsPrimary) = (role, true);
        if (!role.WasRunning) role.Fail("the keeper was restarted during the promotion");
    }

    /// <summary>If the demotion fails, the copy is stopped instead, and then restarted by the cluster.</summary>
    public Task EndRoleAsync(RoleRun role, TimeSpan timeout) => InTurnAsync(async () =>
    {
        var wasKilled = _leaseEnded.IsCancellationRequested && !role.IsExclusive;
        if (_stoppedBecause is null && _mayBePrimary && (wasKilled ? "the lease expired" : await DemoteAsync()) is { } error)
            await StopCopyAsync($"the copy was stopped, because {error}", timeout);
        (_role, _copy.IsPrimary) = (null, false);
        Publish();
        return true;
    }, CancellationToken.None);

    private void Register()
    {
        _registry.Add(_name, this);
        _node.Attributes.Changed += Publish;
        _node.Durable.Answered += Publish;

        // Some agents keep the score as a durable attribute. The answer raises the event.
        _ = _node.Durable.SendAsync(_name, DurableAttributeClient.GetKey(_node.Cluster.Node, ScoreName), isWrite: false, null);
        Publish();
    }

    /// <summary>Returns null if the agent has confirmed that it is no longer the primary, and otherwise the reason.</summary>
    private async Task<string?> DemoteAsync()
    {
        try
        {
            if (await _copy.RunRoleActionAsync("demote", null, CancellationToken.None) is { Code: not OcfExitCode.Success } demote)
                return demote.ToString();
            _copy.IsPrimary = false;
            var probe = await _copy.ProbeRoleAsync();
            _mayBePrimary = probe.Code is not (OcfExitCode.Success or OcfExitCode.Degraded or OcfExitCode.NotRunning);
            return _mayBePrimary ? $"demote reported success, but then {probe}" : null;
        }
        catch (ResourceException e)
        {
            return e.Message;
        }
    }

    private async Task<bool> StopCopyAsync(string cause, TimeSpan timeout)
    {
        if (_stoppedBecause is not null) return true;
        await _copy.StopAsync(timeout);
        (_stoppedBecause, _mayBePrimary) = (cause, false);
        _node.Attributes.Remove(ScoreName);
        _role?.Fail(cause);
        return true;
    }

    /// <summary>As in Pacemaker, a notification that fails changes nothing.</summary>
    private async Task NotifyAsync(KeeperCommand.OrderCopy order)
    {
        try
        {
            var result = await InTurnAsync(
                async () =>
                    _stoppedBecause is null ? await _copy.RunRoleActionAsync("notify", order.Notification, _leaseEnded.Token) : null,
                _leaseEnded.Token);
            if (result is { Code: not (OcfExitCode.Success or OcfExitCode.Unimplemented) }) _run.Log(result.ToString());
        }
        catch (Exception e) when (e is ResourceException or OperationCanceledException)
        {
            _run.Log($"the agent was not notified: {e.Message}");
        }

        _status.OnEnded(order.Number);
        Publish();
    }

    private void Publish()
    {
        var text = _node.Attributes.GetValues().GetValueOrDefault(ScoreName)
            ?? _node.Durable.FindLastKnown(_name, DurableAttributeClient.GetKey(_node.Cluster.Node, ScoreName));
        int? score = text?.TrimStart('+') switch
        {
            "INFINITY" => int.MaxValue,
            "-INFINITY" => int.MinValue,
            var number => int.TryParse(number, CultureInfo.InvariantCulture, out var value) ? value : null,
        };
        var isPrimary = _role is { Opened.Task.IsCompleted: true };
        _status.Publish(new CopyObservation(isPrimary ? CopyState.Primary : CopyState.Idle, IsUsable: true, Score: score));
    }

    private async Task<T> InTurnAsync<T>(Func<Task<T>> work, CancellationToken cancellationToken)
    {
        await _turn.WaitAsync(cancellationToken);
        try
        {
            return await work();
        }
        finally
        {
            _turn.Release();
        }
    }
}
