using Membership.Configuration;

namespace Membership.Daemon.Problems;

/// <summary>Keeps the result of <see cref="HostHazards"/>, which is found in the background so that no status waits for it.</summary>
/// <param name="find">Runs the programs that the candidates need, each with a timeout.</param>
internal sealed class HostHazardCache(
    Func<IReadOnlyList<HostHazards.Candidate>, Task<IReadOnlyList<DataHazard>>> find, TimeProvider time)
{
    /// <summary>An agent may be upgraded, and DRBD's files may be edited, while the daemon runs.</summary>
    public static readonly TimeSpan RefreshAfter = TimeSpan.FromMinutes(10);

    /// <summary>While there is a hazard, an operator may be waiting to see that a repair has worked.</summary>
    public static readonly TimeSpan RecheckAfter = TimeSpan.FromSeconds(30);

    private readonly Lock _gate = new();
    private (IReadOnlyList<HostHazards.Candidate> Candidates, Task<IReadOnlyList<DataHazard>> Task, long At)? _search;
    private IReadOnlyList<DataHazard> _found = [];

    /// <summary>True while a search runs. When that changes, <see cref="GetResults"/> may have new results.</summary>
    public bool IsSearching
    {
        get
        {
            lock (_gate) return _search is { Task.IsCompleted: false };
        }
    }

    /// <summary>Returns the hazards so far, and starts a search if one is due. Rethrows the exception of a failed search.</summary>
    public IReadOnlyList<DataHazard> GetResults(ClusterConfiguration configuration)
    {
        List<HostHazards.Candidate> candidates = [.. HostHazards.ListCandidates(configuration.Resources)];
        lock (_gate)
        {
            if (_search is { Task.IsCompleted: true } ended) _found = ended.Task.GetAwaiter().GetResult();
            var interval = _found.Count > 0 ? RecheckAfter : RefreshAfter;
            if (_search is not { } last
                || (last.Task.IsCompleted && (!last.Candidates.SequenceEqual(candidates) || time.GetElapsedTime(last.At) >= interval)))
                _search = (candidates, find(candidates), time.GetTimestamp());
            return [.. _found.Where(hazard => candidates.Contains(new(hazard.Resource, hazard.Kind, hazard.Subject)))];
        }
    }
}
