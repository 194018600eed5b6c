namespace Membership.Daemon.Infrastructure;

/// <summary>
/// Rate-limits log lines. A line that repeats within ten seconds is counted and summarized later, and at most ten lines per second are
/// written.
/// </summary>
/// <remarks>Not thread-safe: only one task may use an instance at a time.</remarks>
internal sealed class LogRateLimiter(TimeProvider time)
{
    /// <summary>The maximum number of externally triggered log lines per second.</summary>
    public const int LinesPerSecondMax = 10;

    /// <summary>The maximum number of distinct lines tracked. Further lines are rate-limited but not merged.</summary>
    public const int MaxTrackedLines = 256;

    private static readonly TimeSpan RepeatWindow = TimeSpan.FromSeconds(10);

    private readonly Dictionary<string, (long Since, long Count)> _repeats = new(StringComparer.Ordinal);
    private long _secondStart;
    private int _linesWrittenThisSecond;
    private long _droppedLineCount;

    /// <summary>A summary of the repetitions of one log line.</summary>
    public readonly record struct RepeatSummary(string What, long Count, int Seconds);

    /// <summary>Returns true if the line should be written now. Otherwise counts it as repeated or dropped.</summary>
    public bool ShouldLog(string what)
    {
        var now = time.GetTimestamp();
        if (_repeats.TryGetValue(what, out var repeat) && time.GetElapsedTime(repeat.Since, now) < RepeatWindow)
        {
            _repeats[what] = (repeat.Since, repeat.Count + 1);
            return false;
        }
        if (time.GetElapsedTime(_secondStart, now) >= TimeSpan.FromSeconds(1)) (_secondStart, _linesWrittenThisSecond) = (now, 0);
        if (_linesWrittenThisSecond >= LinesPerSecondMax)
        {
            _droppedLineCount++;
            return false;
        }
        _linesWrittenThisSecond++;
        if (_repeats.Count < MaxTrackedLines) _repeats[what] = (now, 0);
        return true;
    }

    /// <summary>Removes and returns the summaries whose ten-second window has ended.</summary>
    public IReadOnlyList<RepeatSummary> TakeDueSummaries()
    {
        var now = time.GetTimestamp();
        return TakeSummaries(repeat => time.GetElapsedTime(repeat.Since, now) >= RepeatWindow);
    }

    /// <summary>Removes and returns all pending summaries. Used at shutdown.</summary>
    public IReadOnlyList<RepeatSummary> TakeAllSummaries() => TakeSummaries(_ => true);

    /// <summary>Returns the number of lines dropped since the last call.</summary>
    public long TakeDroppedCount() => Interlocked.Exchange(ref _droppedLineCount, 0);

    private List<RepeatSummary> TakeSummaries(Func<(long Since, long Count), bool> isDue)
    {
        List<RepeatSummary> summaries = [];
        foreach (var (what, repeat) in _repeats.ToArray())
        {
            if (!isDue(repeat)) continue;
            _repeats.Remove(what);
            if (repeat.Count > 0) summaries.Add(new RepeatSummary(what, repeat.Count, (int)RepeatWindow.TotalSeconds));
        }
        return summaries;
    }
}
