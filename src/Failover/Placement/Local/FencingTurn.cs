using Membership.Failover.Fencing;
using Membership.Links;

namespace Membership.Failover.Local;

/// <summary>The periods in which this node may power off an absent node.</summary>
/// <param name="From">The start of the first turn.</param>
/// <param name="Length">The time from the start of a turn by which every attempt must have ended.</param>
/// <param name="Every">The interval at which turns repeat; zero for a single turn without end.</param>
/// <remarks>
/// The nodes of a partitioned pair must not both end up off, because nobody would be left to power them on. Each has its own turns,
/// and a turn begins only after every attempt from the previous one has ended.
/// </remarks>
internal readonly record struct FencingTurn(Instant From, TimeSpan Length, TimeSpan Every)
{
    /// <summary>No turn at all.</summary>
    public static readonly FencingTurn None = new(Instant.Never, TimeSpan.Zero, TimeSpan.Zero);

    /// <summary>An attempt with less time than this would be unlikely to finish.</summary>
    private static readonly TimeSpan AttemptTimeMin = TimeSpan.FromSeconds(1);

    /// <summary>The start of a turn in which an attempt may always begin: the leases must expire and the status be queried first.</summary>
    private static readonly TimeSpan StartWindowMin = TimeSpan.FromSeconds(10);

    /// <summary>No attempt begins before this time, even within a turn. Null if that is <see cref="From"/>.</summary>
    public Instant? NotBefore { get; init; }

    /// <summary>Returns one of a pair's three turns, which begin with the partition and then repeat.</summary>
    public static FencingTurn OfPair(Instant partitionedAt, int number, TimeSpan delay, TimeSpan length) =>
        new(partitionedAt + (delay * number), length, delay * PairRanks.TurnsPerRound);

    /// <summary>Returns the time available to an attempt that begins now; zero if none may begin.</summary>
    public TimeSpan LeftAt(Instant now)
    {
        if (now < From || now < NotBefore) return TimeSpan.Zero;
        if (Every == TimeSpan.Zero) return Length;
        var left = Length - Elapsed(now);
        // A device carries out an accepted order after the turn too, so an attempt begins only in the first half of a long turn.
        var isLate = Elapsed(now) > StartWindowMin && left < Length / 2;
        return isLate || left < AttemptTimeMin ? TimeSpan.Zero : left;
    }

    /// <summary>Returns the earliest time, from now on, at which an attempt may begin.</summary>
    public Instant Next(Instant now) =>
        now < NotBefore ? Next(NotBefore.Value) : now < From ? From : LeftAt(now) > TimeSpan.Zero ? now : now + (Every - Elapsed(now));

    private TimeSpan Elapsed(Instant now) => TimeSpan.FromTicks((now - From).Ticks % Every.Ticks);
}
