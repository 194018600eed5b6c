using Membership.Daemon.Resources;
using Membership.Daemon.Views;
using Membership.V1;

namespace Membership.Daemon.Browser;

/// <summary>Provides the current cluster snapshot for the web page. Concurrent readers share one snapshot, so many readers cost no more than one.</summary>
/// <param name="node">The local node.</param>
/// <param name="status">Queries the cluster status.</param>
/// <param name="feed">Provides the resource state.</param>
/// <param name="json">Serializes the snapshot.</param>
/// <param name="changes">Returns a change counter. While the counter is unchanged, the cached snapshot is reused and the ring thread gets only a liveness check.</param>
internal sealed class PictureSource(NodeHere node, Func<CancellationToken, Task<GetStatusResponse>> status, ResourceFeed feed, PictureJson json, Func<int> changes)
{
    private const string Stalled = "stalled";

    private static readonly TimeSpan Fresh = TimeSpan.FromMilliseconds(400);

    /// <summary>The maximum age of a cached snapshot. The limit reveals problems that get worse merely because time passes.</summary>
    private static readonly TimeSpan Idle = TimeSpan.FromSeconds(10);

    private static readonly TimeSpan AnswersWithin = TimeSpan.FromSeconds(1);

    private readonly Lock _gate = new();
    private readonly ProtoResources _resources = new(node.Current, node.Sentences, node.Verdicts);
    private Task<Shown>? _last;
    private long _taken;
    private Looked? _looked;

    /// <summary>The JSON that is sent to the web page.</summary>
    /// <param name="Picture">The cluster state, which changes only when something happens in the cluster.</param>
    /// <param name="Ages">The current time and the node durations, which change on every read.</param>
    /// <param name="IsAlive">True if the ring thread has just responded. Otherwise the whole snapshot is stale.</param>
    public sealed record Shown(string Picture, string Ages, bool IsAlive);

    /// <summary>A counter that changes when callers should fetch a new snapshot.</summary>
    public int Changes => changes();

    /// <summary>Returns the current snapshot. Reuses a read that is in progress or very recent.</summary>
    public Task<Shown> TakeAsync()
    {
        lock (_gate)
        {
            if (_last is { IsFaulted: false } last && (!last.IsCompleted || TimeProvider.System.GetElapsedTime(_taken) < Fresh)) return last;
            _taken = TimeProvider.System.GetTimestamp();
            return _last = ReadAsync();
        }
    }

    /// <summary>The result of the last full status query, with its timestamp and the change counter at that time.</summary>
    private sealed record Looked(GetStatusResponse Status, string Picture, long At, int Changes);

    private async Task<Shown> ReadAsync()
    {
        var count = changes();
        if (_looked is { } last && last.Changes == count && TimeProvider.System.GetElapsedTime(last.At) is var age && age < Idle && await IsAliveAsync()) return new Shown(last.Picture, PictureJson.Ages(last.Status, age, TimeProvider.System.GetUtcNow()), IsAlive: true);
        var at = TimeProvider.System.GetTimestamp();
        var now = await status(CancellationToken.None);   // not cancellable, because other readers may share this query
        var resources = feed.States.Current is { } known ? _resources.Of(known) : new ResourceTable();
        var quorum = node.Verdicts.Current is { } verdict ? node.Sentences.Of(verdict) : null;
        var isAlive = now.RingState != Stalled;
        var looked = new Looked(now, json.Of(now, resources, quorum), at, count);
        _looked = isAlive ? looked : null;
        return new Shown(looked.Picture, PictureJson.Ages(now, TimeSpan.Zero, TimeProvider.System.GetUtcNow()), isAlive);
    }

    private async Task<bool> IsAliveAsync()
    {
        try
        {
            return await node.Host.QueryAsync(static _ => true, CancellationToken.None).WaitAsync(AnswersWithin, TimeProvider.System);
        }
        catch (TimeoutException)
        {
            return false;
        }
    }
}
