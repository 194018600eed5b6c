using System.Diagnostics.CodeAnalysis;
using Membership.Keeper.Resources;
using Membership.KeeperContract;

namespace Membership.Keeper.HealthChecks;

/// <summary>Runs one health check at a fixed rate in the background, and publishes the verdict.</summary>
/// <remarks>Any thread may read the properties. Calls of the methods must not overlap.</remarks>
/// <param name="log">Writes a message to the keeper's log.</param>
[SuppressMessage("Design", "CA1001", Justification = "StopAsync disposes the cancellation token source.")]
internal sealed class HealthMonitor(IHealthCheck check, HealthSettings settings, TimeProvider time, Action<string> log)
{
    /// <summary>Until a starting resource first passes, a failed check is repeated after this time, which then doubles.</summary>
    private static readonly TimeSpan StartRetryMin = TimeSpan.FromMilliseconds(25);
    private static readonly TimeSpan StartRetryMax = TimeSpan.FromMilliseconds(200);

    private volatile HealthVerdict _verdict = new(IsPassing: false);
    private volatile TaskCompletionSource _changed = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private CancellationTokenSource? _stopping;
    private Task _loop = Task.CompletedTask;

    public HealthVerdict Verdict => _verdict;

    public CheckWatch Watch { get; } = new(time);

    /// <summary>Completes when the verdict next changes between passing and failing. Read it before <see cref="Verdict"/>.</summary>
    public Task NextChange => _changed.Task;

    /// <summary>Starts checking immediately.</summary>
    /// <param name="isPassing">The verdict until the checks change it. False for a resource that is starting.</param>
    public void Start(bool isPassing)
    {
        (_verdict, _stopping) = (new HealthVerdict(isPassing), new CancellationTokenSource());
        var stopping = _stopping.Token;
        _loop = Task.Run(() => RunAsync(isStarting: !isPassing, stopping), CancellationToken.None);
        _loop.StopProcessOnFailure($"the health check {check.Target}");   // Fatal: the verdict would never change again.
    }

    /// <summary>Stops checking, and cancels a check in progress. Does nothing if the monitor is not running.</summary>
    public async Task StopAsync()
    {
        using var stopping = _stopping;
        if (stopping is null) return;
        _stopping = null;
        await stopping.CancelAsync();
        await _loop;
    }

    /// <summary>Runs the check once, within its timeout. Returns null if it passes. The monitor must be stopped.</summary>
    public async Task<CheckFailure?> CheckOnceAsync(CancellationToken cancellationToken)
    {
        var limit = TimeSpan.FromMilliseconds(settings.TimeoutMs);
        using var timeout = new CancellationTokenSource(limit, time);
        using var end = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, timeout.Token);
        try
        {
            return await check.RunAsync(end.Token) is { } result ? new CheckFailure(result) : null;
        }
        catch (OperationCanceledException)
        {
            cancellationToken.ThrowIfCancellationRequested();
            return new CheckFailure($"no response within {limit.TotalSeconds} s", IsTimeout: true);
        }
        catch (ResourceException e)
        {
            return new CheckFailure(e.Message, CannotRun: true);
        }
        catch (Exception e)
        {
            // What an endpoint sends must never end the keeper. The message is left out, because it might quote the URL.
            log($"health check {check.Target} failed with an unexpected exception. Please report this: {e.GetType()} {e.StackTrace}");
            return new CheckFailure($"internal error in the keeper ({e.GetType().Name})");
        }
    }

    private async Task RunAsync(bool isStarting, CancellationToken cancellationToken)
    {
        var every = TimeSpan.FromMilliseconds(settings.EveryMs);
        try
        {
            for (var retry = StartRetryMin; ; retry = retry * 2 < StartRetryMax ? retry * 2 : StartRetryMax)
            {
                cancellationToken.ThrowIfCancellationRequested();
                var began = time.GetTimestamp();
                var failure = await Watch.MeasureAsync(() => CheckOnceAsync(cancellationToken));
                isStarting &= failure is not null;
                Record(failure, began);
                var remaining = (isStarting && retry < every ? retry : every) - time.GetElapsedTime(began);
                if (remaining > TimeSpan.Zero) await Task.Delay(remaining, time, cancellationToken);
            }
        }
        catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
        {
            // The monitor was stopped.
        }
    }

    private void Record(CheckFailure? failure, long began)
    {
        var before = _verdict;
        var failingSince = failure is { CannotRun: false } ? before.FailingSince ?? began : (long?)null;
        var after = _verdict = before.After(failure, settings) with { FailingSince = failingSince };
        if (failure is not null && after.IsPassing)
            log($"health check {check.Target} failed ({after.Failures} of {settings.Fall} in a row): {failure.Result}");
        if (after.IsPassing != before.IsPassing)
            Interlocked.Exchange(ref _changed, new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously)).SetResult();
    }
}
