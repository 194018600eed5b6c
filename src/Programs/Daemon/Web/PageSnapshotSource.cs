using Membership.Daemon.Access;
using Membership.Daemon.Resources;
using Membership.Daemon.Views;
using Membership.V1;
using Membership.Web;

namespace Membership.Daemon.Web;

/// <summary>Provides the current cluster snapshot for the read-only web page.</summary>
/// <param name="node">The local node.</param>
/// <param name="status">Queries the cluster status.</param>
/// <param name="resourceStates">Provides the resource state.</param>
/// <param name="json">Serializes the snapshot.</param>
/// <param name="getChangeCount">
/// Returns a change counter. While the counter is unchanged, the cached snapshot is reused and the ring thread gets only a liveness check.
/// </param>
internal sealed class PageSnapshotSource(
    DaemonContext node,
    Func<CancellationToken, Task<GetStatusResponse>> status,
    ResourceHistory resourceStates,
    WebPageJsonSerializer json,
    Func<int> getChangeCount)
{
    /// <summary>The maximum age of a cached snapshot. The limit reveals problems that get worse merely because time passes.</summary>
    private static readonly TimeSpan CacheMaxAge = TimeSpan.FromSeconds(10);

    private static readonly TimeSpan LivenessTimeout = TimeSpan.FromSeconds(1);

    private readonly SharedSnapshot _shared = new();
    private readonly ResourceStateMapper _resources = new(node.CurrentConfiguration, node.QuorumFormatter, node.QuorumHistory);
    private (PageSnapshot Snapshot, int ChangeCount)? _cached;

    public Task<PageSnapshot> GetSnapshotAsync() => _shared.GetAsync(ReadAsync);

    private async Task<PageSnapshot> ReadAsync()
    {
        var count = getChangeCount();
        if (_cached is var (last, lastCount) && lastCount == count && last.Age < CacheMaxAge && await IsRingThreadRespondingAsync())
            return last;
        var now = Disclosure.Withhold(await status(CancellationToken.None));
        var resources = resourceStates.Current is { } known ? Disclosure.Withhold(_resources.ToProto(known)) : new ResourceTable();
        var quorum = node.QuorumHistory.Current is { } quorumState ? node.QuorumFormatter.ToProto(quorumState) : null;
        var snapshot = new PageSnapshot(now, json.SerializeSnapshot(now, resources, quorum));
        _cached = PageSnapshot.IsStalled(now) ? null : (snapshot, count);
        return snapshot;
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
