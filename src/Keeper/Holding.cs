using Membership.Keeper.Processes;
using Membership.Keeper.Resources;
using Membership.KeeperContract;

namespace Membership.Keeper;

/// <summary>Describes why a resource is being stopped and how long the stop may take.</summary>
/// <param name="Reason">The explanation shown to the operator.</param>
/// <param name="Failed">True if the stop was not requested.</param>
/// <param name="Limit">The time allowed for a graceful stop before the resource is killed.</param>
internal sealed record Ending(string Reason, bool Failed, bool LeaseEnded, TimeSpan Limit);

/// <summary>Supervises one hold (one run of a resource): starts the resource, monitors it, and stops it until nothing of it remains.</summary>
internal sealed partial class Holding
{
    /// <summary>The stop timeout for the leftover processes of a resource that exited on its own.</summary>
    private static readonly TimeSpan RemainsLimit = TimeSpan.FromSeconds(2);

    /// <summary>A resource that still exists this long after it was killed is reported as stuck. It is probably blocked on I/O, possibly forever.</summary>
    private static readonly TimeSpan StuckAfter = TimeSpan.FromSeconds(30);

    private static readonly TimeSpan StopAgain = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan LookMax = TimeSpan.FromMilliseconds(200);

    private readonly IResource _resource;
    private readonly Action<Holding> _changed;
    private readonly TaskCompletionSource<Ending> _asked = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <param name="breaks">The number of lease expiries that the keeper had handled when the resource was started.</param>
    /// <param name="changed">Called after each state change. Calls are never concurrent.</param>
    public Holding(HoldRecord record, long breaks, IResource resource, Action<Holding> changed) => (Record, Breaks, _resource, _changed) = (record, breaks, resource, changed);

    /// <summary>The number of lease expiries that the keeper had handled when the resource was started.</summary>
    public long Breaks { get; }

    /// <summary>The state to persist, so that a restarted keeper can adopt the resource.</summary>
    public HoldRecord Record { get; private set; }

    /// <summary>A description of the resource's current state for the operator.</summary>
    public string Reason { get; private set; } = "is starting";

    /// <summary>Whether the resource was stopped because the lease expired.</summary>
    public bool LeaseEnded { get; private set; }

    /// <summary>Whether the node meets the resource's prerequisites, as far as that can be checked without starting it. May block on disk I/O.</summary>
    public bool IsPossible => _resource.IsPossible;

    /// <summary>Whether a prerequisite was missing on this node when the resource failed.</summary>
    public bool LacksMeans { get; private set; }

    /// <summary>A warning that another host claims the running resource's address, or null if there is no conflict.</summary>
    public SeenRemark? Remark => _resource.Rival is { } rival ? new SeenRemark(Record.Name, "claimed", rival, "") : null;

    /// <summary>Whether any part of the resource may still be active on this node.</summary>
    public bool IsHeld => Record.State is not (HeldState.Stopped or HeldState.Failed);

    /// <summary>Completes when the resource has stopped completely.</summary>
    public Task Life { get; private set; } = Task.CompletedTask;

    private TimeSpan StopTimeout => TimeSpan.FromMilliseconds(Record.StopTimeoutMs);

    /// <summary>Requests a stop. If several stops are requested, the first reason is kept.</summary>
    /// <param name="reason">The explanation shown to the operator.</param>
    /// <param name="within">The stop timeout in milliseconds, or null to use the one from the start command.</param>
    public void Stop(string reason, long? within = null) =>
        _asked.TrySetResult(new Ending(reason, Failed: false, LeaseEnded: false, within is { } changed ? TimeSpan.FromMilliseconds(Math.Clamp(changed, 0, Holdings.StopTimeoutMsMax)) : StopTimeout));

    /// <summary>Forces the resource to stop immediately, in any state, because the lease has expired.</summary>
    public void LetGo()
    {
        _asked.TrySetResult(new Ending("was stopped because this node's lease expired", Failed: true, LeaseEnded: true, TimeSpan.Zero));
        _resource.LetGo();
    }

    /// <summary>Announces the resource's address on the network again, unless a stop has been requested.</summary>
    public void Announce()
    {
        if (!_asked.Task.IsCompleted) _resource.Announce();
    }

    /// <summary>Starts supervising the resource in the background and returns immediately.</summary>
    /// <param name="predecessors">Completes when all earlier holds of the same resource have stopped.</param>
    /// <param name="isAdopted">True if a previous keeper process started the resource.</param>
    public void Begin(Task predecessors, bool isAdopted)
    {
        Life = Task.Run(() => LiveAsync(predecessors, isAdopted));
        Life.StopOnFailure($"supervising {Record.Name}");   // Fatal: nothing else would stop the resource or report its stop.
    }

    private async Task LiveAsync(Task predecessors, bool isAdopted)
    {
        await Task.WhenAny(predecessors, _asked.Task);
        var ending = _asked.Task.IsCompleted && !isAdopted ? await _asked.Task : await RunAsync(isAdopted);
        Become(HeldState.Stopping, ending.Reason);
        await StopAsync(ending);
        LeaseEnded = ending.LeaseEnded;
        LacksMeans = ending is { Failed: true, LeaseEnded: false } && await LacksNowAsync();
        Become(ending.Failed ? HeldState.Failed : HeldState.Stopped, ending.Reason);
        if (ControlGroup.Find(Record.Group) is { } group) await group.RemoveAsync();
    }

    /// <summary>Returns true if a prerequisite of the resource is missing. A disk that hangs counts as missing.</summary>
    private async Task<bool> LacksNowAsync()
    {
        var looking = Task.Run(() => _resource.IsPossible);
        looking.LogOnFailure($"checking the prerequisites of {Record.Name}");
        await Task.WhenAny(looking, Task.Delay(LookMax));
        return !looking.IsCompletedSuccessfully || !await looking;
    }

    /// <summary>Stops the resource, retrying until that succeeds. The keeper must never report a stop that it has not confirmed.</summary>
    private async Task StopAsync(Ending ending)
    {
        while (true)
        {
            try
            {
                var stopping = _resource.StopAsync(ending.Limit);
                if (ending is { Failed: true, LeaseEnded: false } && await Task.WhenAny(stopping, Task.Delay(ToldAfter)) != stopping && Trouble is null) Ail(HeldTrouble.Stopping, ending.Reason);
                if (await Task.WhenAny(stopping, Task.Delay(ending.Limit + StuckAfter)) != stopping) Ail(HeldTrouble.Stuck, "is still running after being killed");
                await stopping;
                return;
            }
            catch (Exception e)
            {
                Reason = $"{ending.Reason}; the stop failed and is being retried: {e.Message}";
                Ail(HeldTrouble.Stuck, ending.Failed ? $"{e.Message}; {ending.Reason}" : e.Message);
                await Task.Delay(StopAgain);
            }
        }
    }

    private async Task<Ending> RunAsync(bool isAdopted)
    {
        using var over = new CancellationTokenSource();
        var work = WorkAsync(isAdopted, over.Token);
        var first = await Task.WhenAny(_asked.Task, _resource.Ended, work);
        await over.CancelAsync();
        var failure = await work;
        if (_asked.Task.IsCompleted) return await _asked.Task;
        return first == _resource.Ended
            ? new Ending(await _resource.Ended, Failed: true, LeaseEnded: false, RemainsLimit)
            : new Ending(failure, Failed: true, LeaseEnded: false, StopTimeout);
    }

    /// <summary>Starts or adopts the resource and runs its health checks until it fails. Returns the reason for the failure.</summary>
    private async Task<string> WorkAsync(bool isAdopted, CancellationToken cancellationToken)
    {
        try
        {
            if (isAdopted) _resource.Adopt(Record.Trace);
            else await _resource.StartAsync(cancellationToken);
            Record = Record with { Trace = _resource.Trace, RanBeforeStart = _resource.RanBeforeStart };
            if (Record.State is HeldState.Starting && _resource.CheckInterval is not null)
            {
                Become(HeldState.Starting, "was started; waiting for its first successful health check");
                if (await FirstCheckAsync(cancellationToken) is { } never) return never;
            }

            Become(HeldState.Running, "is running");
            while (true)
            {
                await _resource.RestAsync(_resource.CheckInterval ?? Timeout.InfiniteTimeSpan, cancellationToken);
                if (await AskAsync(cancellationToken) is { } wrong) return wrong;
            }
        }
        catch (OperationCanceledException)
        {
            return "was cancelled";
        }
        catch (ResourceException e)
        {
            return e.Message;
        }
        catch (Exception e)
        {
            // An unexpected exception fails only this resource. The others keep running.
            return $"failed because of an internal error in the keeper; please report it: {e}";
        }
    }

    private void Become(HeldState state, string reason)
    {
        (Record, Reason, Trouble) = (Record with { State = state }, reason, null);
        _changed(this);
    }
}
