using System.Collections.Concurrent;
using Membership.KeeperContract;

namespace Membership.Keeper.Scans;

/// <summary>The reasons why probes cannot tell whether their resources are running. Thread-safe.</summary>
internal sealed class ProbeWarnings(KeeperLog log)
{
    private const string Kind = "agent-probe-failed";

    private readonly ConcurrentDictionary<string, ScanWarning> _warnings = [];

    /// <summary>Adds and logs a warning. The first text stays, because programs put the time into their output.</summary>
    /// <returns>The state to report, <see cref="ScannedState.Unknown"/>.</returns>
    public ScannedState Add(string resource, string reason)
    {
        var text = SingleLineText.Sanitize($"it is unknown whether the resource runs here: {reason}");
        if (_warnings.TryAdd(resource, new ScanWarning(resource, Kind, text, ""))) log.WriteLine($"{resource}: {text}");
        return ScannedState.Unknown;
    }

    /// <summary>Drops the warnings that a scan with these results has not confirmed, and returns the others.</summary>
    public IEnumerable<ScanWarning> Retain(IReadOnlyDictionary<string, ScannedState> states)
    {
        foreach (var name in _warnings.Keys.Where(name => states.GetValueOrDefault(name, ScannedState.Inactive) != ScannedState.Unknown))
            _warnings.TryRemove(name, out _);
        return _warnings.Values.OrderBy(static warning => warning.Name, StringComparer.Ordinal);
    }
}
