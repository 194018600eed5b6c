using Membership.Links;

namespace Membership.Daemon.Counting;

/// <summary>Tracks the highest CPU time that the ring thread spent on each kind of input in the last two minutes. Reading does not reset the values, so several scrapers can share them.</summary>
/// <remarks>Use only on the ring thread.</remarks>
internal sealed class SlowestInputs
{
    private static readonly TimeSpan Turn = TimeSpan.FromMinutes(1);

    private Dictionary<string, TimeSpan> _before = [];
    private Dictionary<string, TimeSpan> _now = [];
    private Instant _since;

    /// <summary>Records the CPU time that one input of the given kind took.</summary>
    public void Add(string input, TimeSpan processor, Instant now)
    {
        TurnOver(now);
        if (processor > _now.GetValueOrDefault(input)) _now[input] = processor;
    }

    /// <summary>Returns a snapshot for other threads, sorted by input name.</summary>
    public IReadOnlyList<(string Input, TimeSpan Processor)> Read(Instant now)
    {
        TurnOver(now);
        return [.. _now.Concat(_before).GroupBy(static each => each.Key, StringComparer.Ordinal).Select(static all => (all.Key, all.Max(static each => each.Value))).OrderBy(static each => each.Key, StringComparer.Ordinal)];
    }

    private void TurnOver(Instant now)
    {
        if (now - _since < Turn) return;
        _before = now - _since < 2 * Turn ? _now : [];
        (_now, _since) = ([], now);
    }
}
