namespace Membership.Links;

/// <summary>
/// A histogram of durations with a count and a sum per fixed bucket. Adding does not allocate. Only one thread may add and call
/// <see cref="TakeSnapshot"/>.
/// </summary>
public sealed class DurationHistogram
{
    /// <summary>The inclusive upper bounds of the buckets in nanoseconds. An additional bucket holds longer durations.</summary>
    public static ReadOnlySpan<long> BucketUpperBoundsNs => UpperBoundsNs;

    // An array, because a span of constants allocates on each use in a Debug build.
    private static readonly long[] UpperBoundsNs =
    [
        50_000, 100_000, 250_000, 500_000,
        1_000_000, 2_500_000, 5_000_000, 10_000_000, 25_000_000, 50_000_000, 100_000_000, 250_000_000, 500_000_000,
        1_000_000_000, 2_500_000_000, 5_000_000_000, 10_000_000_000,
    ];

    private readonly long[] _counts = new long[BucketUpperBoundsNs.Length + 1];
    private readonly long[] _sums = new long[BucketUpperBoundsNs.Length + 1];

    /// <summary>Adds a duration in nanoseconds. A negative duration counts as zero.</summary>
    public void Add(long nanoseconds)
    {
        nanoseconds = Math.Max(0, nanoseconds);
        var edges = BucketUpperBoundsNs;
        var bucket = 0;
        while (bucket < edges.Length && nanoseconds > edges[bucket]) bucket++;
        _counts[bucket]++;
        _sums[bucket] += nanoseconds;
    }

    /// <summary>Adds a duration.</summary>
    public void Add(TimeSpan duration) => Add(duration.Ticks * TimeSpan.NanosecondsPerTick);

    /// <summary>Returns a snapshot of the cumulative counts and sums.</summary>
    public DurationHistogramSnapshot TakeSnapshot() => new([.. _counts], [.. _sums]);
}

/// <summary>A snapshot of a <see cref="DurationHistogram"/>.</summary>
/// <param name="BucketCounts">The number of durations in each bucket. The last bucket has no upper bound.</param>
/// <param name="BucketSumsNs">The sum of the durations in each bucket, in nanoseconds.</param>
public sealed record DurationHistogramSnapshot(IReadOnlyList<long> BucketCounts, IReadOnlyList<long> BucketSumsNs)
{
    /// <summary>The snapshot of an empty histogram.</summary>
    public static readonly DurationHistogramSnapshot Empty = new DurationHistogram().TakeSnapshot();

    /// <summary>The total number of durations.</summary>
    public long Count => BucketCounts.Sum();

    /// <summary>The sum of all durations in nanoseconds.</summary>
    public long SumNanoseconds => BucketSumsNs.Sum();
}
