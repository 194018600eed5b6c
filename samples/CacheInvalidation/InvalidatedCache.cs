using Microsoft.Extensions.Caching.Memory;

/// <summary>A thread-safe read-through cache that does not store a value whose load overlapped an invalidation.</summary>
internal sealed class InvalidatedCache : IDisposable
{
    /// <summary>The bound on staleness while invalidations do not arrive, as in a network partition.</summary>
    private static readonly TimeSpan Lifetime = TimeSpan.FromMinutes(1);

    private readonly Lock _gate = new();
    private readonly MemoryCache _entries = new(new MemoryCacheOptions());
    private long _invalidations;
    private bool _isSuspended;

    public async Task<(string? Value, bool IsHit)> GetAsync(string key, Func<Task<string>> load)
    {
        long before;
        lock (_gate)
        {
            if (!_isSuspended && _entries.TryGetValue(key, out string? cached)) return (cached, true);
            before = _invalidations;
        }

        string value = await load();
        lock (_gate)
        {
            if (_invalidations == before) _entries.Set(key, value, Lifetime);
        }

        return (value, false);
    }

    public void Evict(string key)
    {
        lock (_gate)
        {
            _invalidations++;
            _entries.Remove(key);
        }
    }

    /// <summary>Bypasses the cache until the next <see cref="Clear"/>.</summary>
    public void Suspend()
    {
        lock (_gate) _isSuspended = true;
    }

    public void Clear()
    {
        lock (_gate)
        {
            _invalidations++;
            _entries.Clear();
            _isSuspended = false;
        }
    }

    public void Dispose() => _entries.Dispose();
}
