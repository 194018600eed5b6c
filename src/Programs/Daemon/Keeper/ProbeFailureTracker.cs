using Membership.Failover;

namespace Membership.Daemon.Keeper;

/// <summary>
/// Tracks which probes count as failed. After its first result, a probe changes state only after <c>fall</c> or <c>rise</c> equal results
/// in a row. Unknown results are ignored.
/// </summary>
/// <param name="isInService">
/// Returns true if a resource with this probe runs here. A required probe has then passed before, for example under the previous daemon, so
/// its first failure must not stop the resource either.
/// </param>
internal sealed class ProbeFailureTracker(Func<string, bool>? isInService = null)
{
    private Dictionary<string, Verdict> _verdicts = [];

    /// <param name="Contrary">The number of results in a row that contradict <paramref name="Fails"/>.</param>
    /// <param name="Missing">The number of failures that a probe which has failed from the start still lacks for its <c>fall</c>.</param>
    private readonly record struct Verdict(bool Fails, int Contrary = 0, int Missing = 0);

    /// <summary>The probes that count as failed, followed by the entries for the required probes that pass.</summary>
    public IReadOnlyList<string> FailedProbes { get; private set; } = [];

    /// <summary>
    /// <see cref="FailedProbes"/> without those that have not reached their <c>fall</c>. They may have passed under the previous daemon.
    /// </summary>
    public IReadOnlyList<string> ConfirmedProbes { get; private set; } = [];

    /// <summary>Applies new results. Returns true if the set of failed probes has changed.</summary>
    /// <param name="outcomes">All configured probes. One without a new result has null.</param>
    public bool ApplyProbeResults(IReadOnlyList<(string Probe, bool? Fails)> outcomes)
    {
        Dictionary<string, Verdict> verdicts = [];
        foreach (var (probe, result) in outcomes)
        {
            if (_verdicts.TryGetValue(probe, out var before))
                verdicts[probe] = result is { } fails ? Advance(probe, before, fails) : before;
            else if (result is { } first)
                verdicts[probe] = ResourceProbe.IsRequired(probe) && isInService?.Invoke(probe) == true
                    ? Advance(probe, new(false), first)
                    : new(first, Missing: first ? ResourceProbe.Parse(probe).Fall - 1 : 0);
        }

        var known = outcomes.Select(static each => each.Probe).Where(verdicts.ContainsKey).ToLookup(probe => verdicts[probe].Fails);
        string[] failed = [.. known[true], .. known[false].Where(ResourceProbe.IsRequired).Select(ResourceProbe.FormatPass)];
        var hasChanged = !failed.SequenceEqual(FailedProbes);
        (_verdicts, FailedProbes) = (verdicts, failed);
        string[] confirmed = [.. failed.Where(probe => verdicts.GetValueOrDefault(probe).Missing <= 0)];
        if (!confirmed.SequenceEqual(ConfirmedProbes)) ConfirmedProbes = confirmed;
        return hasChanged;
    }

    private static Verdict Advance(string text, Verdict before, bool fails)
    {
        if (fails == before.Fails) return new(fails, Missing: Math.Max(before.Missing - 1, 0));
        var probe = ResourceProbe.Parse(text);
        return before.Contrary + 1 >= (fails ? probe.Fall : probe.Rise) ? new(fails) : before with { Contrary = before.Contrary + 1 };
    }
}
