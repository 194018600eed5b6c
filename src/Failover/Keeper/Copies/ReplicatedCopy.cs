using System.Diagnostics.CodeAnalysis;
using Membership.Keeper.Resources;
using Membership.KeeperContract;
using Membership.Linux;

namespace Membership.Keeper.Copies;

/// <summary>
/// One run of a copy of synchronously replicated data. One loop carries out the daemon's orders and observes the data between them, so
/// that an observation never overlaps a change.
/// </summary>
[SuppressMessage("Design", "CA1001", Justification = "The semaphores and cancellation token sources have no timer or wait handle.")]
internal sealed class ReplicatedCopy : IResource, IRoleCopy, ISchedulesChecks, IChecksInBackground, IAbandonable
{
    private static readonly TimeSpan FirstRetryDelay = TimeSpan.FromMilliseconds(250);
    private static readonly TimeSpan RetryDelayMax = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan RetryObservationInterval = TimeSpan.FromSeconds(1);

    private readonly RunContext _run;
    private readonly IReplicatedData _data;
    private readonly CopyRegistry _registry;
    private readonly string _name;
    private readonly Lock _gate = new();
    private readonly SemaphoreSlim _turn = new(1);   // held while the data is changed or observed
    private readonly CancellationTokenSource _stopping = new();
    private readonly Condition _condition = new();
    private readonly TaskCompletionSource _demotedForGood = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly CopyStatusPublisher _status;
    private readonly CheckWatch _watch;
    private CancellationTokenSource _interrupt = new();   // cancels the current order or pause
    private KeeperCommand.OrderCopy? _nextOrder;
    private RoleRun? _role;
    private Task _loop = Task.CompletedTask;
    private TimeSpan _retryDelay = FirstRetryDelay;
    private (CopyAction, ulong) _failingOrder;
    private bool _isDemoted;   // and has not led since

    public ReplicatedCopy(RunContext run, IReplicatedData data, CopyRegistry registry)
    {
        (_run, _data, _registry, _name) = (run, data, registry, CopyRegistry.GetResourceName(run.Record.Name));
        _status = new CopyStatusPublisher(_name, run, () => registry.Publish(this));
        _watch = new CheckWatch(run.Time);

        // The run of the role may be adopted first.
        if (run.Record.State is not RunState.Starting) registry.Add(_name, this);
    }

    public ulong StartNumber => _run.Record.StartNumber;

    public KeeperEvent.CopyObserved? Status => _status.Published;

    public TimeSpan? HealthCheckInterval => Timeout.InfiniteTimeSpan;

    public TimeSpan CheckDuration => _watch.Elapsed;

    public TimeSpan StartTimeout => TimeSpan.Zero;

    public Task<string> Ended { get; } = new TaskCompletionSource<string>().Task;

    public ProcessKey? MainProcess => null;

    public bool HasPrerequisites => true;

    public async Task StartAsync(CancellationToken cancellationToken)
    {
        await _data.StartAsync(cancellationToken);
        _registry.Add(_name, this);
        BeginLoop(mustAdopt: false);
    }

    public void Adopt(ProcessKey? mainProcess)
    {
        _registry.Add(_name, this);
        BeginLoop(mustAdopt: true);
    }

    public Task<HealthCheckResult> CheckHealthAsync(CancellationToken cancellationToken) => _condition.ReadAsync();

    public Task WaitForNextCheckAsync(TimeSpan interval, TimeProvider time, CancellationToken cancellationToken) =>
        _condition.WaitForChangeAsync(cancellationToken);

    public async Task StopAsync(TimeSpan timeout)
    {
        await _stopping.CancelAsync();
        Interrupt();
        await _loop;
        await InTurnAsync(async () =>
        {
            if (_status.Current.RoleStart != 0) await DemoteAsync(timeout);
            if (_isDemoted) _demotedForGood.TrySetResult();
            await _data.StopAsync(timeout);
            _demotedForGood.TrySetResult();
        });
        _registry.Remove(_name, this);
    }

    public async Task AbandonAsync()
    {
        await _stopping.CancelAsync();
        Interrupt();
        await _loop;
        _registry.Remove(_name, this);
    }

    public void ForceStop()
    {
        _data.ForceStop();
        _stopping.CancelAsync().LogOnFailure($"stopping {_run.Record.Name}");
    }

    public void Accept(KeeperCommand.OrderCopy order)
    {
        lock (_gate)
        {
            _nextOrder = order;
            _status.OnAccepted(order.Number);
        }

        Interrupt();
    }

    public Task BeginRoleAsync(RoleRun role, CancellationToken cancellationToken)
    {
        AdoptRole(role);
        return role.Opened.Task.WaitAsync(cancellationToken);
    }

    public void AdoptRole(RoleRun role)
    {
        lock (_gate) _role = role;
        if (_stopping.IsCancellationRequested) role.Fail("its copy is stopping");
        Interrupt();
    }

    public async Task EndRoleAsync(RoleRun role, TimeSpan timeout)
    {
        lock (_gate) _role = null;
        Interrupt();
        var demoting = InTurnAsync(async () =>
        {
            _status.Update(static status => status with { RoleStart = 0, IsPromoted = false, WaitSet = null, Verified = null });
            WithdrawObservation();
            if (!_demotedForGood.Task.IsCompleted) await DemoteAsync(timeout);
        });

        // On a hung disk, the stop of the copy keeps the turn for ever.
        await await Task.WhenAny(demoting, _demotedForGood.Task);
        Interrupt();
    }

    /// <summary>The cluster chooses the next primary when the role ends, so it must no longer have the report of a working one.</summary>
    private void WithdrawObservation()
    {
        if (_status.Published?.Data is { } last && _data.Withdraw(last) is var rest && rest != last) _status.Publish(rest);
    }

    private async Task DemoteAsync(TimeSpan timeout)
    {
        await _data.DemoteAsync(timeout);
        _isDemoted = true;
    }

    private void BeginLoop(bool mustAdopt)
    {
        _loop = Task.Run(() => RunAsync(mustAdopt));
        _loop.StopProcessOnFailure($"driving {_run.Record.Name}");   // Fatal: commits could wait for ever. The next keeper adopts it.
    }

    private async Task RunAsync(bool mustAdopt)
    {
        while (!_stopping.IsCancellationRequested)
        {
            var (order, role, interrupt) = TakeWork();
            using var cancellation = CancellationTokenSource.CreateLinkedTokenSource(interrupt, _stopping.Token);
            try
            {
                await InTurnAsync(async () =>
                {
                    if (mustAdopt) await _data.AdoptAsync(_stopping.Token);
                    mustAdopt = false;
                    if (order is not null) await CarryOutAsync(order, role, cancellation.Token);
                    await ObserveAsync(order, cancellation.Token);
                });
                await _data.WaitForChangeAsync(cancellation.Token);
            }
            catch (OperationCanceledException) when (cancellation.IsCancellationRequested)
            {
                if (order is not null) _status.OnEnded(order.Number);
            }
            catch (Exception e) when (e is ResourceException or IOException or UnauthorizedAccessException)
            {
                WithdrawObservation();
                _condition.Set(e.Message);
                role?.Fail(e.Message);
                if (order is not null) _status.OnEnded(order.Number);
                await Task.Delay(FirstRetryDelay * 4, _run.Time, cancellation.Token)
                    .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
        }
    }

    private (KeeperCommand.OrderCopy? Order, RoleRun? Role, CancellationToken Interrupt) TakeWork()
    {
        lock (_gate)
        {
            var order = _nextOrder;
            (_nextOrder, _interrupt) = (null, new CancellationTokenSource());
            return (order, _role, _interrupt.Token);
        }
    }

    private async Task ObserveAsync(KeeperCommand.OrderCopy? finished, CancellationToken cancellationToken)
    {
        var observation = await _watch.MeasureAsync(() => _data.ObserveAsync(cancellationToken));
        RoleRun? role;
        lock (_gate) role = _role;
        var isPrimary = observation.Activity == CopyState.Primary;
        var isPromoted = role is not null && isPrimary
            && (role.WasRunning || _status.Current is { IsPromoted: true } known && known.RoleStart == role.Id);
        _condition.Set(null);
        if (role is { Opened.Task.IsCompleted: true } && (isPromoted || !role.Condition.HasFailed))
            role.Condition.Set(isPromoted && observation.IsUsable ? null : $"is no longer a working primary. {observation.Detail}".Trim());
        if (finished is not null) _status.OnEnded(finished.Number);
        _status.Update(status => status with { RoleStart = role?.Id ?? 0, IsPromoted = isPromoted });
        _status.Publish(observation);
    }

    private async Task CarryOutAsync(KeeperCommand.OrderCopy order, RoleRun? role, CancellationToken cancellationToken)
    {
        _status.Update(static status => status with { Verified = null });
        if (order.Action == CopyAction.Rebuild) _status.SetRebuildError(null);
        try
        {
            if (order.Action is CopyAction.Promote or CopyAction.WaitFor or CopyAction.Verify or CopyAction.Prepare)
            {
                if (role?.Id == order.RoleStart) await LeadAsync(order, role, cancellationToken);
            }
            else if (role is null)
            {
                await CarryOutAsSecondaryAsync(order, cancellationToken);
            }

            (_status.LastError, _retryDelay) = ("", FirstRetryDelay);
        }
        catch (Exception e) when (e is ResourceException or IOException or UnauthorizedAccessException)
        {
            if (e.Message != _status.LastError) _run.Log(e.Message);
            _status.LastError = e.Message;
            if (order.Action == CopyAction.Rebuild) _status.SetRebuildError(e.Message);
            if (role is { Opened.Task.IsCompleted: false }) role.Fail($"cannot be promoted: {e.Message}");

            // The daemon repeats an order as soon as it has ended. A primary must not pause for long, because commits may be waiting.
            if (role is not null || _failingOrder != (order.Action, order.RoleStart)) _retryDelay = FirstRetryDelay;
            _failingOrder = (order.Action, order.RoleStart);
            await ObserveUntilRetryAsync(cancellationToken);
            _retryDelay = _retryDelay * 2 < RetryDelayMax ? _retryDelay * 2 : RetryDelayMax;
        }
    }

    /// <summary>A secondary may begin to follow by itself, which ends a long delay.</summary>
    private async Task ObserveUntilRetryAsync(CancellationToken cancellationToken)
    {
        for (var left = _retryDelay; left > TimeSpan.Zero; left -= RetryObservationInterval)
        {
            var observation = await _data.ObserveAsync(cancellationToken);
            _status.Publish(observation);
            if (observation.Activity == CopyState.Following && left < _retryDelay) return;
            await Task.Delay(left < RetryObservationInterval ? left : RetryObservationInterval, _run.Time, cancellationToken);
        }
    }

    private async Task LeadAsync(KeeperCommand.OrderCopy order, RoleRun role, CancellationToken cancellationToken)
    {
        _isDemoted = false;
        switch (order)
        {
            case { Action: CopyAction.Promote, Copy: { } own } when !role.Opened.Task.IsCompleted:
                await _data.PromoteAsync(own.Identity, _status.Publish, cancellationToken);
                _status.Update(status => status with { RoleStart = role.Id, IsPromoted = true, FollowedStart = 0 });
                break;
            case { Action: CopyAction.WaitFor, WaitSet: { } waitSet }:
                _status.Update(static status => status with { WaitSet = null });
                await _data.WaitForAsync(waitSet, cancellationToken);
                _status.Update(status => status with { WaitSet = waitSet });
                role.Opened.TrySetResult();
                _run.Log(waitSet.Copies.Count > 0
                    ? $"commits wait for node {string.Join(" and node ", waitSet.Copies.Select(each => _run.GetNodeName(each.Node)))}"
                    : waitSet.MayAcknowledgeAlone ? "commits wait for no other copy"
                    : "commits wait until another copy is in sync");
                break;
            case { Action: CopyAction.Verify, Copy: { } copy } when _status.Current.WaitSet is { } waitSet && waitSet.Copies.Contains(copy):
                _status.Update(static status => status with { WaitSet = null });
                await _data.VerifyAsync(waitSet, copy, cancellationToken);
                _status.Update(status => status with { WaitSet = waitSet, Verified = copy });
                break;
            case { Action: CopyAction.Prepare }: _data.Prepare(); break;
            default: throw new ResourceException($"cannot carry out the order {order.Action} in the primary's current state");
        }
    }

    private Task CarryOutAsSecondaryAsync(KeeperCommand.OrderCopy order, CancellationToken cancellationToken)
    {
        if (order.Action == CopyAction.Claim) return _data.ClaimAsync(order, cancellationToken);
        if (order.Action == CopyAction.DiscardReplaced) return _data.DiscardReplacedAsync(cancellationToken);
        if (order is not { Action: CopyAction.Resume or CopyAction.Follow or CopyAction.Rebuild, Copy: { } primary })
            throw new ResourceException($"cannot carry out the order {order.Action} on a secondary");
        _status.Update(status => status with { FollowedStart = order.RoleStart });
        return _data.FollowAsync(order, primary.Node, _status.Publish, cancellationToken);
    }

    private async Task InTurnAsync(Func<Task> work)
    {
        await _turn.WaitAsync();
        try
        {
            await work();
        }
        finally
        {
            _turn.Release();
        }
    }

    private void Interrupt()
    {
        CancellationTokenSource current;
        lock (_gate) current = _interrupt;
        current.CancelAsync().LogOnFailure($"interrupting {_run.Record.Name}");
    }
}
