using Membership.Configuration;

namespace Membership.Daemon.State;

/// <summary>
/// Computes the ring sequence number from which an empty state directory starts. Fencing tokens derive from these numbers, and external
/// stores remember them even if all nodes lose their state.
/// </summary>
internal static class FirstRingSequence
{
    /// <summary>From this number on, a token would not fit into a signed 64-bit integer.</summary>
    private const ulong Limit = 1UL << 31;

    /// <summary>A restore skips a share of the numbers that are left, so that no series of restores reaches the limit.</summary>
    private const ulong SkippedShare = 128;

    private static readonly DateTimeOffset Epoch = new(2020, 1, 1, 0, 0, 0, TimeSpan.Zero);

    /// <summary>Returns the seconds since 2020, or 0 if the clock is before 2020, or so far ahead that no higher token would fit.</summary>
    public static ulong FromClock(DateTimeOffset now) =>
        now - Epoch is { TotalSeconds: > 0 and < Limit } since ? (ulong)since.TotalSeconds : 0;

    /// <summary>
    /// Returns a number above those of the lost cluster (I128). It keeps the lead over the clock that the backup shows, and skips what
    /// crashes and view changes may have used since.
    /// </summary>
    public static ulong AfterRestore(RestoredTables backup, DateTimeOffset now)
    {
        var clock = FromClock(now);
        var age = clock - Math.Min(clock, FromClock(backup.SavedAt));
        var expected = Math.Max(clock, backup.Era + age);
        return expected + ((Limit - Math.Min(expected, Limit)) / SkippedShare);
    }
}
