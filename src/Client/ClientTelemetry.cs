using System.Diagnostics;
using System.Diagnostics.Metrics;
using Membership.V1;

namespace Membership.Client;

/// <summary>
/// The SDK's tracing and metrics: an <see cref="ActivitySource"/> and a <see cref="Meter"/>, both named <c>Membership.Client</c>.
/// </summary>
/// <remarks>Calls, group joins and locks create spans. A message does only if it is sent within a sampled trace.</remarks>
/// <example>
/// <code>
/// builder.Services.AddOpenTelemetry()
///     .WithTracing(tracing => tracing.AddSource(ClientTelemetry.Name))
///     .WithMetrics(metrics => metrics.AddMeter(ClientTelemetry.Name));
/// </code>
/// </example>
public static class ClientTelemetry
{
    /// <summary>The name of the SDK's activity source and meter.</summary>
    public const string Name = "Membership.Client";

    private static readonly string? Version = typeof(ClientTelemetry).Assembly.GetName().Version?.ToString(3);
    internal static readonly ActivitySource Activities = new(Name, Version);
    internal static readonly Meter Meter = new(Name, Version);
    private static readonly Histogram<double> CallDuration = CreateDurationHistogram(
        "membership.client.call.duration", "Duration of a call to the daemon or of a group join.");
    private static readonly UpDownCounter<long> Connections = Meter.CreateUpDownCounter<long>(
        "membership.client.connected", "{connection}", "Group sessions that are currently open.");
    private static readonly Counter<long> Interruptions = Meter.CreateCounter<long>(
        "membership.client.disconnects", "{disconnect}", "Group sessions that were lost, by reason.");
    private static readonly UpDownCounter<long> QueuedBytes = Meter.CreateUpDownCounter<long>(
        "membership.client.queue", "By", "Size of the group updates that were received but not yet read.");
    private static readonly Counter<long> SentMessages = Meter.CreateCounter<long>(
        "membership.message.sent", "{message}", "Sent group messages confirmed by a receipt, by delivery level.");
    private static readonly Counter<long> FailedMessages = Meter.CreateCounter<long>(
        "membership.message.failed", "{message}", "Group messages that failed to send, by whether the outcome is indeterminate.");
    private static readonly Counter<long> DeliveredMessages = Meter.CreateCounter<long>(
        "membership.message.delivered", "{message}", "Group messages received, by delivery level.");
    private static readonly Histogram<double> DeliveryDuration = CreateDurationHistogram(
        "membership.message.delivery.duration", "Time from sending a group message to its receipt, by delivery level.");
    private static readonly Counter<long> BackgroundFailures = Meter.CreateCounter<long>(
        "membership.client.background.failures", "{exception}", "Exceptions that no caller could receive, by type.");

    private static readonly KeyValuePair<string, object?> AgreedTag = new("delivery", "agreed");
    private static readonly KeyValuePair<string, object?> SafeTag = new("delivery", "safe");

    internal static long TimestampIfEnabled => DeliveryDuration.Enabled ? Stopwatch.GetTimestamp() : 0;

    internal static void RecordSessionOpened() => Connections.Add(1);

    internal static void RecordSessionLost(MembershipReason reason)
    {
        Connections.Add(-1);
        Interruptions.Add(1, new KeyValuePair<string, object?>("reason", FormatReasonLabel(reason)));
    }

    internal static void RecordQueuedBytes(long bytes) => QueuedBytes.Add(bytes);

    internal static void RecordDelivered(DeliveryLevel level, int messages) => DeliveredMessages.Add(messages, GetDeliveryTag(level));

    internal static void RecordSent(DeliveryLevel level, long since)
    {
        SentMessages.Add(1, GetDeliveryTag(level));
        if (since != 0) DeliveryDuration.Record(Stopwatch.GetElapsedTime(since).TotalSeconds, GetDeliveryTag(level));
    }

    internal static void RecordSendFailure(GroupSendException failure) =>
        FailedMessages.Add(1, new("reason", FormatReasonLabel(failure.Reason)), new("indeterminate", failure.IsIndeterminate));

    /// <summary>Counts an exception from background work or an application callback, and records it as a span.</summary>
    internal static void RecordBackgroundFailure(Exception failure)
    {
        BackgroundFailures.Add(1, new KeyValuePair<string, object?>("error.type", failure.GetBaseException().GetType().FullName));
        using var activity = Activities.StartActivity("membership background failure");
        activity?.AddException(failure).SetStatus(ActivityStatusCode.Error, failure.Message);
    }

    /// <summary>Starts a session that many operations share, so that it does not become part of the first one's trace.</summary>
    internal static T StartOutsideTrace<T>(Func<T> start)
    {
        var caller = Activity.Current;
        Activity.Current = null;
        try
        {
            return start();
        }
        finally
        {
            Activity.Current = caller;
        }
    }

    /// <summary>Runs an operation in a tracing span and records its duration and outcome.</summary>
    internal static async Task<T> TraceOperationAsync<T>(string operation, Func<Task<T>> run, string? group = null)
    {
        using var activity = Activities.StartActivity($"membership {operation.ToLowerInvariant()}", ActivityKind.Client);
        if (group is not null) activity?.SetTag("membership.group", group);
        long started = Stopwatch.GetTimestamp();
        string outcome = "ok";
        try
        {
            return await run().ConfigureAwait(false);
        }
        catch (Exception failure)
        {
            outcome = DescribeOutcome(failure);
            activity?.SetStatus(ActivityStatusCode.Error, failure.Message);
            throw;
        }
        finally
        {
            activity?.SetTag("outcome", outcome);
            CallDuration.Record(
                Stopwatch.GetElapsedTime(started).TotalSeconds, new("operation", operation.ToLowerInvariant()), new("outcome", outcome));
        }
    }

    internal static string DescribeOutcome(Exception failure) => failure switch
    {
        MembershipException known => FormatReasonLabel(known.Reason),
        OperationCanceledException => "cancelled",
        _ => "internal",
    };

    /// <summary>The default buckets of OpenTelemetry are meant for milliseconds.</summary>
    internal static Histogram<double> CreateDurationHistogram(string name, string description) => Meter.CreateHistogram(
        name, "s", description, tags: null,
        new InstrumentAdvice<double>
        {
            HistogramBucketBoundaries =
                [0.0001, 0.00025, 0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30, 60, 300, 3600],
        });

    /// <summary>Starts a span that does not become the current one, and that any thread can end with <see cref="EndSpan"/>.</summary>
    internal static Activity? StartDetachedSpan(string name, ActivityKind kind)
    {
        var caller = Activity.Current;
        var span = Activities.StartActivity(name, kind);
        Activity.Current = caller is { IsStopped: false } ? caller : null;
        return span;
    }

    internal static void EndSpan(Activity? span, string? error)
    {
        if (span is null) return;
        var caller = Activity.Current;
        if (error is not null) span.SetStatus(ActivityStatusCode.Error, error);
        span.Dispose();
        Activity.Current = caller is { IsStopped: false } ? caller : null;
    }

    internal static Activity? StartSendSpan(string group) => Activities.HasListeners() && Activity.Current is { Recorded: true }
        ? StartDetachedSpan("membership send", ActivityKind.Producer)?.SetTag("membership.group", group)
        : null;

    internal static Activity? StartProcessSpan(string? traceParent) =>
        ActivityContext.TryParse(traceParent, null, isRemote: true, out var sender)
            ? Activities.StartActivity("membership process", ActivityKind.Consumer, sender)
            : null;

    private static KeyValuePair<string, object?> GetDeliveryTag(DeliveryLevel level) => level is DeliveryLevel.Safe ? SafeTag : AgreedTag;

    internal static string FormatReasonLabel(MembershipReason reason) => reason switch
    {
        MembershipReason.TimedOut => "timed_out",
        MembershipReason.NotFound => "not_found",
        MembershipReason.NotPossibleNow => "not_possible_now",
        MembershipReason.LimitReached => "limit_reached",
        MembershipReason.CutOff => "slow",
        _ => reason.ToString().ToLowerInvariant(),
    };
}
