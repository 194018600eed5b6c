using Membership.Configuration;

namespace Membership.Daemon.Configuration;

/// <summary>Remembers the result of comparing two immutable configurations until one of them is replaced. Thread-safe.</summary>
/// <remarks>The problem list repeats such comparisons, and in a large cluster each takes milliseconds.</remarks>
internal sealed class ConfigurationComparisonCache<T>
{
    private volatile Entry? _last;

    private sealed record Entry(object Other, ClusterConfiguration File, T Result);

    /// <param name="other">The configuration, or its text, with which <paramref name="compare"/> compares the file.</param>
    public T Get(object other, ClusterConfiguration file, Func<ClusterConfiguration, T> compare)
    {
        var entry = _last;
        if (entry is null || !ReferenceEquals(entry.Other, other) || !ReferenceEquals(entry.File, file))
            _last = entry = new Entry(other, file, compare(file));
        return entry.Result;
    }
}
