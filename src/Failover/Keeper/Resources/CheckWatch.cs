namespace Membership.Keeper.Resources;

/// <summary>Measures the check in progress. No timeout ends one that blocks in a system call, as on a hung file system.</summary>
/// <remarks>Checks must not overlap. Any thread may read <see cref="Elapsed"/>.</remarks>
internal sealed class CheckWatch(TimeProvider time)
{
    private const long Idle = long.MinValue;

    private long _beganAt = Idle;

    /// <summary>How long the check in progress has lasted, or zero if there is none.</summary>
    public TimeSpan Elapsed => Volatile.Read(ref _beganAt) is not Idle and var beganAt ? time.GetElapsedTime(beganAt) : TimeSpan.Zero;

    public async Task<T> MeasureAsync<T>(Func<Task<T>> check)
    {
        Volatile.Write(ref _beganAt, time.GetTimestamp());
        try
        {
            return await check();
        }
        finally
        {
            Volatile.Write(ref _beganAt, Idle);
        }
    }
}
