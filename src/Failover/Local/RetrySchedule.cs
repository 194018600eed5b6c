using Membership.Links;

namespace Membership.Failover.Local;

/// <summary>When resources that failed on every eligible node are tried again: after 2 s, 4 s and so on, up to a minute.</summary>
/// <remarks>
/// Local to one node and not replicated. Every member keeps the schedule and the first member of the view acts on it,
/// so a retry is not postponed when the first member changes or quorum is lost for a moment.
/// </remarks>
internal sealed class RetrySchedule
{
    private static readonly TimeSpan FirstPause = TimeSpan.FromSeconds(2);

    private readonly SortedDictionary<string, Backoff> _backoffs = new(StringComparer.Ordinal);

    /// <summary>The back-off of one resource. It keeps the pause itself, not a count, so that nothing can overflow.</summary>
    private sealed class Backoff
    {
        public TimeSpan Pause { get; set; } = FirstPause;

        /// <summary>The resource's start number when it was last observed.</summary>
        public ulong StartNumber { get; set; }

        /// <summary>When the next retry is due; null while the resource has not failed everywhere.</summary>
        public Instant? Due { get; set; }

        /// <summary>Since when that start has been running; null while it is not.</summary>
        public Instant? RunningSince { get; set; }
    }

    /// <summary>When <see cref="Take"/> next returns a retry.</summary>
    public Instant Next { get; private set; } = Instant.Never;

    /// <summary>Schedules a retry of each resource that has failed everywhere, and resets the pause of those that ran steadily.</summary>
    public void Observe(Instant now, LegacyResourceTable table)
    {
        foreach (var (name, backoff) in _backoffs.ToArray())
        {
            if (now - backoff.RunningSince >= ResourceSpec.SteadyAfter || !table.Placements.ContainsKey(name)) _backoffs.Remove(name);
        }

        foreach (var entry in table.Entries)
        {
            var name = entry.Spec.Name;
            var hasFailed = entry.Failures.Count > 0 && table.Placements[name].HasFailed;
            if (hasFailed && !_backoffs.ContainsKey(name)) _backoffs.Add(name, new Backoff());
            if (!_backoffs.TryGetValue(name, out var backoff)) continue;
            if (backoff.StartNumber != entry.StartNumber)
                (backoff.StartNumber, backoff.Due, backoff.RunningSince) = (entry.StartNumber, null, null);
            backoff.Due = hasFailed ? backoff.Due ?? now + backoff.Pause : null;
            backoff.RunningSince = entry.LegacyPhase == LegacyPhase.Running ? backoff.RunningSince ?? now : null;
        }

        UpdateNext();
    }

    /// <summary>Returns the retries that are due. One that has had no effect after another pause is returned again.</summary>
    public IReadOnlyList<Operation.ResetFailures> Take(Instant now)
    {
        List<Operation.ResetFailures> retries = [];
        foreach (var (name, backoff) in _backoffs.Where(pair => pair.Value.Due <= now))
        {
            retries.Add(new Operation.ResetFailures(name, backoff.StartNumber));
            backoff.Due = now + backoff.Pause;
        }

        UpdateNext();
        return retries;
    }

    /// <summary>
    /// Doubles the pause with each ordered retry; an operator's command resets it. Called before the table applies the operation.
    /// </summary>
    public void Apply(Operation operation, LegacyResourceTable table)
    {
        if (operation is Operation.ResourceCommand act) _backoffs.Remove(act.Name);
        if (operation is not Operation.ResetFailures forgive || table.Find(forgive.Name) is not { } entry) return;
        if (entry.StartNumber != forgive.StartNumber || !_backoffs.TryGetValue(forgive.Name, out var backoff)) return;
        if (entry.LegacyPhase == LegacyPhase.Running)
        {
            _backoffs.Remove(forgive.Name);   // its owner reports that it has run steadily
            return;
        }

        var doubled = backoff.Pause * 2;
        (backoff.Pause, backoff.Due) = (doubled < ResourceSpec.RetryAfterMax ? doubled : ResourceSpec.RetryAfterMax, null);
    }

    private void UpdateNext() => Next = _backoffs.Values.Min(static backoff => backoff.Due) ?? Instant.Never;
}
