using Membership.KeeperContract;
using Membership.Linux;

namespace Membership.Daemon.Replicas;

/// <summary>When a copy was parked, by both clocks of this host.</summary>
/// <param name="Boot">The kernel's boot id, or an empty text if the time is not known.</param>
/// <param name="SinceBoot">CLOCK_BOOTTIME, which is negative if another node got the copy before this one booted.</param>
internal readonly record struct ParkedTime(string Boot, TimeSpan SinceBoot, DateTimeOffset Wall);

/// <summary>Measures how long a copy has been parked, so that its entries expire on time (P4).</summary>
internal sealed class ParkingClock(TimeProvider time, string boot, Func<TimeSpan> readBootTime, Func<bool> isSynchronized)
{
    /// <summary>How long after the daemon's start the wall clock may need to be set. A host without a time service never is.</summary>
    private static readonly TimeSpan SynchronizationLimit = TimeSpan.FromSeconds(30);

    private readonly long _startedAt = time.GetTimestamp();

    public static ParkingClock Create(TimeProvider time) => new(
        time, File.ReadAllText("/proc/sys/kernel/random/boot_id").Trim(),
        static () => TimeSpan.FromTicks(SleepMeter.BootTimeNs / TimeSpan.NanosecondsPerTick), SystemClock.IsSynchronized);

    /// <param name="age">How long the copy has already been parked, or null if that is not known.</param>
    public ParkedTime Date(TimeSpan? age) => age is { } known
        ? new ParkedTime(boot, readBootTime() - known, time.GetUtcNow() - known)
        : new ParkedTime("", default, DateTimeOffset.MaxValue);

    /// <summary>Whether <see cref="GetAge"/> needs no wall clock, or no better one can be expected.</summary>
    public bool CanTellAge(ParkedTime parkedAt) =>
        parkedAt.Boot == boot || time.GetElapsedTime(_startedAt) >= SynchronizationLimit || isSynchronized();

    /// <summary>Returns null if the wall clock precedes the time of the parking.</summary>
    public TimeSpan? GetAge(ParkedTime parkedAt) =>
        (parkedAt.Boot == boot ? readBootTime() - parkedAt.SinceBoot : time.GetUtcNow() - parkedAt.Wall) is { Ticks: >= 0 } age
            ? age
            : null;
}
