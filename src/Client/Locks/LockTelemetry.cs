using System.Diagnostics;
using System.Diagnostics.Metrics;

namespace Membership.Client;

/// <summary>The spans and metrics of locks. Only spans have the lock's name, because names are unbounded.</summary>
internal static class LockTelemetry
{
    private const string NameTag = "membership.lock";

    private static readonly Histogram<double> WaitDuration = ClientTelemetry.CreateDurationHistogram(
        "membership.client.lock.wait.duration", "Time from requesting a lock to the end of the wait, by outcome.");
    private static readonly Histogram<double> HoldDuration = ClientTelemetry.CreateDurationHistogram(
        "membership.client.lock.hold.duration", "Time for which a lock was held, by whether it was released or lost.");
    private static readonly Counter<long> Losses = ClientTelemetry.Meter.CreateCounter<long>(
        "membership.client.lock.lost", "{lock}", "Locks that were lost while in use.");

    public static bool IsEnabled =>
        WaitDuration.Enabled || HoldDuration.Enabled || Losses.Enabled || ClientTelemetry.Activities.HasListeners();

    /// <summary>Measures a request, and begins to measure the locks that it returns. A null result means that they are busy.</summary>
    public static async Task<IReadOnlyList<HeldLock>?> MeasureAsync(
        IReadOnlyList<LockRequestSpec> specs,
        Func<IReadOnlyList<LockRequestSpec>, CancellationToken, Task<IReadOnlyList<HeldLock>?>> acquire,
        CancellationToken cancellationToken)
    {
        var span = ClientTelemetry.StartDetachedSpan("membership lock acquire", ActivityKind.Client)?.SetTag(NameTag, specs[0].Name);
        var started = Stopwatch.GetTimestamp();
        IReadOnlyList<HeldLock>? locks;
        try
        {
            locks = await acquire(specs, cancellationToken).ConfigureAwait(false);
        }
        catch (Exception failure)
        {
            var error = failure is OperationCanceledException ? null : failure.Message;
            Record(WaitDuration, started, span, ClientTelemetry.DescribeOutcome(failure), error);
            throw;
        }

        Record(WaitDuration, started, span, locks is null ? "busy" : "ok", null);
        foreach (var held in locks ?? []) held.BeginMeasurement(new Hold(held));
        return locks;
    }

    private static void Record(Histogram<double> histogram, long started, Activity? span, string outcome, string? error)
    {
        histogram.Record(Stopwatch.GetElapsedTime(started).TotalSeconds, new KeyValuePair<string, object?>("outcome", outcome));
        ClientTelemetry.EndSpan(span?.SetTag("outcome", outcome), error);
    }

    /// <summary>The measurement of one held lock.</summary>
    public sealed class Hold(HeldLock held)
    {
        private readonly long _started = Stopwatch.GetTimestamp();
        private readonly Activity? _span = ClientTelemetry.StartDetachedSpan("membership lock hold", ActivityKind.Internal)
            ?.SetTag(NameTag, held.Name).SetTag("membership.lock.fencing_token", $"{held.Token}");

        public void End(bool isLost)
        {
            if (isLost) Losses.Add(1);
            Record(HoldDuration, _started, _span, isLost ? "lost" : "released", isLost ? "The lock was lost." : null);
        }
    }
}
