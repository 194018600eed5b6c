using Membership.Links;

namespace Membership.Failover.Local;

/// <summary>When this node may switch off a machine that it does not see.</summary>
/// <param name="From">Not before.</param>
/// <param name="Length">From then on, or from the beginning of each later turn, nothing of it is under way after so long.</param>
/// <param name="Every">Turns come again after this time; zero: there is one, without end.</param>
/// <remarks>
/// Two machines that are cut off from each other must not both end up off, for then nobody is left to switch them on. Each of the two has turns in which it may act, and the other one has none before all that was begun in them has ended.
/// </remarks>
internal readonly record struct FencingTurn(Instant From, TimeSpan Length, TimeSpan Every)
{
    /// <summary>It may not.</summary>
    public static readonly FencingTurn None = new(Instant.Never, TimeSpan.Zero, TimeSpan.Zero);

    /// <summary>Whoever began with less would hardly end in time.</summary>
    private static readonly TimeSpan Least = TimeSpan.FromSeconds(1);

    /// <summary>The start of a turn in which an attempt may always begin: the leases must expire and the status be queried first.</summary>
    private static readonly TimeSpan StartWindowMin = TimeSpan.FromSeconds(10);

    /// <summary>For a pair: the turn of this number among three, which begin with the cut and come again and again.</summary>
    public static FencingTurn OfPair(Instant cut, int number, TimeSpan delay, TimeSpan length) => new(cut + (delay * number), length, delay * 3);

    /// <summary>What was begun now would have so much time; zero: it must not begin.</summary>
    public TimeSpan LeftAt(Instant now)
    {
        if (now < From) return TimeSpan.Zero;
        if (Every == TimeSpan.Zero) return Length;
        var left = Length - Into(now);
        // A device carries out an accepted order after the turn too, so an attempt begins only in the first half of a long turn.
        var isLate = Into(now) > StartWindowMin && left < Length / 2;
        return isLate || left < Least ? TimeSpan.Zero : left;
    }

    /// <summary>When the next turn begins; this one, while it lasts.</summary>
    public Instant Next(Instant now) => now < From ? From : LeftAt(now) > TimeSpan.Zero ? now : now + (Every - Into(now));

    private TimeSpan Into(Instant now) => TimeSpan.FromTicks((now - From).Ticks % Every.Ticks);
}
