using System.Collections.Concurrent;

namespace Membership.Keeper.Scans;

/// <summary>Runs the status programs of a scan, a few at a time and within the scan's time limit. Runs one scan at a time.</summary>
internal sealed class ScanScheduler(TimeProvider time)
{
    /// <summary>The maximum number of queries that run at once.</summary>
    private const int ConcurrentQueriesMax = 8;

    /// <summary>The time limit for all queries of a scan together. The daemon gives up on a scan after two minutes.</summary>
    private static readonly TimeSpan ScanTimeout = TimeSpan.FromSeconds(90);

    /// <summary>When each resource that gave no answer in its latest query was queried, by name.</summary>
    private readonly Dictionary<string, long> _unansweredAt = [];

    /// <summary>Queries one resource.</summary>
    /// <param name="remaining">The time that is left of the scan.</param>
    /// <param name="index">A number that no other query of this scan gets.</param>
    public delegate Task<ScannedState> Query<in TSettings>(string name, TSettings settings, TimeSpan remaining, int index);

    /// <summary>Returns the state of each resource, by name. Resources for which no time was left are omitted.</summary>
    public async Task<IReadOnlyDictionary<string, ScannedState>> ScanAsync<TSettings>(
        IReadOnlyList<(string Name, TSettings Settings)> resources, Query<TSettings> query)
    {
        ConcurrentDictionary<string, ScannedState> states = [];
        var startedAt = time.GetTimestamp();
        // Resources that did not answer go last, so that they cannot use up the time of the others in every scan.
        var ordered = resources.OrderBy(resource => _unansweredAt.GetValueOrDefault(resource.Name)).ToList();
        await Parallel.ForAsync(0, ordered.Count, new ParallelOptions { MaxDegreeOfParallelism = ConcurrentQueriesMax }, async (index, _) =>
        {
            var (name, settings) = ordered[index];
            var remaining = ScanTimeout - time.GetElapsedTime(startedAt);
            if (remaining > TimeSpan.Zero) states[name] = await query(name, settings, remaining, index);
        });
        foreach (var (name, state) in states)
        {
            if (state == ScannedState.Unknown) _unansweredAt[name] = startedAt;
            else _unansweredAt.Remove(name);
        }

        return states;
    }
}
