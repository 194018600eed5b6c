using Membership.Keeper.Processes;
using Membership.Keeper.Resources;
using Membership.KeeperContract;

namespace Membership.Keeper;

/// <summary>Why a resource ends.</summary>
/// <param name="Reason">A sentence for the operator.</param>
/// <param name="Failed">Nobody had asked for it.</param>
/// <param name="Limit">How long it may take to stop before it is forced to.</param>
internal sealed record Ending(string Reason, bool Failed, bool LeaseEnded, TimeSpan Limit);

/// <summary>The life of one start: from the command to the moment when nothing of it is left.</summary>
internal sealed partial class Holding
{
    /// <summary>What is left of a resource that ended by itself may take this long to end.</summary>
    private static readonly TimeSpan RemainsLimit = TimeSpan.FromSeconds(2);

    /// <summary>What has not ended so long after it was killed waits for a disk or the like, and may do so for ever.</summary>
    private static readonly TimeSpan StuckAfter = TimeSpan.FromSeconds(30);

    private static readonly TimeSpan StopAgain = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan LookMax = TimeSpan.FromMilliseconds(200);

    private readonly IResource _resource;
    private readonly Action<Holding> _changed;
    private readonly TaskCompletionSource<Ending> _asked = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <param name="breaks">How many breaks of the lease had been answered when it was started.</param>
    /// <param name="changed">Called after each change of its state, by one thread at a time.</param>
    public Holding(HoldRecord record, long breaks, IResource resource, Action<Holding> changed) => (Record, Breaks, _resource, _changed) = (record, breaks, resource, changed);

    /// <summary>How many breaks of the lease had been answered when it was started.</summary>
    public long Breaks { get; }

    /// <summary>What a later keeper must know.</summary>
    public HoldRecord Record { get; private set; }

    /// <summary>A sentence for the operator about its state.</summary>
    public string Reason { get; private set; } = "is being started";

    /// <summary>It ended because the lease was over.</summary>
    public bool LeaseEnded { get; private set; }

    /// <summary>The machine has what it needs, as far as that can be seen without a start. May take long, as a disk may.</summary>
    public bool IsPossible => _resource.IsPossible;

    /// <summary>The machine had not when it failed.</summary>
    public bool LacksMeans { get; private set; }

    /// <summary>What gets in its way now, though it runs; null: nothing.</summary>
    public SeenRemark? Remark => _resource.Rival is { } rival ? new SeenRemark(Record.Name, "claimed", rival, "") : null;

    /// <summary>Something of it may be on the machine.</summary>
    public bool IsHeld => Record.State is not (HeldState.Stopped or HeldState.Failed);

    /// <summary>Completes when nothing of it is left.</summary>
    public Task Life { get; private set; } = Task.CompletedTask;

    private TimeSpan StopTimeout => TimeSpan.FromMilliseconds(Record.StopTimeoutMs);

    /// <summary>Asks it to stop; the first reason counts.</summary>
    /// <param name="reason">A sentence.</param>
    /// <param name="within">Milliseconds until it is killed; null: as at its start.</param>
    public void Stop(string reason, long? within = null) =>
        _asked.TrySetResult(new Ending(reason, Failed: false, LeaseEnded: false, within is { } changed ? TimeSpan.FromMilliseconds(Math.Clamp(changed, 0, Holdings.StopTimeoutMsMax)) : StopTimeout));

    /// <summary>The lease is over: forces the end at once, from whatever state.</summary>
    public void LetGo()
    {
        _asked.TrySetResult(new Ending("was let go: this node's lease ended", Failed: true, LeaseEnded: true, TimeSpan.Zero));
        _resource.LetGo();
    }

    /// <summary>Tells the network again that it is here, unless it is to stop.</summary>
    public void Announce()
    {
        if (!_asked.Task.IsCompleted) _resource.Announce();
    }

    /// <summary>Begins its life and returns at once.</summary>
    /// <param name="predecessors">Complete when nothing else runs under its name.</param>
    /// <param name="isAdopted">An earlier keeper has started it.</param>
    public void Begin(Task predecessors, bool isAdopted)
    {
        Life = Task.Run(() => LiveAsync(predecessors, isAdopted));
        Life.StopOnFailure($"supervising {Record.Name}");   // nobody would stop the resource, or report that it has stopped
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

    /// <summary>True: something is missing. A disk that hangs is as good as none.</summary>
    private async Task<bool> LacksNowAsync()
    {
        var looking = Task.Run(() => _resource.IsPossible);
        looking.LogOnFailure($"checking what {Record.Name} needs");
        await Task.WhenAny(looking, Task.Delay(LookMax));
        return !looking.IsCompletedSuccessfully || !await looking;
    }

    /// <summary>Whoever says that nothing is left must know it: what fails is tried again.</summary>
    private async Task StopAsync(Ending ending)
    {
        while (true)
        {
            try
            {
                var stopping = _resource.StopAsync(ending.Limit);
                if (ending is { Failed: true, LeaseEnded: false } && await Task.WhenAny(stopping, Task.Delay(ToldAfter)) != stopping && Trouble is null) Ail(HeldTrouble.Stopping, ending.Reason);
                if (await Task.WhenAny(stopping, Task.Delay(ending.Limit + StuckAfter)) != stopping) Ail(HeldTrouble.Stuck, "does not end, though it was killed");
                await stopping;
                return;
            }
            catch (Exception e)
            {
                Reason = $"{ending.Reason}; it cannot be stopped yet: {e.Message}";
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

    /// <summary>Starts it and checks it until something is wrong; returns what.</summary>
    private async Task<string> WorkAsync(bool isAdopted, CancellationToken cancellationToken)
    {
        try
        {
            if (isAdopted) _resource.Adopt(Record.Trace);
            else await _resource.StartAsync(cancellationToken);
            Record = Record with { Trace = _resource.Trace, RanBeforeStart = _resource.RanBeforeStart };
            if (Record.State is HeldState.Starting && _resource.CheckInterval is not null)
            {
                Become(HeldState.Starting, "was started; its check has not succeeded yet");
                if (await FirstCheckAsync(cancellationToken) is { } never) return never;
            }

            Become(HeldState.Running, "runs");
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
            // One resource fails, the others go on.
            return $"failed by a mistake in the keeper; please report it: {e}";
        }
    }

    private void Become(HeldState state, string reason)
    {
        (Record, Reason, Trouble) = (Record with { State = state }, reason, null);
        _changed(this);
    }
}
