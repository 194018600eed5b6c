using Grpc.Core;
using Membership.Grpc.Server;
using Membership.Links;

namespace Membership.Daemon.Metrics;

/// <summary>Counts and times gRPC calls by method and status code, and emits a trace span for each call. Thread-safe.</summary>
/// <remarks>
/// Label cardinality is bounded: only the server's own methods and the gRPC status codes occur, so a client cannot add labels.
/// </remarks>
internal sealed class CallMetrics(TimeProvider time)
{
    private static readonly object StartTimestampKey = new();

    private readonly Lock _gate = new();
    private readonly SortedDictionary<(string Method, string Status), DurationHistogram> _completedCallDurations = [];
    private readonly SortedDictionary<string, int> _activeCallsByMethod = new(StringComparer.Ordinal);

    /// <summary>Returns server options with hooks that record every call here, including rejected calls.</summary>
    public GrpcServerOptions Instrument(GrpcServerOptions options) => options with
    {
        Authorize = context =>
        {
            OnCallStarted(context);
            return options.Authorize?.Invoke(context);
        },
        Ended = (context, status) =>
        {
            options.Ended?.Invoke(context, status);
            OnCallEnded(context, status);
        },
    };

    /// <summary>Returns a snapshot of all call metrics.</summary>
    public CallMetricsSnapshot TakeSnapshot()
    {
        lock (_gate)
        {
            return new CallMetricsSnapshot(
                [.. _completedCallDurations.Select(static pair => (pair.Key.Method, pair.Key.Status, pair.Value.TakeSnapshot()))],
                [.. _activeCallsByMethod.Select(static pair => (pair.Key, pair.Value))]);
        }
    }

    private void OnCallStarted(ServerCallContext context)
    {
        context.UserState[StartTimestampKey] = time.GetTimestamp();
        var method = GetMethodName(context);
        lock (_gate) _activeCallsByMethod[method] = _activeCallsByMethod.GetValueOrDefault(method) + 1;
    }

    private void OnCallEnded(ServerCallContext context, Status status)
    {
        var elapsed = time.GetElapsedTime((long)context.UserState[StartTimestampKey]);
        var (method, statusName) = (GetMethodName(context), EnumNames.GetName(status.StatusCode));
        lock (_gate)
        {
            _activeCallsByMethod[method]--;
            if (!_completedCallDurations.TryGetValue((method, statusName), out var durations))
                _completedCallDurations[(method, statusName)] = durations = new DurationHistogram();
            durations.Add(elapsed);
        }
        CallSpans.EmitSpan(context, elapsed, status, time.GetUtcNow());
    }

    private static string GetMethodName(ServerCallContext context) => context.Method.TrimStart('/');
}

/// <summary>A snapshot of the gRPC call statistics in <see cref="CallMetrics"/>.</summary>
/// <param name="Completed">Durations of completed calls, by method and status code.</param>
/// <param name="Active">The number of calls in progress, by method.</param>
internal sealed record CallMetricsSnapshot(
    IReadOnlyList<(string Method, string Status, DurationHistogramSnapshot Durations)> Completed,
    IReadOnlyList<(string Method, int Count)> Active);
