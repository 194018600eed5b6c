using Membership.Daemon.Configuration;

namespace Membership.Daemon.Problems;

/// <summary>The metadata of the configured fence agents. It is read in the background, so that no status waits for an agent.</summary>
/// <param name="ask">Runs one agent for its metadata, with a time limit.</param>
/// <param name="time">Tells when an answer is old.</param>
internal sealed class AgentCatalog(Func<string, Task<AgentAnswer>> ask, TimeProvider time)
{
    /// <summary>An agent may be upgraded while the daemon runs.</summary>
    public static readonly TimeSpan RefreshAfter = TimeSpan.FromHours(1);

    /// <summary>An agent that is missing or failed may be installed or repaired.</summary>
    public static readonly TimeSpan RetryAfter = TimeSpan.FromMinutes(5);

    private readonly Lock _gate = new();
    private readonly Dictionary<string, (Task<AgentAnswer> Task, long At)> _queries = new(StringComparer.Ordinal);
    private readonly Dictionary<string, AgentAnswer> _answers = new(StringComparer.Ordinal);

    /// <summary>How many agents have answered their latest query. A change means that <see cref="Take"/> has news.</summary>
    public int Answered
    {
        get
        {
            lock (_gate) return _queries.Values.Count(static query => query.Task.IsCompleted);
        }
    }

    /// <summary>The answers so far; starts the queries that are due. Rethrows the exception of a query that failed.</summary>
    public IReadOnlyDictionary<string, AgentAnswer> Take(ClusterConfiguration configuration)
    {
        var agents = configuration.Nodes.SelectMany(static node => node.Fence).SelectMany(static level => level)
            .Select(static device => device.Agent);
        lock (_gate)
        {
            foreach (var agent in agents.Distinct())
            {
                if (!_queries.TryGetValue(agent, out var query)) _queries[agent] = query = (ask(agent), time.GetTimestamp());
                if (!query.Task.IsCompleted) continue;
                var answer = query.Task.GetAwaiter().GetResult();
                // One failure, such as a timeout under load, does not erase what the agent has declared.
                if (answer.Metadata is not null || !_answers.ContainsKey(agent)) _answers[agent] = answer;
                if (time.GetElapsedTime(query.At) >= (answer.Metadata is null ? RetryAfter : RefreshAfter))
                    _queries[agent] = (ask(agent), time.GetTimestamp());
            }
            return new Dictionary<string, AgentAnswer>(_answers, StringComparer.Ordinal);
        }
    }
}
