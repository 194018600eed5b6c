using Membership.Failover.Activity;
using Membership.Failover.Lifecycle;
using Membership.Links;
using Membership.Quorum;

namespace Membership.Failover.Explanation;

/// <summary>Turns the verdicts of the stop rule into sentences.</summary>
internal readonly struct StopSentences(InstanceCatalog catalog, StopRule stops, WaitSentences waits)
{
    public static CodedSentence Forgotten { get; } =
        new(ReasonCodes.Removed, "it was removed during a hold, and keeps running without the cluster");

    public static CodedSentence DescribePin(NodeId node, string held) =>
        new(ReasonCodes.KeptForHold, $"it stays on node {node}, because {held} is on hold and depends on it");

    public static CodedSentence DescribeRename(InstanceCatalog catalog, InstanceEntry entry) => new(
        ReasonCodes.Renamed,
        Succession.FindNewName(catalog, entry) is { } renamed
            ? $"it keeps running under the name {renamed.Name}"
            : $"it was renamed from {entry.Record.RenamedFrom}, and keeps running");

    /// <summary>Describes a change that is put off because an instance could not start again, or returns null.</summary>
    public CodedSentence? DescribeDeferral(InstanceEntry entry)
    {
        var verdict = stops.Judge(entry);
        if (verdict is { IsAllowed: true } || entry.Activity.IsHeld) return null;
        if (verdict is { Refusal: StopRefusal.Preparing })
            return new(ReasonCodes.ChangeDeferred, $"it stops when the primary on node {entry.Holder} has finished a checkpoint");
        var change = entry.Wish.DeferredTarget is { } target
            ? Name(StopReason.OperatorMove, target)
            : Name(verdict?.Reason, entry.Wish.Target);
        if (FindBlockedStart(entry) is var (other, refusal))
        {
            var cause = other.Activity.IsHeld ? "it is on hold" : waits.Describe(other.Activity, refusal, "it goes ahead").Text;
            return new(ReasonCodes.ChangeDeferred, $"{change} is deferred, because {other.Name} could not start again: {cause}");
        }

        return verdict is { Refusal: StopRefusal.RollingRestart } && RollingRestart.FindAwaitedCopy(catalog, entry) is { } awaited
            ? new CodedSentence(
                ReasonCodes.ChangeDeferred,
                $"{change} waits until the copy on node {awaited} has restarted and replicates; to restart all copies at once, stop and "
                + $"start {entry.Spec.ConfiguredName}")
            : null;
    }

    /// <summary>Returns the instance whose start a deferred change of this one would need, and why that is refused.</summary>
    public (InstanceEntry Entry, Refusal Refusal)? FindBlockedStart(InstanceEntry entry) => entry.Wish.DeferredTarget is { } target
        ? StartOutlook.FindBlockedStart(catalog, stops.Pins, entry, target)
        : stops.Judge(entry)?.BlockedStart;

    private static NodeText Name(StopReason? reason, NodeId? target) => reason switch
    {
        StopReason.NewSettings => "the restart with its new settings",
        StopReason.Removed => "its removal",
        StopReason.OperatorMove or StopReason.Failback => (NodeText)$"the move to node {target}",
        _ => "the restart",
    };
}
