using Membership.Namespaces;

namespace Membership.Bench.Detect;

/// <summary>Records the views that the given nodes install.</summary>
internal sealed class ViewChangeRecorder : IAsyncDisposable
{
    private readonly IReadOnlyList<RingRecorder> _recorders;

    private ViewChangeRecorder(IReadOnlyList<RingRecorder> recorders) => _recorders = recorders;

    public static async Task<ViewChangeRecorder> StartAsync(NamespaceCluster cluster, IReadOnlyList<ClusterNode> nodes) =>
        new(await cluster.StartRecordingViewsAsync(nodes));

    /// <summary>
    /// The total number of regular views that the watched nodes have installed so far. Transitional views are not counted.
    /// </summary>
    public int RegularViewCount => _recorders.Sum(recorder => recorder.RegularViews.Count);

    /// <summary>
    /// Waits until every watched node among <paramref name="members"/> has installed a view of exactly those members. Returns the time from
    /// <paramref name="since"/> to the last installation.
    /// </summary>
    /// <param name="since">A timestamp of the host's monotonic clock, in nanoseconds.</param>
    public async Task<TimeSpan> MeasureTimeToViewAsync(long since, IReadOnlyList<ClusterNode> members, TimeSpan timeout)
    {
        var wanted = members.Select(node => (uint)node.Id).Order().ToArray();
        var watched = _recorders.Where(recorder => wanted.Contains((uint)recorder.Node)).ToArray();
        var installed = new long?[watched.Length];
        await Eventually.HoldsAsync($"a view of {string.Join(',', wanted)}", timeout, () =>
        {
            for (var i = 0; i < watched.Length; i++)
                installed[i] = watched[i].RegularViews.FirstOrDefault(
                    view => view.TNs > since && view.Members.Select(member => member.Node).SequenceEqual(wanted))?.TNs;
            return installed.All(at => at is not null);
        },
            () => string.Join(
                "; ",
                watched.Select(recorder =>
                    $"node {recorder.Node}: {string.Join(" -> ", recorder.Views.Select(view => $"{view.Id} of {string.Join(',', view.Members.Select(member => member.Node))}"))}")));
        return TimeSpan.FromTicks((installed.Max(at => at ?? 0) - since) / TimeSpan.NanosecondsPerTick);
    }

    public async ValueTask DisposeAsync()
    {
        foreach (var recorder in _recorders) await recorder.DisposeAsync();
    }
}
