using System.Buffers;
using Membership.Client;
using Microsoft.Extensions.Caching.Distributed;

namespace Membership.AspNetCore.Caching;

/// <summary>Implements the blocking and the asynchronous methods of a distributed cache on its local replica.</summary>
internal sealed class MembershipDistributedCache(CacheReplica replica, TimeProvider time) : IBufferDistributedCache
{
    public string Name => replica.Name;

    public byte[]? Get(string key) => Copy(Read(key));

    public async Task<byte[]?> GetAsync(string key, CancellationToken token = default) =>
        Copy(await ReadAsync(key, token).ConfigureAwait(false));

    public bool TryGet(string key, IBufferWriter<byte> destination) => TryCopy(Read(key), destination);

    public async ValueTask<bool> TryGetAsync(string key, IBufferWriter<byte> destination, CancellationToken token = default) =>
        TryCopy(await ReadAsync(key, token).ConfigureAwait(false), destination);

    public void Set(string key, byte[] value, DistributedCacheEntryOptions options) => Set(key, ToSequence(value), options);

    public Task SetAsync(string key, byte[] value, DistributedCacheEntryOptions options, CancellationToken token = default) =>
        SetAsync(key, ToSequence(value), options, token).AsTask();

    public void Set(string key, ReadOnlySequence<byte> value, DistributedCacheEntryOptions options) =>
        Write(key, () => replica.SetAsync(key, value, GetLifetime(options)));

    public ValueTask SetAsync(
        string key, ReadOnlySequence<byte> value, DistributedCacheEntryOptions options, CancellationToken token = default) =>
        new(WriteAsync(key, () => replica.SetAsync(key, value, GetLifetime(options)), token));

    public void Remove(string key) => Write(key, () => replica.RemoveAsync(key));

    public Task RemoveAsync(string key, CancellationToken token = default) => WriteAsync(key, () => replica.RemoveAsync(key), token);

    /// <summary>Never waits, because the session middleware calls it for every request, also for those that use no session.</summary>
    public void Refresh(string key) => replica.Refresh(key ?? throw new ArgumentNullException(nameof(key)));

    public Task RefreshAsync(string key, CancellationToken token = default)
    {
        if (token.IsCancellationRequested) return Task.FromCanceled(token);
        Refresh(key);
        return Task.CompletedTask;
    }

    private static ReadOnlySequence<byte> ToSequence(byte[] value) => new(value ?? throw new ArgumentNullException(nameof(value)));

    private static byte[]? Copy(byte[]? stored) => stored?.AsSpan().ToArray();

    private static bool TryCopy(byte[]? stored, IBufferWriter<byte> destination)
    {
        ArgumentNullException.ThrowIfNull(destination);
        if (stored is not null) destination.Write(stored);
        return stored is not null;
    }

    private static void ThrowIfIncomplete(bool isApplied)
    {
        if (isApplied) return;
        throw ReplicatedWriteException.NotApplied(
            MembershipReason.NotPossibleNow, "A part of the large value was lost or evicted before its last part arrived.");
    }

    /// <summary>Waits for an operation, which goes on if the caller cancels. Throws its exception.</summary>
    private static async Task WaitAsync(Task operation, CancellationToken token)
    {
        await operation.WaitAsync(token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (!operation.IsCompletedSuccessfully)
        {
            _ = ObserveAsync(operation);

            // Calls time out together on one thread, which no caller may keep.
            await Task.CompletedTask.ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
            token.ThrowIfCancellationRequested();
        }
        await operation.ConfigureAwait(false);

        static async Task ObserveAsync(Task failing) => await failing.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    private CacheLifetime GetLifetime(DistributedCacheEntryOptions options)
    {
        ArgumentNullException.ThrowIfNull(options);
        var untilAbsolute = options.AbsoluteExpiration - time.GetUtcNow();
        if (untilAbsolute <= TimeSpan.Zero)
            throw new ArgumentOutOfRangeException(nameof(options), options.AbsoluteExpiration, "The absolute expiration has passed.");
        return new(options.AbsoluteExpirationRelativeToNow ?? untilAbsolute ?? TimeSpan.MaxValue, options.SlidingExpiration ?? default);
    }

    private byte[]? Read(string key)
    {
        ArgumentNullException.ThrowIfNull(key);
        try
        {
            var fresh = replica.WaitUntilFreshAsync(key);
            if (!fresh.IsCompletedSuccessfully) BlockingWait.Wait(fresh.AsTask());
            return replica.Read(key);
        }
        catch (Exception failure) when (Explain(failure, isWrite: false, CancellationToken.None) is { } explained)
        {
            throw explained;
        }
    }

    private async ValueTask<byte[]?> ReadAsync(string key, CancellationToken token)
    {
        ArgumentNullException.ThrowIfNull(key);
        token.ThrowIfCancellationRequested();
        try
        {
            var fresh = replica.WaitUntilFreshAsync(key);
            if (!fresh.IsCompletedSuccessfully) await WaitAsync(fresh.AsTask(), token).ConfigureAwait(false);
            return replica.Read(key);
        }
        catch (Exception failure) when (Explain(failure, isWrite: false, token) is { } explained)
        {
            throw explained;
        }
    }

    private void Write(string key, Func<Task<bool>> start)
    {
        ArgumentNullException.ThrowIfNull(key);
        try
        {
            var write = start();
            BlockingWait.Wait(write);
            ThrowIfIncomplete(write.GetAwaiter().GetResult());
        }
        catch (Exception failure) when (Explain(failure, isWrite: true, CancellationToken.None) is { } explained)
        {
            throw explained;
        }
    }

    private async Task WriteAsync(string key, Func<Task<bool>> start, CancellationToken token)
    {
        ArgumentNullException.ThrowIfNull(key);
        token.ThrowIfCancellationRequested();
        try
        {
            var write = start();
            await WaitAsync(write, token).ConfigureAwait(false);
            ThrowIfIncomplete(await write.ConfigureAwait(false));
        }
        catch (Exception failure) when (Explain(failure, isWrite: true, token) is { } explained)
        {
            throw explained;
        }
    }

    /// <summary>Counts a failure, and returns the exception that replaces it, if any.</summary>
    private MembershipException? Explain(Exception failure, bool isWrite, CancellationToken token)
    {
        if (failure is MembershipException known) replica.Report(known);
        return failure is OperationCanceledException && !token.IsCancellationRequested ? replica.ReportTimeout(isWrite) : null;
    }
}
