using System.Numerics;

namespace Membership.Cli.Bench;

/// <summary>A latency histogram with logarithmic buckets. Every percentile is accurate to 1.6 %, at constant cost.</summary>
/// <remarks>
/// As in HdrHistogram, each power of two has <see cref="BucketsPerPowerOfTwo"/> equal buckets, and smaller values are exact. All values are
/// in nanoseconds.
/// </remarks>
internal sealed class LatencyHistogram
{
    /// <summary>The number of buckets per power of two.</summary>
    public const int BucketsPerPowerOfTwo = 1 << SubBucketBits;

    private const int SubBucketBits = 6;
    private const int PowerOfTwoCount = 64 - SubBucketBits;

    private readonly long[] _buckets = new long[PowerOfTwoCount * BucketsPerPowerOfTwo];

    /// <summary>The number of recorded durations.</summary>
    public long Count { get; private set; }

    /// <summary>The longest recorded duration, in nanoseconds.</summary>
    public long MaxNs { get; private set; }

    /// <summary>Records a duration. A negative duration is recorded as zero.</summary>
    public void Add(long nanoseconds)
    {
        nanoseconds = Math.Max(0, nanoseconds);
        _buckets[GetBucketIndex((ulong)nanoseconds)]++;
        Count++;
        MaxNs = Math.Max(MaxNs, nanoseconds);
    }

    /// <summary>Merges another histogram into this one.</summary>
    public void Add(LatencyHistogram other)
    {
        for (var bucket = 0; bucket < _buckets.Length; bucket++)
            _buckets[bucket] += other._buckets[bucket];
        Count += other.Count;
        MaxNs = Math.Max(MaxNs, other.MaxNs);
    }

    /// <summary>
    /// Returns the duration at the quantile <paramref name="quantile"/> (0 to 1) in nanoseconds, or 0 if the histogram is empty.
    /// </summary>
    public long Percentile(double quantile)
    {
        var rank = Math.Max(1, (long)Math.Ceiling(quantile * Count));
        long seen = 0;
        for (var bucket = 0; bucket < _buckets.Length; bucket++)
        {
            seen += _buckets[bucket];
            if (seen >= rank)
                return Math.Min(MaxNs, GetUpperBound(bucket));
        }
        return MaxNs;
    }

    private static int GetBucketIndex(ulong value)
    {
        if (value < BucketsPerPowerOfTwo)
            return (int)value;
        var shift = BitOperations.Log2(value) - SubBucketBits;
        return ((shift + 1) << SubBucketBits) + (int)((value >> shift) - BucketsPerPowerOfTwo);
    }

    // Returns the largest value in the bucket, so that a percentile is never understated.
    private static long GetUpperBound(int bucket)
    {
        if (bucket < BucketsPerPowerOfTwo)
            return bucket;
        var shift = (bucket >> SubBucketBits) - 1;
        var step = (ulong)(bucket & (BucketsPerPowerOfTwo - 1)) + BucketsPerPowerOfTwo;
        return (long)(((step + 1) << shift) - 1);
    }
}
