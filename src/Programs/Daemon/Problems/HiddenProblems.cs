using System.Collections.Concurrent;
using Membership.V1;

namespace Membership.Daemon.Problems;

/// <summary>
/// The problems that operators have hidden temporarily. The latest entry for each problem wins, so all nodes converge regardless of
/// delivery order. Thread-safe.
/// </summary>
internal sealed class HiddenProblems
{
    /// <summary>The maximum number of entries. Beyond it, the entries that expire first are dropped.</summary>
    private const int EntriesMax = 256;

    private const int IdLengthMax = ReportedProblems.NameLengthMax;

    /// <summary>
    /// How long an expired entry is kept, in milliseconds. An entry that unhides a problem must outlive any redelivery of the entry that it
    /// overrides.
    /// </summary>
    private static readonly long RetentionMs = (long)TimeSpan.FromDays(1).TotalMilliseconds;

    private readonly Lock _gate = new();   // for the writers
    private readonly ConcurrentDictionary<string, HiddenProblem> _entries = [];

    /// <summary>All retained entries, including recently expired ones that still override older entries.</summary>
    public IReadOnlyList<HiddenProblem> Entries => [.. _entries.Values];

    /// <summary>
    /// Applies a hide command given on this node. The entry gets a later timestamp than the known one, even if another node's clock is
    /// ahead.
    /// </summary>
    public void Hide(string id, TimeSpan duration, DateTimeOffset now)
    {
        var timestamp = Math.Max(now.ToUnixTimeMilliseconds(), _entries.TryGetValue(id, out var known) ? known.SaidUnixMs + 1 : 0);
        Merge([new HiddenProblem { Id = id, SaidUnixMs = timestamp, UntilUnixMs = (now + duration).ToUnixTimeMilliseconds() }]);
    }

    /// <summary>Merges reported or saved entries, except where the same or a later entry is already known.</summary>
    public void Merge(IEnumerable<HiddenProblem> entries)
    {
        lock (_gate)
        {
            foreach (var entry in entries.Take(EntriesMax).Where(static each => each.Id.Length is > 0 and <= IdLengthMax))
            {
                if (_entries.TryGetValue(entry.Id, out var known) && known.SaidUnixMs >= entry.SaidUnixMs) continue;
                _entries[entry.Id] = entry;
                // Not null: the dictionary is not empty.
                if (_entries.Count > EntriesMax) _entries.Remove(_entries.Values.MinBy(static each => each.UntilUnixMs)!.Id, out _);
            }
        }
    }

    /// <summary>Returns how much longer a problem stays hidden, or zero if it is not hidden.</summary>
    public TimeSpan GetRemainingTime(string id, DateTimeOffset now) =>
        _entries.TryGetValue(id, out var entry) && entry.UntilUnixMs > now.ToUnixTimeMilliseconds()
            ? TimeSpan.FromMilliseconds(entry.UntilUnixMs - now.ToUnixTimeMilliseconds())
            : TimeSpan.Zero;

    /// <summary>Removes the entries that expired longer ago than the retention period.</summary>
    public void RemoveExpired(DateTimeOffset now)
    {
        lock (_gate)
        {
            foreach (var (id, entry) in _entries)
            {
                if (Math.Max(entry.UntilUnixMs, entry.SaidUnixMs) + RetentionMs < now.ToUnixTimeMilliseconds()) _entries.Remove(id, out _);
            }
        }
    }
}
