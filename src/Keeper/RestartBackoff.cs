namespace Membership.Keeper;

/// <summary>
/// Delays the restart of a resource that keeps failing, so that its restarts are not used up before anything can change.
/// </summary>
/// <remarks>No pause after the first failure, then 250 ms, doubling up to 2 s. Not thread-safe.</remarks>
internal sealed class RestartBackoff(TimeProvider time)
{
    /// <summary>Failures that are further apart are unrelated.</summary>
    private static readonly TimeSpan RelatedWithin = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan FirstPause = TimeSpan.FromMilliseconds(250);
    private static readonly TimeSpan PauseMax = TimeSpan.FromSeconds(2);

    /// <summary>By resource name: the current pause, and the timestamp of the last failure.</summary>
    private readonly Dictionary<string, (TimeSpan Pause, long At)> _failures = [];

    /// <summary>Records a failure of the resource.</summary>
    public void Failed(string name)
    {
        var pause = Recent(name) is { } last
            ? TimeSpan.FromTicks(Math.Clamp(2 * last.Ticks, FirstPause.Ticks, PauseMax.Ticks))
            : TimeSpan.Zero;
        _failures[name] = (pause, time.GetTimestamp());
    }

    /// <summary>Forgets the resource's failures.</summary>
    public void Reset(string name) => _failures.Remove(name);

    /// <summary>How long the next start of the resource waits.</summary>
    public TimeSpan PauseBefore(string name) => Recent(name) ?? TimeSpan.Zero;

    private TimeSpan? Recent(string name) =>
        _failures.TryGetValue(name, out var last) && time.GetElapsedTime(last.At) < RelatedWithin ? last.Pause : null;
}
