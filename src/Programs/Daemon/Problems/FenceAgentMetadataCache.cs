using Membership.Configuration;

namespace Membership.Daemon.Problems;

/// <summary>
/// Caches the metadata of the configured fence agents. The metadata is read in the background, so that status requests never wait for an
/// agent.
/// </summary>
/// <param name="queryAgent">Runs one agent to get its metadata, with a timeout.</param>
/// <param name="time">The clock that determines when a cached result expires.</param>
internal sealed class FenceAgentMetadataCache(Func<string, Task<FenceAgentQueryResult>> queryAgent, TimeProvider time)
{
    /// <summary>The interval at which metadata is refreshed, because an agent may be upgraded while the daemon runs.</summary>
    public static readonly TimeSpan RefreshAfter = TimeSpan.FromHours(1);

    /// <summary>The delay before a missing or failed agent is queried again, because it may have been installed or repaired.</summary>
    public static readonly TimeSpan RetryAfter = TimeSpan.FromMinutes(5);

    private readonly Lock _gate = new();
    private readonly Dictionary<string, (Task<FenceAgentQueryResult> Task, long At)> _queries = new(StringComparer.Ordinal);
    private readonly Dictionary<string, FenceAgentQueryResult> _resultsByAgent = new(StringComparer.Ordinal);

    /// <summary>The number of agents whose latest query has completed. When it changes, <see cref="GetResults"/> has new results.</summary>
    public int CompletedQueryCount
    {
        get
        {
            lock (_gate) return _queries.Values.Count(static query => query.Task.IsCompleted);
        }
    }

    /// <summary>Returns the results so far and starts the queries that are due. Rethrows the exception of a failed query.</summary>
    public IReadOnlyDictionary<string, FenceAgentQueryResult> GetResults(ClusterConfiguration configuration)
    {
        var agents = configuration.Nodes.SelectMany(static node => node.FencingLevels).SelectMany(static level => level)
            .Select(static device => device.Agent);
        lock (_gate)
        {
            foreach (var agent in agents.Distinct())
            {
                if (!_queries.TryGetValue(agent, out var query)) _queries[agent] = query = (queryAgent(agent), time.GetTimestamp());
                if (!query.Task.IsCompleted) continue;
                var answer = query.Task.GetAwaiter().GetResult();
                // A single failure, such as a timeout under load, does not discard metadata that the agent returned earlier.
                if (answer.Metadata is not null || !_resultsByAgent.ContainsKey(agent)) _resultsByAgent[agent] = answer;
                if (time.GetElapsedTime(query.At) >= (answer.Metadata is null ? RetryAfter : RefreshAfter))
                    _queries[agent] = (queryAgent(agent), time.GetTimestamp());
            }
            return new Dictionary<string, FenceAgentQueryResult>(_resultsByAgent, StringComparer.Ordinal);
        }
    }
}
