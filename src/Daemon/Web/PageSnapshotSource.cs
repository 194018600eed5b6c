using Membership.Daemon.Resources;
using Membership.Daemon.Views;
using Membership.V1;
using Membership.Web;

namespace Membership.Daemon.Web;

/// <summary>
/// Provides the current cluster snapshot for the web page. Concurrent readers share one snapshot, so many readers cost no more than one.
/// </summary>
/// <param name="node">The local node.</param>
/// <param name="status">Queries the cluster status.</param>
/// <param name="feed">Provides the resource state.</param>
/// <param name="json">Serializes the snapshot.</param>
/// <param name="getChangeCount">
/// Returns a change counter. While the counter is unchanged, the cached snapshot is reused and the ring thread gets only a liveness check.
/// </param>
internal sealed class PageSnapshotSource(
    DaemonContext node,
    Func<CancellationToken, Task<GetStatusResponse>> status,
    ResourceOutputRouter feed,
    WebPageJsonSerializer json,
    Func<int> getChangeCount)
{
    private const string Stalled = "stalled";

    private static readonly TimeSpan SnapshotReuseWindow = TimeSpan.FromMilliseconds(400);

    /// <summary>The maximum age of a cached snapshot. The limit reveals problems that get worse merely because time passes.</summary>
    private static readonly TimeSpan CacheMaxAge = TimeSpan.FromSeconds(10);

    private static readonly TimeSpan LivenessTimeout = TimeSpan.FromSeconds(1);

    private readonly Lock _gate = new();
    private readonly ResourceStateMapper _resources = new(node.CurrentConfiguration, node.QuorumFormatter, node.QuorumHistory);
    private Task<PageSnapshot>? _last;
    private long _lastReadAt;
    private CachedStatus? _cached;

    /// <summary>The JSON that is sent to the web page.</summary>
    /// <param name="StateJson">The cluster state, which changes only when something happens in the cluster.</param>
    /// <param name="DurationsJson">The current time and the node durations, which change on every read.</param>
    /// <param name="IsAlive">True if the ring thread has just responded. Otherwise the whole snapshot is stale.</param>
    public sealed record PageSnapshot(string StateJson, string DurationsJson, bool IsAlive);

    /// <summary>A counter that changes when callers should fetch a new snapshot.</summary>
    public int ChangeCount => getChangeCount();

    /// <summary>Returns the current snapshot. Reuses a read that is in progress or very recent.</summary>
    public Task<PageSnapshot> GetSnapshotAsync()
    {
        lock (_gate)
        {
            if (_last is { IsFaulted: false } last
                && (!last.IsCompleted || TimeProvider.System.GetElapsedTime(_lastReadAt) < SnapshotReuseWindow))
                return last;
            _lastReadAt = TimeProvider.System.GetTimestamp();
            return _last = ReadAsync();
        }
    }

    /// <summary>The result of the last full status query, with its timestamp and the change counter at that time.</summary>
    private sealed record CachedStatus(GetStatusResponse Status, string StateJson, long At, int ChangeCount);

    private async Task<PageSnapshot> ReadAsync()
    {
        var count = getChangeCount();
        if (_cached is { } last && last.ChangeCount == count && TimeProvider.System.GetElapsedTime(last.At) is var age && age < CacheMaxAge
            && await IsRingThreadRespondingAsync())
            return new PageSnapshot(
                last.StateJson, WebPageJsonSerializer.SerializeDurations(last.Status, age, TimeProvider.System.GetUtcNow()), IsAlive: true);
        var at = TimeProvider.System.GetTimestamp();
        var now = await status(CancellationToken.None);   // not cancellable, because other readers may share this query
        var resources = feed.StateHistory.Current is { } known ? _resources.ToProto(known) : new ResourceTable();
        var quorum = node.QuorumHistory.Current is { } quorumState ? node.QuorumFormatter.ToProto(quorumState) : null;
        var isAlive = now.RingState != Stalled;
        var cached = new CachedStatus(now, json.SerializeSnapshot(now, resources, quorum), at, count);
        _cached = isAlive ? cached : null;
        return new PageSnapshot(
            cached.StateJson, WebPageJsonSerializer.SerializeDurations(now, TimeSpan.Zero, TimeProvider.System.GetUtcNow()), isAlive);
    }

    private async Task<bool> IsRingThreadRespondingAsync()
    {
        try
        {
            return await node.Host.QueryAsync(static _ => true, CancellationToken.None).WaitAsync(LivenessTimeout, TimeProvider.System);
        }
        catch (TimeoutException)
        {
            return false;
        }
    }
}
