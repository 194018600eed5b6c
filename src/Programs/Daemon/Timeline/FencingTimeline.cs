using System.Globalization;
using Membership.Failover;
using Membership.Links;

namespace Membership.Daemon.Timeline;

/// <summary>Yields the steps of fencing that no earlier daemon run has recorded. Not thread-safe.</summary>
/// <param name="current">The active configuration, used for node names.</param>
internal sealed class FencingTimeline(CurrentConfiguration current, TimelineMemory memory)
{
    private readonly FencingEventDetector _detector = new(current.GetDisplayName);

    /// <summary>Notes the members of a view. A confirmation about one of them can no longer be a repeated one.</summary>
    public void OnMembers(IEnumerable<string> names) => memory.DownNodes.ExceptWith(names);

    public IReadOnlyList<ClusterEvent> OnState(FailoverState state, Instant at) =>
        [.. _detector.Detect(state).Select(step => CreateEvent(step, state, at)).Where(each => !memory.FencingIds.Remove(each.Id))];

    private ClusterEvent.Fencing CreateEvent(FencingEvent step, FailoverState state, Instant at)
    {
        var name = current.GetDisplayName(step.Node);
        var id = step.DecidedAt is { } position
            ? string.Create(CultureInfo.InvariantCulture, $"{position.Era}.{position.Step} {(step.IsResult ? "off" : step.Code)}")
            : string.Create(CultureInfo.InvariantCulture, $"{state.Position.Era} {step.Node} {step.Code}");

        // A restarted daemon submits its predecessor's confirmations as an operator would, even those that came from a fence device.
        var isRepeated = step.Code == FencingEvent.ConfirmedDown && memory.DownNodes.Remove(name);
        return new ClusterEvent.Fencing(at, name, step, isRepeated) { Id = id, IsLate = step.IsLate };
    }
}
