using Membership.Failover;
using Membership.KeeperContract;
using Membership.ResourceTypes;

namespace Membership.Daemon.Problems;

/// <summary>Detects replicated data that has diverged, or has fewer copies in sync than it should.</summary>
internal static class CopyProblems
{
    /// <summary>After a failover or a move, a secondary normally needs a moment to be in sync again.</summary>
    private static readonly TimeSpan BehindListedAfter = TimeSpan.FromSeconds(2);

    /// <summary>PostgreSQL looks for new slots every 30 s, and keeps one only after its consumer has advanced.</summary>
    private static readonly TimeSpan SlotListedAfter = TimeSpan.FromMinutes(2);

    public static IEnumerable<Problem> Detect(ProblemFacts facts)
    {
        foreach (var resource in facts.Resources?.State is { IsPrimary: true } state ? state.Resources : [])
        {
            if (resource is not { Spec: { IsPrimaryRole: true, Capabilities.KeepsInSyncSet: true }, IsRemoved: false, CopySet: { } set })
                continue;
            foreach (var problem in set.Copies.Select(copy => DetectForCopy(facts, set, copy)).OfType<Problem>()) yield return problem;
            if (DetectPendingRestart(facts, set) is { } pending) yield return pending;
        }
    }

    private static Problem? DetectPendingRestart(ProblemFacts facts, CopySet set)
    {
        var (name, pending) = (set.Spec.Name, set.Copies.Where(IsRestartPending).Select(copy => facts.NameOf(copy.Node)).ToList());
        return pending.Count == 0 ? null : new Problem(
            ProblemKind.RestartPending, name,
            $"{name} has a pending restart on {string.Join(", ", pending)}: a changed parameter or an upgrade takes effect only then.",
            "Restart it when a switchover suits you. ALTER SYSTEM changes only one copy; to change all, use parameters.")
        { SuggestedCommand = $"mbr resource restart {name}" };

        static bool IsRestartPending(DataCopy copy) => copy.Report?.Conditions.HasFlag(CopyConditions.PendingRestart) == true;
    }

    /// <summary>A copy that is not running is covered by its own problem, or by its node's.</summary>
    private static Problem? DetectForCopy(ProblemFacts facts, CopySet set, DataCopy copy)
    {
        if (copy.Report is not { } report) return null;
        var (name, node, sync) = (set.Spec.Name, facts.NameOf(copy.Node), set.GetSyncState(copy));
        var detail = facts.Formatter.Format(report.Detail).TrimEnd('.');
        var (subject, cause, rebuild) = ($"{name}@{node}", detail.Length > 0 ? $": {detail}" : "", $"mbr resource rebuild {name} {node}");
        if (set.OpenPrimary is null) rebuild = "";   // it would be refused, and this may be the only copy that is left
        if (report.State == CopyState.Failed)
            return new Problem(
                ProblemKind.CopyFailed, subject, $"The copy of {name} on {node} has failed{cause}.",
                "Repair the cause. If the data is damaged or the disk was replaced, rebuild the copy.")
            { SuggestedCommand = rebuild };
        if (sync == SyncState.Diverged)
            return new Problem(
                ProblemKind.CopyDiverged, subject,
                $"The copy of {name} on {node} has diverged from the primary, and does not replicate{cause}.",
                rebuild.Length > 0
                    ? $"Save what you need from the data on {node}, then replace it by the primary's."
                    : $"Keep the data on {node}, because there is no primary. See the advice for {name}.")
            { SuggestedCommand = rebuild };
        if (report.Conditions.HasFlag(CopyConditions.NeedsAttention))
            return new Problem(
                ProblemKind.CopyNeedsAttention, subject,
                $"The copy of {name} on {node} {(report.IsUsable ? "needs attention" : "cannot take over")}{cause}.",
                $"Repair this on {node}. The cluster notices the repair by itself.")
            { SuggestedCommand = $"mbr resource show {name}", ListedAfter = BehindListedAfter };
        if (set.OpenPrimary is not { } primary) return null;
        if (set.FindSwitchoverObstacle(copy.Node) == PromotionObstacle.AwaitsSlots)
            return new Problem(
                ProblemKind.CopyNeedsAttention, subject, $"A failover slot of {name} has not reached {node}, so a failover would lose it.",
                $"Let the slot's consumer advance, or drop the slot. PostgreSQL's log on {node} has the reason.")
            { SuggestedCommand = $"mbr resource show {name}", ListedAfter = SlotListedAfter };
        if (sync is SyncState.InSync or SyncState.Async) return primary.Node == copy.Node ? null : DetectAbandonedSlots(name, node, report);
        var primaryDetail = facts.Formatter.Format(set.FindCopy(primary.Node)?.Report?.Detail ?? "").TrimEnd('.');
        var text = sync == SyncState.CatchingUp
            ? $"The copy of {name} on {node} is catching up{cause}{FormatProgress(report, set.FindLag(copy.Node))}."
            : $"The copy of {name} on {node} does not replicate{cause}{(primaryDetail.Length > 0 ? $"; the primary reports: {primaryDetail}" : "")}.";
        var link = $"the replication link between {node} and {facts.NameOf(primary.Node)}";

        // PostgreSQL reports a failed connection. Without one, the copy is busy: it starts or replays its log.
        var isBusy = set.Spec.Capabilities is ResourceDescriptor<PostgresSettings>
            && !report.Conditions.HasFlag(CopyConditions.CannotConnect);
        var advice = sync == SyncState.CatchingUp ? $"If it makes no progress, check the disk of {node} and {link}."
            : isBusy ? $"The cluster connects it to the primary as soon as it is ready. If this lasts, read the keeper's log on {node}."
            : $"Check {link}.";
        return new Problem(ProblemKind.CopyBehind, subject, text, $"It cannot take over until it is in sync. {advice}")
        { SuggestedCommand = $"mbr resource show {name}", ListedAfter = BehindListedAfter };
    }

    private static Problem? DetectAbandonedSlots(string name, string node, CopyReport secondary)
    {
        var slots = secondary.Switchover.Slots.Where(static slot => !slot.FollowsPrimary).Select(static slot => slot.Name).ToList();
        return slots.Count == 0 ? null : new Problem(
            ProblemKind.CopyNeedsAttention, $"{name}@{node}",
            $"Replication slots of {name} were left behind on {node}, where they retain WAL: {string.Join(", ", slots)}.",
            $"Move {name} back to {node}, or drop them there with pg_drop_replication_slot() and set their clients up again.")
        { SuggestedCommand = $"mbr resource show {name}", ListedAfter = BehindListedAfter };
    }

    private static string FormatProgress(CopyReport report, ulong? lag) =>
        report.Progress is { } percent ? $", {percent} % done" : lag > 0 ? $", {(lag + 1023) / 1024} KiB behind" : "";
}
