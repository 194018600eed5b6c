using Google.Protobuf;
using Grpc.Core;
using Membership.Daemon.Metrics;
using Microsoft.Extensions.Logging;
using Status = Grpc.Core.Status;

namespace Membership.Daemon.Access;

/// <summary>Logs one line for each state-changing call and for denied calls, with the caller, method, arguments and outcome.</summary>
/// <remarks>
/// A persistent caller cannot flood the log: repeated denials for the same caller and method are merged, and at most ten denials per second
/// are logged. Thread-safe.
/// </remarks>
internal sealed class AuditLog(ILogger logger, TimeProvider time, DaemonCounters counters)
{
    private const int ArgumentCharactersMax = 300;

    /// <summary>The size limit for logging a request's arguments. For a larger request, only the size is logged.</summary>
    private const int ArgumentBytesMax = 4096;

    private const int OutcomeCharactersMax = 200;

    /// <summary>The outcome logged for a successful call.</summary>
    public const string SuccessOutcome = "done";

    /// <summary>The required role logged for a method that does not exist.</summary>
    public const string UnknownMethodRole = "none";

    private readonly Lock _gate = new();
    private readonly LogRateLimiter _limiter = new(time);

    /// <summary>Logs a completed state-changing call.</summary>
    public void LogCall(string caller, string role, string method, string arguments, string outcome) =>
        AccessLog.StateChangingCall(logger, caller, role, method, arguments, outcome);

    /// <summary>
    /// Logs a denied call. This is the only place that counts denials, by method and by the caller's role. All unknown methods share one
    /// counter.
    /// </summary>
    public void LogDenial(string caller, string role, string method, string needed)
    {
        var key = $"{caller} {method}";
        counters.RecordDeniedCall(needed == UnknownMethodRole ? "unknown" : method, role);
        lock (_gate)
        {
            LogRepeats(_limiter.TakeDueSummaries());
            if (_limiter.ShouldLog(key)) AccessLog.CallDenied(logger, caller, role, Printable.Escape(method, OutcomeCharactersMax), needed);
        }
    }

    /// <summary>Logs a connection that was rejected before it could make a call.</summary>
    public void LogRejectedConnection(string remote, string reason)
    {
        // Drop the port, which differs for each attempt.
        var source = remote.LastIndexOf(':') is > 0 and var port ? remote[..port] : remote;
        lock (_gate)
        {
            LogRepeats(_limiter.TakeDueSummaries());
            if (_limiter.ShouldLog($"a connection from {source}: {Printable.Escape(reason, OutcomeCharactersMax)}"))
                AccessLog.ConnectionRefused(logger, remote, Printable.Escape(reason, OutcomeCharactersMax));
        }
    }

    /// <summary>Logs the summaries of repeated denials that are due. Called about once per second.</summary>
    public void LogDueSummaries()
    {
        lock (_gate) LogRepeats(_limiter.TakeDueSummaries());
    }

    /// <summary>Logs all remaining summaries of repeated denials. Called at shutdown.</summary>
    public void LogAllSummaries()
    {
        lock (_gate) LogRepeats(_limiter.TakeAllSummaries());
    }

    /// <summary>Formats the arguments of a request as one line.</summary>
    public static string FormatArguments(object request)
    {
        // The content of a configuration includes secrets.
        if (request is V1.ApplyConfigurationRequest apply) request = new V1.ApplyConfigurationRequest(apply) { Content = null };
        if (request is not IMessage message) return "";
        var bytes = message.CalculateSize();
        return bytes > ArgumentBytesMax ? $"{bytes} bytes" : Printable.Escape(JsonFormatter.Default.Format(message), ArgumentCharactersMax);
    }

    /// <summary>Formats the outcome of a call as one line.</summary>
    public static string FormatOutcome(Status status) =>
        status.StatusCode == StatusCode.OK
            ? SuccessOutcome
            : $"{status.StatusCode}: {Printable.Escape(status.Detail, OutcomeCharactersMax)}";

    private void LogRepeats(IReadOnlyList<LogRateLimiter.RepeatSummary> lines)
    {
        foreach (var line in lines) AccessLog.DenialRepeated(logger, line.What, line.Count, line.Seconds);
        var lost = _limiter.TakeDroppedCount();
        if (lost == 0) return;
        counters.RecordDroppedAuditLines(lost);
        AccessLog.DenialsDropped(logger, lost, LogRateLimiter.LinesPerSecondMax);
    }
}
