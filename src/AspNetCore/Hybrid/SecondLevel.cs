using System.Collections.Concurrent;
using Membership.AspNetCore.Caching;
using Membership.Client;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;

namespace Membership.AspNetCore.Hybrid;

/// <summary>Reads and writes the entries of the second level, in place of Microsoft's cache. Thread-safe.</summary>
/// <remarks>The <c>Try</c> methods log a cache failure instead of throwing, so that reads continue without the cache.</remarks>
/// <param name="services">Supplies the serializers.</param>
internal sealed partial class SecondLevel(
    IDistributedCache cache, LocalIndex index, HybridCacheOptions options, IServiceProvider services, TimeProvider time, ILogger logger)
    : IDisposable
{
    private static readonly TimeSpan DefaultLifetime = TimeSpan.FromMinutes(5);
    private static readonly TimeSpan LifetimeMax = TimeSpan.FromDays(36_500);
    private static readonly TimeSpan RetryInterval = TimeSpan.FromSeconds(1);

    private readonly RemovalTokens _tokens = new(cache);
    private readonly ConcurrentDictionary<Type, object> _serializers = new();
    private readonly SingleWorkerGate _emptyingGate = new(startsBusy: false);
    private long _doubts;
    private long _resolvedDoubts;
    private volatile bool _isDisposed;

    /// <summary>Tells different stores apart as far as possible. Two servers of one product look alike.</summary>
    public string Identity { get; } = cache is MembershipDistributedCache own ? $"@{own.Name}" : cache.GetType().Name;

    /// <summary>False while the second level may hold an entry whose removal has reached this instance.</summary>
    public bool IsTrusted => Volatile.Read(ref _resolvedDoubts) == Volatile.Read(ref _doubts);

    /// <summary>Stops reading the second level until all its entries have been invalidated, which this method begins.</summary>
    public void Distrust()
    {
        Interlocked.Increment(ref _doubts);
        if (_emptyingGate.SignalAndTryEnter()) _ = BackgroundWork.Start(EmptyAsync);
    }

    /// <summary>Returns whether a current entry exists, with its value, or null after a failure.</summary>
    public async ValueTask<(bool IsFound, T Value)?> TryReadAsync<T>(LocalEntry local, CancellationToken cancellationToken)
    {
        try
        {
            var stored = SecondLevelEntry.Decode(await cache.GetAsync(local.Key, cancellationToken).ConfigureAwait(false), out var bytes);
            if (stored is null || stored.Key != local.Key || stored.ExpiryTicks <= time.GetUtcNow().UtcTicks) return (false, default!);

            // A removal that arrives from now on finds the local entry. An earlier one has changed a token, or has ended the trust.
            index.AddTags(local, stored.Tags);
            bool isCurrent = IsTrusted
                && await _tokens.AreCurrentAsync(stored.Tokens, stored.Tags, local.Key, cancellationToken).ConfigureAwait(false);
            if (!isCurrent) return (false, default!);   // No caller uses the value of a miss.
            local.ExpiryTicks = stored.ExpiryTicks;
            return (true, GetSerializer<T>().Deserialize(bytes));
        }
        catch (Exception failure) when (!cancellationToken.IsCancellationRequested)
        {
            LogBypassed(logger, failure.Message);
            return null;
        }
    }

    /// <summary>Call this before a factory, and pass the result to <see cref="TryStoreAsync"/>. Returns null after a failure.</summary>
    public async Task<string[]?> TryCaptureAsync(
        string key, string[] tags, HybridCacheEntryOptions? entry, CancellationToken cancellationToken)
    {
        try
        {
            return await _tokens.CaptureAsync(tags, key, GetLifetime(entry), cancellationToken).ConfigureAwait(false);
        }
        catch (Exception failure) when (!cancellationToken.IsCancellationRequested)
        {
            LogBypassed(logger, failure.Message);
            return null;
        }
    }

    /// <summary>Serializes the value before it returns. The task never fails.</summary>
    public async Task TryStoreAsync<T>(string key, T value, string[] tags, string[] tokens, HybridCacheEntryOptions? entry)
    {
        try
        {
            await WriteAsync(key, value, tags, tokens, GetLifetime(entry), CancellationToken.None).ConfigureAwait(false);
        }
        catch (Exception failure)
        {
            LogBypassed(logger, failure.Message);
        }
    }

    /// <summary>Writes the value of a set, after <see cref="RemoveAsync"/> has outdated the loads of its key.</summary>
    public async Task SetAsync<T>(string key, T value, string[] tags, HybridCacheEntryOptions? entry, CancellationToken cancellationToken)
    {
        string[] tokens = await _tokens.CaptureAsync(tags, null, GetLifetime(entry), cancellationToken).ConfigureAwait(false);
        await WriteAsync(key, value, tags, tokens, GetLifetime(entry), cancellationToken).ConfigureAwait(false);
    }

    public Task RemoveAsync(Removal removal, CancellationToken cancellationToken) => Task.WhenAll(
        removal.Keys.Select(key => cache.RemoveAsync(key, cancellationToken)).Append(_tokens.RemoveAsync(removal, cancellationToken)));

    public void Dispose() => _isDisposed = true;

    private TimeSpan GetLifetime(HybridCacheEntryOptions? entry) =>
        (entry?.Expiration ?? options.DefaultEntryOptions?.Expiration ?? DefaultLifetime) is var lifetime && lifetime < LifetimeMax
            ? lifetime
            : LifetimeMax;

    private Task WriteAsync<T>(string key, T value, string[] tags, string[] tokens, TimeSpan lifetime, CancellationToken cancellationToken)
    {
        byte[] encoded = new SecondLevelEntry(key, tags, tokens, (time.GetUtcNow() + lifetime).UtcTicks)
            .Encode(value, GetSerializer<T>(), options.MaximumPayloadBytes);
        return cache.SetAsync(key, encoded, new() { AbsoluteExpirationRelativeToNow = lifetime }, cancellationToken);
    }

    /// <summary>As in Microsoft's cache, a serializer of the type precedes the factories, of which the last registered is first.</summary>
    private IHybridCacheSerializer<T> GetSerializer<T>() => (IHybridCacheSerializer<T>)_serializers.GetOrAdd(
        typeof(T),
        static (_, provider) => provider.GetService<IHybridCacheSerializer<T>>()
            ?? provider.GetServices<IHybridCacheSerializerFactory>().Reverse()
                .Select(static factory => factory.TryCreateSerializer<T>(out var created) ? created : null)
                .FirstOrDefault(static created => created is not null)
            ?? throw new InvalidOperationException($"No serializer is registered for {typeof(T).Name}."),
        services);

    private async Task EmptyAsync()
    {
        long round;
        do
        {
            round = _emptyingGate.BeginRound();
            long doubts = Volatile.Read(ref _doubts);
            for (int attempt = 0; !_isDisposed && !await TryEmptyAsync(attempt).ConfigureAwait(false); attempt++)
                await Task.Delay(RetryInterval, TimeProvider.System).ConfigureAwait(false);
            if (!_isDisposed) Volatile.Write(ref _resolvedDoubts, doubts);
        }
        while (!_emptyingGate.TryReturnToIdle(round));
    }

    private async Task<bool> TryEmptyAsync(int attempt)
    {
        try
        {
            await _tokens.RemoveAsync(Removal.Everything, CancellationToken.None).ConfigureAwait(false);
            return true;
        }
        catch (Exception failure)
        {
            if (attempt == 0) LogNotEmptied(logger, failure.Message);
            return false;
        }
    }

    [LoggerMessage(EventId = 8312, Level = LogLevel.Warning, Message =
        "The second-level cache may hold removed entries. This instance does not use it until it can invalidate them. {Cause}")]
    private static partial void LogNotEmptied(ILogger logger, string cause);

    [LoggerMessage(EventId = 8314, Level = LogLevel.Warning, Message = "A read went on without the second-level cache. {Cause}")]
    private static partial void LogBypassed(ILogger logger, string cause);
}
