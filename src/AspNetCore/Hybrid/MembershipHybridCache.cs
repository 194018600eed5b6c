using System.Diagnostics.Metrics;
using Membership.AspNetCore.Messaging;
using Membership.Client;
using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.Caching.Memory;
using Microsoft.Extensions.Logging;
using Flags = Microsoft.Extensions.Caching.Hybrid.HybridCacheEntryFlags;

namespace Membership.AspNetCore.Hybrid;

/// <summary>Decorates Microsoft's cache, so that each set and removal reaches the local caches of all instances.</summary>
internal sealed class MembershipHybridCache : HybridCache, IAsyncDisposable
{
    private static readonly HybridCacheEntryOptions LocalReadOnly =
        new() { Flags = Flags.DisableUnderlyingData | Flags.DisableDistributedCache | Flags.DisableLocalCacheWrite };
    private static readonly Counter<long> Bypasses = ClientTelemetry.Meter.CreateCounter<long>(
        "membership.hybrid_cache.bypasses", "{read}", "Reads that used no cache because it may have held an invalidated value, by group.");

    private readonly HybridCache _inner;
    private readonly IMemoryCache _memory;
    private readonly Flags _defaultFlags;
    private readonly bool _hasSecondLevel;
    private readonly FillTracker _fills;
    private readonly CacheInvalidator _invalidator;

    public MembershipHybridCache(
        MembershipClient client, string name, HybridCache inner, IMemoryCache memory, Flags defaultFlags, bool hasSecondLevel,
        TimeProvider wallClock, ILogger logger)
    {
        (_inner, _memory, _defaultFlags, _hasSecondLevel) = (inner, memory, defaultFlags, hasSecondLevel);
        _fills = new FillTracker(memory, wallClock);
        _invalidator = new CacheInvalidator(client, name, inner, memory, _fills, wallClock, logger);
        Lease = new LocalCacheLease(Group);
    }

    public InstanceGroup Group => _invalidator.Group;

    public LocalCacheLease Lease { get; }

    public override ValueTask<T> GetOrCreateAsync<TState, T>(
        string key, TState state, Func<TState, CancellationToken, ValueTask<T>> factory, HybridCacheEntryOptions? options = null,
        IEnumerable<string>? tags = null, CancellationToken cancellationToken = default)
    {
        cancellationToken.ThrowIfCancellationRequested();
        var flags = options?.Flags ?? _defaultFlags;
        // Microsoft's cache logs an empty key, and calls the factory.
        if (string.IsNullOrEmpty(key)) return _inner.GetOrCreateAsync(key, state, factory, options, tags, cancellationToken);
        if ((flags & Flags.DisableLocalCacheRead) == 0 && Lease.Check() && !_fills.IsStale(key) && _memory.TryGetValue(key, out _))
        {
            // A hit takes no lock. A miss yields the default value, so a cached default value takes the slower path too.
            var local = _inner.GetOrCreateAsync(key, state, factory, LocalReadOnly, tags: null, CancellationToken.None);
            if (local.IsCompletedSuccessfully && local.Result is { } value && !EqualityComparer<T>.Default.Equals(value, default))
                return new ValueTask<T>(value);
        }
        return FillAsync(key, state, factory, options, flags, tags?.ToArray() ?? [], cancellationToken);
    }

    public override async ValueTask SetAsync<T>(
        string key, T value, HybridCacheEntryOptions? options = null, IEnumerable<string>? tags = null,
        CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(key);
        await ChangeAsync(InvalidationKind.Keys, [key], SetLocallyAsync, cancellationToken).ConfigureAwait(false);

        async ValueTask SetLocallyAsync(string key)
        {
            _fills.InvalidateKey(key);
            _memory.Remove(key);   // The options may disable the local write.

            // Microsoft's cache only logs a write that the second level refuses, and the other instances would load the old value again.
            bool writesSecondLevel = _hasSecondLevel && ((options?.Flags ?? _defaultFlags) & Flags.DisableDistributedCacheWrite) == 0;
            if (writesSecondLevel) await _inner.RemoveAsync(key, cancellationToken).ConfigureAwait(false);
            await _inner.SetAsync(key, value, options, tags, cancellationToken).ConfigureAwait(false);
            _fills.InvalidateKey(key);
        }
    }

    public override ValueTask RemoveAsync(string key, CancellationToken cancellationToken = default) =>
        RemoveAsync([key], cancellationToken);

    public override ValueTask RemoveAsync(IEnumerable<string> keys, CancellationToken cancellationToken = default)
    {
        string[] all = keys?.ToArray() ?? [];
        foreach (string key in all) ArgumentNullException.ThrowIfNull(key, nameof(keys));
        return ChangeAsync(InvalidationKind.Keys, all, RemoveLocallyAsync, cancellationToken);

        async ValueTask RemoveLocallyAsync(string key)
        {
            _fills.InvalidateKey(key);
            await _inner.RemoveAsync(key, cancellationToken).ConfigureAwait(false);
            // A read may have copied the old value from the second level in the meantime.
            _fills.InvalidateKey(key);
            _memory.Remove(key);
        }
    }

    public override ValueTask RemoveByTagAsync(string tag, CancellationToken cancellationToken = default) =>
        RemoveByTagAsync([tag], cancellationToken);

    public override ValueTask RemoveByTagAsync(IEnumerable<string> tags, CancellationToken cancellationToken = default)
    {
        string[] all = tags?.Where(static tag => !string.IsNullOrWhiteSpace(tag)).ToArray() ?? [];
        return ChangeAsync(InvalidationKind.Tags, all, RemoveLocallyAsync, cancellationToken);

        ValueTask RemoveLocallyAsync(string tag)
        {
            _fills.InvalidateTag(tag);
            return _inner.RemoveByTagAsync(tag, cancellationToken);
        }
    }

    public ValueTask DisposeAsync() => _invalidator.DisposeAsync();

    private static HybridCacheEntryOptions WithFlags(HybridCacheEntryOptions? options, Flags flags) =>
        new() { Expiration = options?.Expiration, LocalCacheExpiration = options?.LocalCacheExpiration, Flags = flags };

    private void CountBypass() => Bypasses.Add(1, new KeyValuePair<string, object?>("group", Group.Name));

    private async ValueTask ChangeAsync(
        InvalidationKind kind, string[] names, Func<string, ValueTask> change, CancellationToken cancellationToken)
    {
        if (names.Length == 0) return;
        await Group.Started.WaitAsync(cancellationToken).ConfigureAwait(false);
        // The first announcement keeps running factories from writing to the second level after the change.
        if (_hasSecondLevel && kind is InvalidationKind.Keys)
            await _invalidator.AnnounceAsync(kind, names).WaitAsync(cancellationToken).ConfigureAwait(false);
        try
        {
            // One failure of the second level must not keep the other names in the local cache.
            await Task.WhenAll(names.Select(name => change(name).AsTask())).ConfigureAwait(false);
        }
        finally
        {
            await _invalidator.AnnounceAsync(kind, names).WaitAsync(cancellationToken).ConfigureAwait(false);
        }
    }

    private async ValueTask<T> FillAsync<TState, T>(
        string key, TState state, Func<TState, CancellationToken, ValueTask<T>> factory, HybridCacheEntryOptions? options, Flags flags,
        string[] tags, CancellationToken cancellationToken)
    {
        await Group.Started.WaitAsync(cancellationToken).ConfigureAwait(false);
        if (!await Lease.AcquireAsync(cancellationToken).ConfigureAwait(false))
        {
            // The second level is bypassed too, because its entries are checked against this instance's memory of removed tags.
            flags |= Flags.DisableLocalCache | Flags.DisableDistributedCache;
            CountBypass();
        }
        // A caller that only peeks gets a miss, as the default value, instead of waiting for a factory.
        if ((flags & Flags.DisableUnderlyingData) != 0 && _fills.IsStale(key)) return default!;

        if (await _fills.JoinAsync(key, tags, cancellationToken).ConfigureAwait(false) is not { } fill)
        {
            // Microsoft's cache would let this caller join the factory that hangs.
            CountBypass();
            return (flags & Flags.DisableUnderlyingData) != 0 ? default! : await factory(state, cancellationToken).ConfigureAwait(false);
        }
        var load = LoadAsync(fill, CreateAsync, options, flags, tags).IgnoreFailureIfAbandoned();
        try
        {
            return await load.WaitAsync(cancellationToken).ConfigureAwait(false);
        }
        finally
        {
            _fills.StopWaiting(fill, isCanceled: !load.IsCompleted);
        }

        async ValueTask<T> CreateAsync()
        {
            // The caller must be able to cancel a factory that blocks.
            if (cancellationToken.CanBeCanceled) await Task.CompletedTask.ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
            return await factory(state, fill.Cancellation.Token).ConfigureAwait(false);
        }
    }

    // Microsoft's cache gets no cancellation token, so that this method ends only after the value was stored. It would write to the
    // second level in the background, where nothing could withhold a stale value, so this method writes it.
    private async Task<T> LoadAsync<T>(
        CacheFill fill, Func<ValueTask<T>> create, HybridCacheEntryOptions? options, Flags flags, string[] tags)
    {
        bool isStoring = false;
        try
        {
            bool isCreator = false;
            var value = await _inner.GetOrCreateAsync(
                fill.Key,
                _ =>
                {
                    isCreator = true;
                    return create();
                },
                WithFlags(options, flags | Flags.DisableDistributedCacheWrite), tags).ConfigureAwait(false);
            isStoring = isCreator && _hasSecondLevel && (flags & Flags.DisableDistributedCacheWrite) == 0 && !fill.IsStale;
            if (isStoring) _ = StoreAsync(fill, value, WithFlags(options, flags | Flags.DisableLocalCacheWrite), tags);
            return value;
        }
        finally
        {
            if (!isStoring) _fills.EndLoad(fill);
        }
    }

    /// <summary>The caller already has the value, so a slow second level delays no read. The fill lasts as long as the write.</summary>
    private async Task StoreAsync<T>(CacheFill fill, T value, HybridCacheEntryOptions options, string[] tags)
    {
        try
        {
            await _inner.SetAsync(fill.Key, value, options, tags).ConfigureAwait(false);
            if (fill.IsStale) await _invalidator.RetractAsync(fill.Key).ConfigureAwait(false);
        }
        catch (Exception failure)
        {
            BackgroundWork.ReportFailure(failure);
        }
        finally
        {
            _fills.EndLoad(fill);
        }
    }
}
