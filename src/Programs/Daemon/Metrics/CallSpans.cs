using System.Diagnostics;
using Grpc.Core;

namespace Membership.Daemon.Metrics;

/// <summary>
/// Emits one trace span for each completed gRPC call, as a child of the client's span if the client sent a traceparent header. Thread-safe.
/// </summary>
/// <remarks>
/// The span is created only after the call has ended, so no span is current while the call runs. The work that the daemon does for one call
/// is shared with other calls and must not be attributed to it. Names and attributes follow the OpenTelemetry conventions for RPC servers.
/// </remarks>
internal static class CallSpans
{
    private const string ParentHeader = "traceparent";
    private const string ParentStateHeader = "tracestate";

    /// <summary>The source of all trace spans that the daemon emits.</summary>
    public static readonly ActivitySource Source = new(DaemonVersion.Product, DaemonVersion.Text);

    /// <summary>Emits the span of a completed call. Does nothing if no trace listener is registered.</summary>
    /// <param name="context">The completed call.</param>
    /// <param name="elapsed">The duration of the call.</param>
    /// <param name="status">The final gRPC status of the call.</param>
    /// <param name="now">The wall-clock time at which the call ended.</param>
    public static void EmitSpan(ServerCallContext context, TimeSpan elapsed, Status status, DateTimeOffset now)
    {
        if (!Source.HasListeners()) return;
        var current = Activity.Current;
        Activity.Current = null;   // The web server's own activity is never exported, so it must not become the parent span.
        try
        {
            var method = context.Method.TrimStart('/');
            using var span = Source.CreateActivity(method, ActivityKind.Server, ParseParentContext(context.RequestHeaders));
            if (span is null) return;
            span.SetStartTime((now - elapsed).UtcDateTime);
            span.SetTag("rpc.system", "grpc");
            span.SetTag("rpc.service", method[..Math.Max(0, method.LastIndexOf('/'))]);
            span.SetTag("rpc.method", method[(method.LastIndexOf('/') + 1)..]);
            span.SetTag("rpc.grpc.status_code", (int)status.StatusCode);
            span.Start();
            if (IsServerError(status.StatusCode)) span.SetStatus(ActivityStatusCode.Error, status.Detail);
            span.SetEndTime(now.UtcDateTime);
        }
        finally
        {
            Activity.Current = current;
        }
    }

    // Follows the OpenTelemetry convention for servers: a status that the caller caused or requested is not a server error.
    private static bool IsServerError(StatusCode status) =>
        status is StatusCode.Unknown or StatusCode.DeadlineExceeded or StatusCode.Unimplemented or StatusCode.Internal
            or StatusCode.Unavailable or StatusCode.DataLoss;

    private static ActivityContext ParseParentContext(Metadata headers) =>
        ActivityContext.TryParse(headers.GetValue(ParentHeader), headers.GetValue(ParentStateHeader), isRemote: true, out var parent)
            ? parent
            : default;
}
