namespace Membership.Daemon.Resources;

/// <summary>
/// Tracks which probes count as failed. A probe changes state only after two consecutive equal results, so one lost packet is not a
/// failure. Unknown results are ignored.
/// </summary>
internal sealed class ProbeFailureTracker
{
    private Dictionary<string, bool> _lastResultByProbe = [];

    /// <summary>The probes that currently count as failed, in the order in which they were run.</summary>
    public IReadOnlyList<string> FailedProbes { get; private set; } = [];

    /// <summary>Applies the results of one probe round. Returns true if the set of failed probes has changed.</summary>
    public bool ApplyProbeResults(IReadOnlyList<(string Probe, bool? Fails)> outcomes)
    {
        string[] failed =
        [
            .. outcomes
                .Where(each =>
                    each.Fails is { } fails && _lastResultByProbe.GetValueOrDefault(each.Probe, fails) == fails
                        ? fails
                        : FailedProbes.Contains(each.Probe))
                .Select(static each => each.Probe),
        ];
        _lastResultByProbe = outcomes
            .Select(each => (each.Probe, Fails: each.Fails ?? (_lastResultByProbe.TryGetValue(each.Probe, out var before) ? before : null)))
            // Not null: checked by the Where clause.
            .Where(static each => each.Fails is not null).ToDictionary(static each => each.Probe, static each => each.Fails!.Value);
        var hasChanged = !failed.SequenceEqual(FailedProbes);
        FailedProbes = failed;
        return hasChanged;
    }
}
