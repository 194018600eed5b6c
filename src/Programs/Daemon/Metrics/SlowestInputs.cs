using Membership.Links;

namespace Membership.Daemon.Metrics;

/// <summary>
/// Tracks the highest CPU time that the ring thread spent on each kind of input in the last two minutes. Reading does not reset the values,
/// so several scrapers can share them.
/// </summary>
/// <remarks>Use only on the ring thread.</remarks>
internal sealed class SlowestInputs
{
    private static readonly TimeSpan WindowLength = TimeSpan.FromMinutes(1);

    private Dictionary<string, TimeSpan> _previousWindow = [];
    private Dictionary<string, TimeSpan> _currentWindow = [];
    private Instant _windowStart;

    /// <summary>Records the CPU time that one input of the given kind took.</summary>
    public void RecordCpuTime(string input, TimeSpan cpuTime, Instant now)
    {
        RotateWindows(now);
        if (cpuTime > _currentWindow.GetValueOrDefault(input)) _currentWindow[input] = cpuTime;
    }

    /// <summary>Returns a snapshot for other threads, sorted by input name.</summary>
    public IReadOnlyList<(string Input, TimeSpan Processor)> GetPeakCpuTimes(Instant now)
    {
        RotateWindows(now);
        return
        [
            .. _currentWindow.Concat(_previousWindow)
                .GroupBy(static each => each.Key, StringComparer.Ordinal)
                .Select(static all => (all.Key, all.Max(static each => each.Value)))
                .OrderBy(static each => each.Key, StringComparer.Ordinal),
        ];
    }

    private void RotateWindows(Instant now)
    {
        if (now - _windowStart < WindowLength) return;
        _previousWindow = now - _windowStart < 2 * WindowLength ? _currentWindow : [];
        (_currentWindow, _windowStart) = ([], now);
    }
}
