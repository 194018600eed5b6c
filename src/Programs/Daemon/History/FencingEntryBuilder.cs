using System.Globalization;
using Membership.Daemon.Fencing;
using Membership.Failover;

namespace Membership.Daemon.History;

/// <summary>Builds the history entries for fencing operations, confirmations, watchdog resets and power-ons. Not thread-safe.</summary>
internal sealed class FencingEntryBuilder
{
    /// <summary>The kind of an operation's result. There is one per attempt; the other steps have their own kind.</summary>
    private const string ResultKind = "machine";
    private const string StepKind = "fencing";

    private readonly CurrentConfiguration _current;
    private readonly FencingEventDetector _detector;
    private readonly HashSet<string> _earlierIds = [];
    private readonly HashSet<string> _nodesDownEarlier = [];

    /// <param name="current">The active configuration, used for node names.</param>
    /// <param name="earlierEntries">The entries that earlier daemon runs recorded, oldest first.</param>
    public FencingEntryBuilder(CurrentConfiguration current, IEnumerable<HistoryEntry> earlierEntries)
    {
        _current = current;
        _detector = new FencingEventDetector(current.GetDisplayName);
        foreach (var entry in earlierEntries)
        {
            _nodesDownEarlier.ExceptWith(entry.Members ?? []);
            if (entry is not { Kind: ResultKind or StepKind, About: [var node, ..] }) continue;
            _earlierIds.Add(entry.Id);
            if (entry.State is FencingEvent.Off or FencingEvent.ConfirmedOff or FencingEvent.ConfirmedDown) _nodesDownEarlier.Add(node);
        }
    }

    /// <summary>Notes the members of a view. A confirmation about one of them can no longer be a repeated one.</summary>
    public void OnMembers(IEnumerable<string> names) => _nodesDownEarlier.ExceptWith(names);

    public IEnumerable<HistoryEntry> CreateEntries(FailoverState state, DateTimeOffset at) =>
        [.. _detector.Detect(state).Select(step => CreateEntry(step, state, at)).Where(entry => !_earlierIds.Remove(entry.Id))];

    private HistoryEntry CreateEntry(FencingEvent step, FailoverState state, DateTimeOffset at)
    {
        var name = _current.GetDisplayName(step.Node);
        var isResult = step is { DecidedAt: not null, Code: not (FencingEvent.Started or FencingEvent.Cancelled) };
        var id = step.DecidedAt is { } position
            ? string.Create(CultureInfo.InvariantCulture, $"{position.Era}.{position.Step} {(isResult ? "off" : step.Code)}")
            : string.Create(CultureInfo.InvariantCulture, $"{state.Position.Era} {step.Node} {step.Code}");

        // A restarted daemon submits its predecessor's confirmations as an operator would, even those that came from a fence device.
        var isRepeated = step.Code == FencingEvent.ConfirmedDown && _nodesDownEarlier.Remove(name);
        return new HistoryEntry(at, isResult ? ResultKind : StepKind, step.Text, [name])
        {
            Reason = isRepeated ? "the earlier confirmation was repeated after the daemons restarted" : step.Detail,
            Id = id,
            State = step.Code,
            LearnedLate = step.IsLate,
        };
    }
}
