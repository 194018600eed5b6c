namespace Membership.Supervision;

/// <summary>
/// Delays the restart of a resource that keeps failing, so that it does not exhaust its restart limit before the cause can clear.
/// </summary>
/// <remarks>There is no delay after the first failure. The delay then starts at 250 ms and doubles up to 2 s.</remarks>
internal sealed class RestartBackoff
{
    /// <summary>Failures further apart than this are treated as unrelated, which resets the delay.</summary>
    private static readonly TimeSpan BackoffResetInterval = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan InitialDelay = TimeSpan.FromMilliseconds(250);
    private static readonly TimeSpan DelayMax = TimeSpan.FromSeconds(2);

    /// <summary>The current delay and the timestamp of the last failure, by resource name.</summary>
    private readonly Dictionary<string, (TimeSpan Pause, long At)> _failures = [];

    /// <summary>Records a failure of the resource.</summary>
    public void RecordFailure(Moment now, string name)
    {
        var pause = GetRecentDelay(now, name) is { } last
            ? TimeSpan.FromTicks(Math.Clamp(2 * last.Ticks, InitialDelay.Ticks, DelayMax.Ticks))
            : TimeSpan.Zero;
        _failures[name] = (pause, now.Ns);
    }

    /// <summary>Forgets the resource's failures.</summary>
    public void Reset(string name) => _failures.Remove(name);

    /// <summary>Returns the delay to apply before the next start of the resource.</summary>
    public TimeSpan GetDelay(Moment now, string name) => GetRecentDelay(now, name) ?? TimeSpan.Zero;

    private TimeSpan? GetRecentDelay(Moment now, string name) =>
        _failures.TryGetValue(name, out var last) && now.Since(last.At) < BackoffResetInterval ? last.Pause : null;
}
