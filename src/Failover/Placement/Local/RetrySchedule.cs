using Membership.Links;

namespace Membership.Failover.Local;

/// <summary>When resources that failed on every eligible node are tried again: after 2 s, 4 s and so on, up to a minute.</summary>
/// <remarks>
/// Local to one node and not replicated. Every member keeps the schedule and the first member of the view acts on it,
/// so a retry is not postponed when the first member changes or quorum is lost for a moment.
/// </remarks>
internal sealed class RetrySchedule
{
    /// <summary>A move interrupts the rest of a group, so few retries may cause one: after about a minute, and at last hourly.</summary>
    private const int RetriesPerMoveMin = 5, RetriesPerMoveMax = 60;

    private static readonly TimeSpan FirstPause = TimeSpan.FromSeconds(2);

    private readonly SortedDictionary<string, Backoff> _backoffs = new(StringComparer.Ordinal);

    /// <summary>The back-off of one resource. All its values are bounded, so that nothing can overflow.</summary>
    private sealed class Backoff
    {
        public TimeSpan Pause { get; set; } = FirstPause;

        public int RetriesPerMove { get; set; } = RetriesPerMoveMin;

        /// <summary>The retries since the last one that could move the group.</summary>
        public int RetryCount { get; set; }

        public bool IsMoveDue => RetryCount + 1 >= RetriesPerMove;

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
    public void Observe(Instant now, IReadOnlyList<InstanceView> instances)
    {
        foreach (var (name, backoff) in _backoffs.ToArray())
        {
            if (now - backoff.RunningSince >= ResourceSpec.SteadyAfter) _backoffs.Remove(name);
        }

        if (_backoffs.Count > 0)
        {
            var removed = _backoffs.Keys.Except(instances.Select(static instance => instance.Name)).ToArray();
            foreach (var name in removed) _backoffs.Remove(name);
        }

        foreach (var instance in instances)
        {
            var hasFailed = instance.HasFailures && instance.HasFailedEverywhere;
            if (hasFailed && !_backoffs.ContainsKey(instance.Name)) _backoffs.Add(instance.Name, new Backoff());
            if (!_backoffs.TryGetValue(instance.Name, out var backoff)) continue;
            if (backoff.StartNumber != instance.LastStartNumber)
                (backoff.StartNumber, backoff.Due, backoff.RunningSince) = (instance.LastStartNumber, null, null);
            backoff.Due = hasFailed ? backoff.Due ?? now + backoff.Pause : null;
            backoff.RunningSince = instance.IsRunning ? backoff.RunningSince ?? now : null;
        }

        UpdateNext();
    }

    /// <summary>Returns the retries that are due. One that has had no effect after another pause is returned again.</summary>
    public IReadOnlyList<Operation.ResetFailures> Take(Instant now)
    {
        List<Operation.ResetFailures> retries = [];
        foreach (var (name, backoff) in _backoffs.Where(pair => pair.Value.Due <= now))
        {
            retries.Add(new Operation.ResetFailures(name, backoff.StartNumber) { MayMoveGroup = backoff.IsMoveDue });
            backoff.Due = now + backoff.Pause;
        }

        UpdateNext();
        return retries;
    }

    /// <summary>
    /// Doubles the pause with each ordered retry; an operator's command resets it. Called before the table applies the operation.
    /// </summary>
    /// <param name="operation">The ordered operation.</param>
    /// <param name="retried">The instance that a retry names, if the table has it.</param>
    public void Apply(Operation operation, InstanceView? retried)
    {
        if (operation is Operation.ResourceCommand command) _backoffs.Remove(command.Name);
        if (operation is not Operation.ResetFailures reset || retried is not { } instance) return;
        if (instance.LastStartNumber != reset.StartNumber || !_backoffs.TryGetValue(reset.Name, out var backoff)) return;
        if (instance.IsRunning)
        {
            _backoffs.Remove(reset.Name);   // its owner reports that it has run steadily
            return;
        }

        if (reset.MayMoveGroup) (backoff.RetryCount, backoff.RetriesPerMove) = (0, Math.Min(2 * backoff.RetriesPerMove, RetriesPerMoveMax));
        else if (!backoff.IsMoveDue) backoff.RetryCount++;
        var doubled = backoff.Pause * 2;
        (backoff.Pause, backoff.Due) = (doubled < ResourceSpec.RetryAfterMax ? doubled : ResourceSpec.RetryAfterMax, null);
    }

    private void UpdateNext() => Next = _backoffs.Values.Min(static backoff => backoff.Due) ?? Instant.Never;
}
