using System.Diagnostics.CodeAnalysis;
using Membership.Keeper.Resources;
using Membership.KeeperContract;

namespace Membership.Keeper.Holds;

/// <summary>How a hold has ended.</summary>
/// <param name="Suffix">What the operator should know beyond the cause of the stop. May be empty.</param>
/// <param name="IsInDoubt">See <see cref="KeeperEvent.Stopped.InDoubt"/>.</param>
internal sealed record StopOutcome(string Suffix = "", bool IsInDoubt = false);

/// <summary>Stops one hold, retrying until that succeeds. The keeper never reports as certain a stop that it has not confirmed.</summary>
/// <param name="waiver">Null for a type whose stop needs no program of the operator's.</param>
[SuppressMessage("Design", "CA1001", Justification = "The cancellation token source has no timer, so it holds nothing to free.")]
internal sealed class HoldStopper(IResource resource, StopWaiver? waiver, TimeProvider time)
{
    /// <summary>
    /// A resource that still exists this long after it was killed is reported as stuck. It is probably blocked on I/O, possibly forever.
    /// </summary>
    private static readonly TimeSpan StuckReportDelay = TimeSpan.FromSeconds(30);

    private static readonly TimeSpan SlowReportDelay = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan RetryInterval = TimeSpan.FromSeconds(1);

    /// <summary>How long an attempt in progress may delay the end of a hold that is abandoned.</summary>
    private static readonly TimeSpan LastAttemptWait = TimeSpan.FromSeconds(3);

    private readonly TaskCompletionSource _abandoned = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly CancellationTokenSource _leaseEnded = new();

    public StopWaiver? Waiver => waiver;

    /// <summary>Cancelled when the lease has expired and the hold must end at once.</summary>
    public CancellationToken LeaseEnded => _leaseEnded.Token;

    /// <summary>The latest attempt. It can outlast a hold that was abandoned.</summary>
    public Task Attempt { get; private set; } = Task.CompletedTask;

    /// <summary>The latest attempt has failed in a way that a power cut would not end.</summary>
    public bool SurvivesFencing { get; private set; }

    /// <summary>Has <see cref="StopAsync"/> leave the resource as it is. Thread-safe.</summary>
    public void Abandon() => _abandoned.TrySetResult();

    /// <summary>Does not block, and runs no continuation on the lease monitor's thread.</summary>
    public void OnLeaseEnded() => _leaseEnded.CancelAsync().LogOnFailure("cancelling the queries of a resource");

    /// <param name="report">Reports a stop that is slow or stuck, with the reason.</param>
    public async Task<StopOutcome> StopAsync(HoldRecord record, StopCause cause, Action<HeldResourceProblem, string> report)
    {
        while (!_abandoned.Task.IsCompleted)
        {
            var attempt = AttemptAsync(record, cause);
            Attempt = attempt;
            var ended = Task.WhenAny(attempt, _abandoned.Task);
            if (cause is { Failed: true, LeaseEnded: false } && !await EndsWithinAsync(ended, SlowReportDelay))
                report(HeldResourceProblem.Stopping, cause.Reason);
            await EndsWithinAsync(ended, cause.Timeout);
            while (!ended.IsCompleted && resource.IsStoppingGracefully) await EndsWithinAsync(ended, RetryInterval);
            if (!await EndsWithinAsync(ended, StuckReportDelay)) report(HeldResourceProblem.Stuck, "is still running after being killed");
            if (await ended != attempt) break;
            try
            {
                return await attempt;
            }
            catch (Exception e)
            {
                SurvivesFencing = e is StopException;
                report(HeldResourceProblem.Stuck, cause.Failed ? $"{e.Message}; {cause.Reason}" : e.Message);
                await EndsWithinAsync(_abandoned.Task, RetryInterval);
            }
        }

        var leaving = Task.WhenAny(Attempt).ContinueWith(_ => resource.AbandonAsync(), TaskScheduler.Default).Unwrap();
        leaving.LogOnFailure($"abandoning {record.Name}");
        await EndsWithinAsync(Attempt = leaving, LastAttemptWait);
        return new StopOutcome("; the keeper no longer manages it");
    }

    private async Task<StopOutcome> AttemptAsync(HoldRecord record, StopCause cause)
    {
        switch (waiver is null ? WaiverVerdict.MustStop : await waiver.DecideAsync(record, cause.Timeout, LeaseEnded))
        {
            case WaiverVerdict.AlreadyStopped:
                return await LeaveAsync(new StopOutcome("; it had been stopped during maintenance, so its stop action was not run"));
            case WaiverVerdict.Replaced:
                return await LeaveAsync(new StopOutcome("; it was left running, because it has its new settings already", IsInDoubt: true));
        }

        try
        {
            await resource.StopAsync(cause.Timeout);
            return new StopOutcome();
        }
        catch (StopException e) when (e.Obstacle == StopObstacle.Foreign)
        {
            return await LeaveAsync(new StopOutcome(cause.Failed ? "" : $"; {e.Message}", IsInDoubt: true));
        }
    }

    private async Task<StopOutcome> LeaveAsync(StopOutcome outcome)
    {
        await resource.AbandonAsync();
        return outcome;
    }

    private async Task<bool> EndsWithinAsync(Task task, TimeSpan limit) => await Task.WhenAny(task, Task.Delay(limit, time)) == task;
}
