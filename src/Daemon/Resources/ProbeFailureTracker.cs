namespace Membership.Daemon.Resources;

/// <summary>Tracks which probes count as failed. A probe changes state only after two consecutive equal results, so one lost packet is not a failure. Unknown results are ignored.</summary>
internal sealed class ProbeFailureTracker
{
    private Dictionary<string, bool> _last = [];

    /// <summary>The probes that currently count as failed, in the order in which they were run.</summary>
    public IReadOnlyList<string> Failed { get; private set; } = [];

    /// <summary>Applies the results of one probe round. Returns true if the set of failed probes has changed.</summary>
    public bool Update(IReadOnlyList<(string Probe, bool? Fails)> outcomes)
    {
        string[] failed = [.. outcomes.Where(each => each.Fails is { } fails && _last.GetValueOrDefault(each.Probe, fails) == fails ? fails : Failed.Contains(each.Probe)).Select(static each => each.Probe)];
        _last = outcomes.Select(each => (each.Probe, Fails: each.Fails ?? (_last.TryGetValue(each.Probe, out var before) ? before : null)))
            .Where(static each => each.Fails is not null).ToDictionary(static each => each.Probe, static each => each.Fails!.Value);   // not null: checked by the Where clause
        var hasChanged = !failed.SequenceEqual(Failed);
        Failed = failed;
        return hasChanged;
    }
}
