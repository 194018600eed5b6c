using System.Collections.Concurrent;
using Microsoft.Extensions.Caching.Memory;

namespace Membership.AspNetCore.Hybrid;

/// <summary>Tracks the keys that are being loaded, because Microsoft's cache stores a value even if it was invalidated meanwhile.</summary>
/// <param name="memory">The local cache, from which the value of a stale fill is removed.</param>
/// <param name="time">The clock of <see cref="WaitMax"/>.</param>
internal sealed class FillTracker(IMemoryCache memory, TimeProvider time)
{
    /// <summary>The tag that stands for all entries.</summary>
    public const string Wildcard = "*";

    /// <summary>How long a stale or abandoned fill may hold up later callers, counted from the first one.</summary>
    public static readonly TimeSpan WaitMax = TimeSpan.FromSeconds(5);

    private readonly Lock _gate = new();
    private readonly ConcurrentDictionary<string, CacheFill> _fills = new(StringComparer.Ordinal);

    /// <summary>Returns whether the local cache may hold an invalidated value for the key.</summary>
    public bool IsStale(string key) => _fills.TryGetValue(key, out var fill) && fill.IsStale;

    /// <summary>
    /// Joins the key's fill, after waiting for the end of a stale one. Call both <see cref="StopWaiting"/> and <see cref="EndLoad"/> later.
    /// </summary>
    /// <returns>The fill, or null if an earlier one has outlasted <see cref="WaitMax"/>. The caller must then not use the cache.</returns>
    public async ValueTask<CacheFill?> JoinAsync(string key, string[] tags, CancellationToken cancellationToken)
    {
        if (_fills.TryGetValue(key, out var earlier) && earlier.IsStale
            && !await WaitForEndAsync(earlier, cancellationToken).ConfigureAwait(false))
        {
            return null;
        }
        while (true)
        {
            CacheFill fill;
            lock (_gate)
            {
                fill = _fills.GetOrAdd(key, static key => new CacheFill(key));
                // If this fill is stale, the invalidation is concurrent with the caller, who may therefore take its value.
                if (!fill.IsAbandoned)
                {
                    (fill.Waiters, fill.Loads) = (fill.Waiters + 1, fill.Loads + 1);
                    fill.Tags.UnionWith(tags);
                    return fill;
                }
            }
            if (!await WaitForEndAsync(fill, cancellationToken).ConfigureAwait(false)) return null;
        }
    }

    /// <summary>Cancels the factory if this was its last caller.</summary>
    public void StopWaiting(CacheFill fill, bool isCanceled)
    {
        lock (_gate)
        {
            if (--fill.Waiters > 0 || !isCanceled) return;
            fill.IsAbandoned = true;
        }
        fill.Cancellation.Cancel();
    }

    public void EndLoad(CacheFill fill)
    {
        lock (_gate)
        {
            if (--fill.Loads > 0) return;
            if (fill.IsStale) memory.Remove(fill.Key);
            _fills.TryRemove(fill.Key, out _);
        }
        fill.Ended.SetResult();
    }

    public void InvalidateKey(string key)
    {
        lock (_gate)
        {
            if (_fills.TryGetValue(key, out var fill)) fill.IsStale = true;
        }
    }

    public void InvalidateTag(string tag)
    {
        lock (_gate)
        {
            foreach (var (_, fill) in _fills)
            {
                if (tag == Wildcard || fill.Tags.Contains(tag)) fill.IsStale = true;
            }
        }
    }

    private async Task<bool> WaitForEndAsync(CacheFill fill, CancellationToken cancellationToken)
    {
        Task wait;
        lock (_gate) wait = fill.LimitedWait ??= WaitWithLimitAsync();
        await wait.WaitAsync(cancellationToken).ConfigureAwait(false);
        return fill.Ended.Task.IsCompleted;

        async Task WaitWithLimitAsync() =>
            await fill.Ended.Task.WaitAsync(WaitMax, time, CancellationToken.None).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }
}

/// <summary>The overlapping loads of one key. <see cref="FillTracker"/> changes it under its lock.</summary>
internal sealed class CacheFill(string key)
{
    private volatile bool _isStale;

    public string Key => key;

    public HashSet<string> Tags { get; } = new(StringComparer.Ordinal);

    /// <summary>Cancels the factory. It has no timer, so it needs no disposal.</summary>
    public CancellationTokenSource Cancellation { get; } = new();

    public TaskCompletionSource Ended { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>The wait that all later callers share, or null before the first.</summary>
    public Task? LimitedWait { get; set; }

    /// <summary>The callers that still wait for the value.</summary>
    public int Waiters { get; set; }

    /// <summary>The calls into Microsoft's cache that have not ended. They continue after their callers have canceled.</summary>
    public int Loads { get; set; }

    public bool IsAbandoned { get; set; }

    /// <summary>Whether the key was invalidated during the fill.</summary>
    public bool IsStale
    {
        get => _isStale;
        set => _isStale = value;
    }
}
