using System.Diagnostics.Metrics;
using Membership.AspNetCore.Messaging;
using Membership.Client;
using Microsoft.Extensions.Caching.Hybrid;
using Flags = Microsoft.Extensions.Caching.Hybrid.HybridCacheEntryFlags;

namespace Membership.AspNetCore.Hybrid;

/// <summary>Decorates Microsoft's cache, so that each set and removal reaches the local caches of all instances.</summary>
/// <param name="inner">Holds the local values and joins concurrent loads. It gets neither tags nor the second level.</param>
internal sealed class MembershipHybridCache(
    HybridCache inner, HybridCacheOptions settings, LocalIndex index, SecondLevel? secondLevel, CacheInvalidator invalidator)
    : HybridCache, IAsyncDisposable, IDisposable
{
    private static readonly HybridCacheEntryOptions LocalReadOnly =
        new() { Flags = Flags.DisableUnderlyingData | Flags.DisableDistributedCache | Flags.DisableLocalCacheWrite };
    private static readonly Counter<long> Bypasses = ClientTelemetry.Meter.CreateCounter<long>(
        "membership.hybrid_cache.bypasses", "{read}", "Reads that used no cache because it may have held an invalidated value, by group.");

    public InstanceGroup Group => invalidator.Group;

    public LocalCacheLease Lease { get; } = new(invalidator.Group);

    public override ValueTask<T> GetOrCreateAsync<TState, T>(
        string key, TState state, Func<TState, CancellationToken, ValueTask<T>> factory, HybridCacheEntryOptions? options = null,
        IEnumerable<string>? tags = null, CancellationToken cancellationToken = default)
    {
        cancellationToken.ThrowIfCancellationRequested();
        var flags = GetFlags(options);
        if (!IsValid(key))   // Microsoft's cache logs such a key, and calls the factory.
            return inner.GetOrCreateAsync(key, state, factory, ToLocal(options, flags | Flags.DisableLocalCache), null, cancellationToken);
        if ((flags & Flags.DisableLocalCacheRead) == 0 && Lease.Check() && index.FindStored(key) is { } entry)
        {
            // A hit takes no lock. A miss yields the default value, so a cached default value takes the slower path too.
            var local = inner.GetOrCreateAsync(entry.Id, state, factory, LocalReadOnly, tags: null, CancellationToken.None);
            if (local.IsCompletedSuccessfully && local.Result is { } value && !EqualityComparer<T>.Default.Equals(value, default))
                return new ValueTask<T>(value);
        }
        return LoadAsync(key, canceled => factory(state, canceled), options, flags, SelectTags(tags), cancellationToken);
    }

    public override async ValueTask SetAsync<T>(
        string key, T value, HybridCacheEntryOptions? options = null, IEnumerable<string>? tags = null,
        CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(key);
        if (!IsValid(key)) return;   // No read finds such a key.
        var (flags, entry, allTags) = (GetFlags(options), new LocalEntry(key), SelectTags(tags));
        await Group.Started.WaitAsync(cancellationToken).ConfigureAwait(false);
        await inner.SetAsync(entry.Id, value, ToLocal(options, flags), null, cancellationToken).ConfigureAwait(false);
        index.Add(entry, allTags);
        var written = (flags & Flags.DisableDistributedCacheWrite) == 0 ? secondLevel : null;
        await ChangeAsync(
            new Removal([key], []), written, (entry, level => level.SetAsync(key, value, allTags, options, cancellationToken)),
            cancellationToken).ConfigureAwait(false);
    }

    public override ValueTask RemoveAsync(string key, CancellationToken cancellationToken = default) =>
        RemoveAsync([key], cancellationToken);

    public override ValueTask RemoveAsync(IEnumerable<string> keys, CancellationToken cancellationToken = default)
    {
        string[] all = keys?.ToArray() ?? [];
        foreach (string key in all) ArgumentNullException.ThrowIfNull(key, nameof(keys));
        return ChangeAsync(new Removal(Array.FindAll(all, IsValid), []), secondLevel, null, cancellationToken);
    }

    public override ValueTask RemoveByTagAsync(string tag, CancellationToken cancellationToken = default) =>
        RemoveByTagAsync([tag], cancellationToken);

    public override ValueTask RemoveByTagAsync(IEnumerable<string> tags, CancellationToken cancellationToken = default) =>
        ChangeAsync(new Removal([], SelectTags(tags)), secondLevel, null, cancellationToken);

    public ValueTask DisposeAsync()
    {
        secondLevel?.Dispose();
        return invalidator.DisposeAsync();
    }

    /// <summary>A service provider that is disposed synchronously refuses services that have only <see cref="DisposeAsync"/>.</summary>
    public void Dispose() => DisposeAsync().AsTask().GetAwaiter().GetResult();

    private static string[] SelectTags(IEnumerable<string>? tags) =>
        tags?.Where(static tag => !string.IsNullOrWhiteSpace(tag)).Distinct().ToArray() ?? [];

    private static HybridCacheEntryOptions ToLocal(HybridCacheEntryOptions? options, Flags flags) => new()
    {
        Expiration = options?.Expiration,
        LocalCacheExpiration = options?.LocalCacheExpiration,
        Flags = flags | Flags.DisableDistributedCache,
    };

    private Flags GetFlags(HybridCacheEntryOptions? options) => options?.Flags ?? settings.DefaultEntryOptions?.Flags ?? Flags.None;

    /// <summary>The rule of Microsoft's cache, which sees only the ids.</summary>
    private bool IsValid(string? key) =>
        !string.IsNullOrWhiteSpace(key) && key.Length <= settings.MaximumKeyLength && !key.AsSpan().ContainsAnyInRange('\0', '\x1f');

    /// <summary>Changes the second level first, so that an instance that has dropped its local entry cannot copy the old one.</summary>
    /// <param name="set">The local entry of a set, and the write of its value to the second level.</param>
    private async ValueTask ChangeAsync(
        Removal removal, SecondLevel? level, (LocalEntry Entry, Func<SecondLevel, Task> Write)? set, CancellationToken cancellationToken)
    {
        if (removal is { Keys: [], Tags: [] }) return;
        await ChangeEverywhereAsync().IgnoreFailureIfAbandoned().WaitAsync(cancellationToken).ConfigureAwait(false);

        // A caller that cancels only stops waiting, because half a removal would leave stale entries.
        async Task ChangeEverywhereAsync()
        {
            var (kind, spared) = (InvalidationKind.NotRemoved, (LocalEntry?)null);
            try
            {
                if (level is not null) await level.RemoveAsync(removal, CancellationToken.None).ConfigureAwait(false);
                kind = InvalidationKind.Removed;
                if (level is not null && set?.Write is { } write) await write(level).ConfigureAwait(false);
                spared = set?.Entry;
            }
            finally
            {
                if (kind is InvalidationKind.NotRemoved) level?.Distrust();
                index.Remove(removal, spared);
                await invalidator.AnnounceAsync(kind, removal).ConfigureAwait(false);
            }
        }
    }

    private async ValueTask<T> LoadAsync<T>(
        string key, Func<CancellationToken, ValueTask<T>> factory, HybridCacheEntryOptions? options, Flags flags, string[] tags,
        CancellationToken cancellationToken)
    {
        await Group.Started.WaitAsync(cancellationToken).ConfigureAwait(false);
        if (!await Lease.AcquireAsync(cancellationToken).ConfigureAwait(false))
        {
            flags |= Flags.DisableLocalCache | Flags.DisableDistributedCache;
            Bypasses.Add(1, new KeyValuePair<string, object?>("group", Group.Name));
        }
        var level = secondLevel is { IsTrusted: true } ? secondLevel : null;
        var read = (flags & Flags.DisableDistributedCacheRead) == 0 ? level : null;
        var written = (flags & Flags.DisableDistributedCacheWrite) == 0 ? level : null;
        var (entry, local, context) = (index.BeginLoad(key, tags), ToLocal(options, flags), ExecutionContext.Capture());
        try
        {
            // Microsoft's cache calls no factory for a caller that only peeks.
            if ((flags & Flags.DisableUnderlyingData) != 0 && read is not null
                && ((flags & Flags.DisableLocalCacheRead) != 0 || index.FindStored(key) != entry)
                && await read.TryReadAsync<T>(entry, cancellationToken).ConfigureAwait(false) is (true, var peeked))
            {
                var copy = ToLocal(options, flags & ~Flags.DisableUnderlyingData);
                await inner.SetAsync(entry.Id, peeked, copy, null, cancellationToken).ConfigureAwait(false);
                return peeked;
            }
            return await inner.GetOrCreateAsync(entry.Id, CreateAsync, local, null, cancellationToken).ConfigureAwait(false);
        }
        finally
        {
            index.EndLoad(entry);
        }

        async ValueTask<T> CreateAsync(CancellationToken canceled)
        {
            if (context is not null) ExecutionContext.Restore(context);   // Microsoft's cache drops it if the caller can cancel.
            var found = read is null ? (false, default!) : await read.TryReadAsync<T>(entry, canceled).ConfigureAwait(false);
            if (found is (true, var stored)) return stored;
            string[]? tokens = found is null || written is null
                ? null
                : await written.TryCaptureAsync(key, tags, options, canceled).ConfigureAwait(false);
            var value = await factory(canceled).ConfigureAwait(false);

            // The caller does not wait for the write, so a slow second level delays no read.
            if (tokens is not null && !entry.IsRemoved) _ = written?.TryStoreAsync(key, value, tags, tokens, options);
            return value;
        }
    }
}
