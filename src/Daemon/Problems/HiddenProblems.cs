using Membership.V1;

namespace Membership.Daemon.Problems;

/// <summary>The problems that operators have hidden temporarily. The latest entry for each problem wins, so all nodes converge regardless of delivery order. Not thread-safe.</summary>
internal sealed class HiddenProblems
{
    /// <summary>The maximum number of entries. Beyond it, the entries that expire first are dropped.</summary>
    public const int Max = 256;

    /// <summary>How long an expired entry is kept, in milliseconds. An entry that unhides a problem must outlive any redelivery of the entry that it overrides.</summary>
    private static readonly long Remembered = (long)TimeSpan.FromDays(1).TotalMilliseconds;

    private readonly Dictionary<string, HiddenProblem> _words = [];

    /// <summary>All retained entries, including recently expired ones that still override older entries.</summary>
    public IReadOnlyCollection<HiddenProblem> Words => _words.Values;

    /// <summary>Applies a hide command given on this node. The entry gets a later timestamp than the known one, even if another node's clock is ahead.</summary>
    public void Say(string id, TimeSpan length, DateTimeOffset now)
    {
        var said = Math.Max(now.ToUnixTimeMilliseconds(), _words.TryGetValue(id, out var known) ? known.SaidUnixMs + 1 : 0);
        Take(new HiddenProblem { Id = id, SaidUnixMs = said, UntilUnixMs = (now + length).ToUnixTimeMilliseconds() });
    }

    /// <summary>Merges an entry. Returns false if the same or a later entry is already known.</summary>
    public bool Take(HiddenProblem word)
    {
        if (_words.TryGetValue(word.Id, out var known) && known.SaidUnixMs >= word.SaidUnixMs) return false;
        _words[word.Id] = word;
        if (_words.Count > Max) _words.Remove(_words.Values.MinBy(static each => each.UntilUnixMs)!.Id);   // not null: the dictionary is not empty
        return true;
    }

    /// <summary>Returns how much longer a problem stays hidden, or zero if it is not hidden.</summary>
    public TimeSpan Left(string id, DateTimeOffset now) =>
        _words.TryGetValue(id, out var word) && word.UntilUnixMs > now.ToUnixTimeMilliseconds() ? TimeSpan.FromMilliseconds(word.UntilUnixMs - now.ToUnixTimeMilliseconds()) : TimeSpan.Zero;

    /// <summary>Removes the entries that expired longer ago than the retention period.</summary>
    public void Forget(DateTimeOffset now)
    {
        foreach (var over in _words.Values.Where(word => Math.Max(word.UntilUnixMs, word.SaidUnixMs) + Remembered < now.ToUnixTimeMilliseconds()).ToList()) _words.Remove(over.Id);
    }
}
