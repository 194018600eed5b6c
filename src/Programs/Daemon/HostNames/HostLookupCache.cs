using Membership.Linux;

namespace Membership.Daemon.HostNames;

/// <summary>Schedules lookups and keeps the latest result for each name. At most one lookup per name runs at a time.</summary>
internal sealed class HostLookupCache(IHostNetwork network, TimeProvider time)
{
    /// <summary>The interval for a name that has a fault or whose link is not up.</summary>
    public static readonly TimeSpan RetryInterval = TimeSpan.FromSeconds(2);

    /// <summary>The interval for other names. These lookups reveal a broken record before a restart depends on it.</summary>
    public static readonly TimeSpan RefreshInterval = TimeSpan.FromSeconds(30);

    private readonly Dictionary<string, CachedName> _names = new(StringComparer.Ordinal);

    /// <summary>True if no name is being tracked.</summary>
    public bool IsEmpty => _names.Count == 0;

    /// <summary>The lookups whose results have not been collected.</summary>
    public IEnumerable<Task> Pending => _names.Values.Select(static name => name.Pending).OfType<Task>();

    /// <summary>Returns the latest result, or null before the first. After an error, the addresses are those of the last success.</summary>
    public HostLookup? Find(string name) => _names.GetValueOrDefault(name)?.Result;

    /// <summary>Makes the next lookup of every name due.</summary>
    public void Expire()
    {
        foreach (var name in _names.Values) name.StartedAt = null;
    }

    /// <summary>Starts the lookups that are due, collects the finished ones and forgets unlisted names. Waits for no lookup.</summary>
    public async Task UpdateAsync(IReadOnlySet<string> names, IReadOnlySet<string> urgent)
    {
        foreach (var removed in _names.Keys.Except(names).ToList()) _names.Remove(removed);
        foreach (var name in names)
        {
            if (!_names.TryGetValue(name, out var entry)) _names[name] = entry = new CachedName();
            var interval = urgent.Contains(name) ? RetryInterval : RefreshInterval;
            if (entry.Pending is null && (entry.StartedAt is not { } started || time.GetElapsedTime(started) >= interval))
                (entry.Pending, entry.StartedAt) = (network.ResolveAsync(name), time.GetTimestamp());
            if (entry.Pending is not { IsCompleted: true } finished) continue;
            var result = await finished;
            entry.Result = result.Error is null ? result : result with { Addresses = entry.Result?.Addresses ?? [] };
            entry.Pending = null;
        }
    }

    private sealed class CachedName
    {
        public Task<HostLookup>? Pending { get; set; }

        public long? StartedAt { get; set; }

        public HostLookup? Result { get; set; }
    }
}
