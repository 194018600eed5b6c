using System.Buffers;
using Membership.Client;
using Membership.Client.Replicas;
using Microsoft.Extensions.Logging;

namespace Membership.AspNetCore.Caching;

/// <summary>This instance's copy of a distributed cache. It starts operations, and explains their failures. Thread-safe.</summary>
/// <remarks>The operations return the driver's own tasks, so that a caller can block on them without the thread pool.</remarks>
internal sealed class CacheReplica : IReplica, IDisposable
{
    private readonly StateDriver<CacheState, bool> _driver;
    private readonly CallDeadlines _deadlines;
    private readonly CacheMetrics _metrics;
    private readonly TimeSpan _timeout;
    private readonly long _sizeLimit;
    private volatile bool _wasSurplusAtTick;

    /// <param name="time">The clock of the entries. Timeouts use that of the client.</param>
    /// <param name="onLiveEvicted">Called under the replica's lock when an entry is evicted before its expiry. Must not throw.</param>
    public CacheReplica(
        MembershipClient client, string name, MembershipCacheOptions options, TimeProvider time, ILogger? logger, Action? onLiveEvicted)
    {
        (_timeout, _sizeLimit, _metrics) = (options.Timeout, options.SizeLimit, new CacheMetrics(name));
        _deadlines = new CallDeadlines(options.Timeout, client.Options.TimeProvider);
        var hooks = new StateHooks<CacheState>(
            CreateState, (source, _) => Task.FromResult(CreateState().Load(source)), static state => state.Schedule)
        {
            OnTickAsFirstReplica = RemoveExpired,
            KeyOf = CacheCommands.KeyOf,
        };
        var settings = new ReplicaOptions
        {
            AbandonAfter = options.AbandonAfter,
            MinimumReplicas = options.MinimumReplicas,
            OnStatusChanged = OnStatusChanged,
        };
        _driver = new StateDriver<CacheState, bool>(client, name, ReplicaService.WithLogging(settings, logger), awaitsDaemon: true, hooks)
        {
            OnPublished = _metrics.OnLoaded,
        };
        _driver.Start();

        CacheState CreateState() => new(time, isLive =>
        {
            _metrics.OnEvicted();
            if (isLive) onLiveEvicted?.Invoke();
        });
    }

    public string Name => _driver.Name;

    public ReplicaStatus Status => _driver.Status;

    /// <summary>Whether the list is full without this instance. The flag keeps the status's lock out of ordinary calls.</summary>
    private bool IsSurplus => _wasSurplusAtTick && Status.Phase == ReplicaPhase.TooManyReplicas;

    /// <summary>Waits until <see cref="Read"/> finds every write to a key that was acknowledged before this call.</summary>
    public ValueTask WaitUntilFreshAsync(string key) => _driver.WaitUntilFreshAsync(CacheCommands.Hash(key), BeginCall());

    /// <summary>Returns the stored array, which the caller must not change.</summary>
    public byte[]? Read(string key)
    {
        var entry = FindAndTouch(key);
        _metrics.OnRead(entry is not null);
        return entry?.Value;
    }

    /// <summary>Extends a sliding expiration in the background, without waiting for the cluster.</summary>
    public void Refresh(string key)
    {
        if (_driver.IsReadable) FindAndTouch(key);
    }

    /// <summary>Returns false if a part of a large value was lost.</summary>
    public Task<bool> SetAsync(string key, ReadOnlySequence<byte> value, CacheLifetime lifetime)
    {
        byte[][] commands = CacheCommands.Set(key, value, lifetime, _sizeLimit);
        var deadline = BeginCall();

        // The last command fails or finds a part missing if any of these has failed.
        foreach (byte[] part in commands.AsSpan(..^1)) _ = HasSucceededAsync(_driver.WriteAsync(part, deadline));
        return _driver.WriteAsync(commands[^1], deadline);
    }

    public Task<bool> RemoveAsync(string key) => _driver.WriteAsync(CacheCommands.Remove(key), BeginCall());

    /// <summary>Counts the failure of an operation, and returns it.</summary>
    public MembershipException Report(MembershipException failure)
    {
        _metrics.OnFailed(failure);
        return failure;
    }

    /// <summary>Returns the exception for an operation whose task was canceled.</summary>
    public MembershipException ReportTimeout(bool isWrite)
    {
        var (reason, cause) = _wasSurplusAtTick
            ? (MembershipReason.LimitReached, DescribeSurplus())
            : (MembershipReason.TimedOut, $"Cache {Name} has not answered within {_timeout.TotalSeconds:0.###} s. {Status.Description}");
        return Report(isWrite ? ReplicatedWriteException.InDoubt(reason, cause) : new MembershipException(reason, cause));
    }

    public Task WaitUntilReadyAsync(CancellationToken cancellationToken = default) => _driver.WaitUntilReadyAsync(cancellationToken);

    public Task SynchronizeAsync(CancellationToken cancellationToken = default) => _driver.SynchronizeAsync(cancellationToken);

    public async ValueTask DisposeAsync()
    {
        await _driver.DisposeAsync().ConfigureAwait(false);
        _metrics.Dispose();
    }

    /// <summary>A service provider that is disposed synchronously refuses services that have only <see cref="DisposeAsync"/>.</summary>
    public void Dispose() => DisposeAsync().AsTask().GetAwaiter().GetResult();

    /// <summary>Observes a write that no caller awaits. The driver counts its failure.</summary>
    private static async Task<bool> HasSucceededAsync(Task write)
    {
        await write.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return write.IsCompletedSuccessfully;
    }

    private CancellationToken BeginCall() => IsSurplus
        ? throw new MembershipException(MembershipReason.LimitReached, DescribeSurplus())
        : _deadlines.Begin();

    private string DescribeSurplus() =>
        $"Cache {Name} already has {ReplicaLimits.ReplicasMax} instances, which is the limit. This one can join when another has stopped.";

    private void OnStatusChanged(ReplicaStatus status)
    {
        _wasSurplusAtTick = status.Phase == ReplicaPhase.TooManyReplicas;
        if (_wasSurplusAtTick) _deadlines.ExpireAll();
    }

    private CacheEntry? FindAndTouch(string key)
    {
        var entry = _driver.Published.Find(key, out bool needsTouch);
        if (entry is not null && needsTouch && entry.TryBeginTouch()) _ = TouchAsync(entry);
        return entry;
    }

    /// <summary>The driver sends concurrent touches in one batch. After a failure, the next read tries again.</summary>
    private async Task TouchAsync(CacheEntry entry)
    {
        var write = _driver.WriteAsync(CacheCommands.Touch(entry.Key), CancellationToken.None);
        if (!await HasSucceededAsync(write).ConfigureAwait(false)) entry.OnTouchFailed();
    }

    private void RemoveExpired(CacheState state) => state.RemoveExpired(command => _driver.WriteAsync(command, CancellationToken.None));
}
