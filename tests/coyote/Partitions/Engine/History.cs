using Membership.Partitions.Actors;

namespace Membership.Partitions.Engine;

/// <summary>The events of one iteration, for the message of a failure. No actor reads them.</summary>
internal sealed class History
{
    private readonly List<(Instant At, string Text, bool IsFault)> _entries = [];

    /// <summary>The iteration has run to its end. Coyote silently ends a replay whose trace stops fitting.</summary>
    public bool IsComplete { get; set; }

    public void Add(Instant at, string text) => _entries.Add((at, text, false));

    public void AddFault(Instant at, string text) => _entries.Add((at, text, true));

    /// <summary>Formats every fault, and the given number of latest events.</summary>
    public string Format(int latest) => string.Join('\n', _entries
        .Where((entry, index) => entry.IsFault || index >= _entries.Count - latest)
        .Select(entry => $"{VirtualTime.Format(entry.At),11} {(entry.IsFault ? "**" : "  ")} {entry.Text}"));
}
