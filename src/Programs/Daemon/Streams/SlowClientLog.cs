using System.Globalization;
using Microsoft.Extensions.Logging;

namespace Membership.Daemon.Streams;

/// <summary>
/// Logs each client that is disconnected for reading too slowly, and remembers when that last happened. Shared by all services.
/// Thread-safe.
/// </summary>
/// <remarks>
/// Repeated lines are collapsed (see <see cref="LogRateLimiter"/>), so a client that keeps reconnecting cannot flood the log.
/// </remarks>
internal sealed class SlowClientLog(ILogger logger, TimeProvider time) : IDaemonModule
{
    /// <summary>The maximum number of a client's groups that a log line names. Further groups are only counted.</summary>
    public const int LoggedGroupNamesMax = 8;

    /// <summary>The disconnect reason for a client whose unread events were overwritten in the log.</summary>
    public const string OverrunReason = "the client read too slowly, and its unread events were overwritten.";

    /// <summary>Formats the disconnect reason for a client that has stopped reading.</summary>
    /// <param name="behaviour">A verb phrase that describes the client's behaviour, such as <c>did not read</c>.</param>
    /// <param name="time">How long the client was stalled.</param>
    public static string FormatStallReason(string behaviour, TimeSpan time) =>
        string.Create(CultureInfo.InvariantCulture, $"the client {behaviour} for {time.TotalSeconds} s while events were pending.");

    private static readonly TimeSpan FlushInterval = TimeSpan.FromSeconds(1);

    private readonly Lock _gate = new();
    private readonly LogRateLimiter _rateLimiter = new(time);
    private long? _lastDisconnectAt;

    /// <summary>The time since a slow client was last disconnected, or null if none was.</summary>
    public TimeSpan? TimeSinceLastDisconnect
    {
        get
        {
            lock (_gate) return _lastDisconnectAt is { } last ? time.GetElapsedTime(last) : null;
        }
    }

    /// <summary>Records and logs that a slow client is being disconnected.</summary>
    /// <param name="stream">The client's stream, which is then counted as disconnected for slowness.</param>
    /// <param name="client">The identity of the client.</param>
    /// <param name="streamDescription">A noun phrase for the stream that the client loses, such as <c>its watch of group g</c>.</param>
    /// <param name="reason">The reason for the disconnection, as one sentence.</param>
    /// <param name="nextStep">How the client can recover, without the final full stop.</param>
    public void RecordDisconnect(StreamLimiter.OpenStream stream, string client, string streamDescription, string reason, string nextStep)
    {
        stream.MarkDisconnectedAsSlow();
        lock (_gate)
        {
            _lastDisconnectAt = time.GetTimestamp();
            if (_rateLimiter.ShouldLog($"{client} from {streamDescription}"))
                Log.ClientDisconnected(logger, client, streamDescription, reason, nextStep);
        }
    }

    /// <summary>Formats a list of groups for the log. The list is sorted and truncated to the first few names.</summary>
    public static string FormatGroupList(IReadOnlyCollection<string> groups)
    {
        if (groups.Count == 0) return "no group";
        var named = string.Join(
            ", ", groups.Order(StringComparer.Ordinal).Take(LoggedGroupNamesMax).Select(static group => Text.Printable.Escape(group)));
        return groups.Count <= LoggedGroupNamesMax ? named : $"{named} and {groups.Count - LoggedGroupNamesMax} more";
    }

    IEnumerable<Task> IDaemonModule.Start(CancellationToken cancellationToken) => [RunAsync(cancellationToken)];

    /// <summary>Periodically logs the summaries of collapsed lines, and flushes the remaining ones when cancelled.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        var timer = new HousekeepingTimer(FlushInterval, time);
        try
        {
            while (await timer.WaitForNextTickAsync(cancellationToken)) LogCollapsedLines(static folding => folding.TakeDueSummaries());
        }
        catch (OperationCanceledException)
        {
            // The daemon is shutting down.
        }
        LogCollapsedLines(static folding => folding.TakeAllSummaries());
    }

    private void LogCollapsedLines(Func<LogRateLimiter, IReadOnlyList<LogRateLimiter.RepeatSummary>> take)
    {
        lock (_gate)
        {
            foreach (var line in take(_rateLimiter)) Log.ClientDisconnectedAgain(logger, line.What, line.Count, line.Seconds);
            var lost = _rateLimiter.TakeDroppedCount();
            if (lost > 0) Log.ClientDisconnectsSuppressed(logger, lost, LogRateLimiter.LinesPerSecondMax);
        }
    }
}
