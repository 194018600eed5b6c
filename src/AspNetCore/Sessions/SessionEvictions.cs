using System.Diagnostics.Metrics;
using Membership.Client;
using Microsoft.Extensions.Logging;

namespace Membership.AspNetCore.Sessions;

/// <summary>Reports the sessions that the size limit ends before their time. Its registration marks a cache as that of sessions.</summary>
internal sealed partial class SessionEvictions(string cache, ILogger logger)
{
    private const long LogIntervalMs = 60_000;

    private static readonly Counter<long> Evictions = ClientTelemetry.Meter.CreateCounter<long>(
        "membership.session.evictions", "{session}", "Sessions that were ended before their idle timeout, to keep the size limit.");

    private long _nextLogAtMs;

    /// <summary>Calls must not overlap. The log is written later, because the caller holds the replica's lock.</summary>
    public void OnEvicted()
    {
        Evictions.Add(1, new KeyValuePair<string, object?>("cache", cache));
        if (Environment.TickCount64 < _nextLogAtMs) return;
        _nextLogAtMs = Environment.TickCount64 + LogIntervalMs;
        ThreadPool.QueueUserWorkItem(_ => BackgroundWork.RunAndReportFailure(() => LogEvicted(logger, cache)));
    }

    [LoggerMessage(EventId = 8331, Level = LogLevel.Error, Message =
        "The sessions of {Cache} have reached their SizeLimit, so the users who were idle longest are being logged out. "
        + "Raise the limit in every instance, or store less in a session.")]
    private static partial void LogEvicted(ILogger logger, string cache);
}
