using Membership.Daemon.Outlooks;
using Membership.Failover;
using Membership.KeeperContract;
using Membership.Links;
using ProblemLevel = Membership.V1.ProblemLevel;

namespace Membership.Daemon.Problems;

/// <summary>Reports the recorded failures of a resource.</summary>
internal static class FailureProblems
{
    /// <summary>The number of failures from which a resource counts as restarting again and again.</summary>
    private const int RepeatedFailuresMin = 3;

    private static readonly TimeSpan RecoveryTimeMin = TimeSpan.FromSeconds(10);

    /// <summary>Returns the problem of a resource that has failed earlier, unless it has failed everywhere.</summary>
    public static Problem? Detect(ProblemFacts facts, ResourceStatus resource)
    {
        if (resource.State == ResourceState.Failed) return null;
        var record = facts.Services.GetValueOrDefault(resource.Spec.Name) is { Failures.IsEmpty: false } known ? known : null;

        // The outage lasts through each retry.
        if (resource.IsOut && (record is { IsExhausted: true } || resource.RepairNode is not null)) return null;
        var seen = record is null ? resource : resource with { Failures = [.. record.Failures] };
        var hasCrashedOften = record is { HasCrashed: true, FailureCount: >= RepeatedFailuresMin };
        if (resource.Failures.Count == 0 && !hasCrashedOften) return null;

        var mayCrashAgain = record is not null && (record.Uptime < RecoveryTimeMin || !record.HasOutlasted(record.LongestRun));
        var isWarning = resource is { IsStopped: false, IsHeld: false }
            && (HasSeriousFailures(resource) || (hasCrashedOften && mayCrashAgain));
        return WithRetryCommand(facts, seen, new Problem(
            ProblemKind.ResourceFailures, resource.Spec.Name, isWarning ? ProblemLevel.Warning : ProblemLevel.Note,
            $"{resource.Spec.Name} {DescribeFailures(facts, seen)}.{DescribeCount(seen)}{DescribeRestartLimit(facts, resource)}",
            AdviseOnPastFailures(facts, seen)));
    }

    /// <summary>One failed health check is enough: a service that hangs leaves no other trace that monitoring could see.</summary>
    private static bool HasSeriousFailures(ResourceStatus resource) =>
        CountFailures(resource) >= RepeatedFailuresMin
        || resource.Failures.Any(failure => failure.Value.IsFinalFor(resource.Spec) || failure.Value.Kind
            is RunFailureKind.CheckFailed or RunFailureKind.CheckUnanswered or RunFailureKind.CannotCheck or RunFailureKind.StartTimedOut);

    private static int CountFailures(ResourceStatus resource) => resource.Failures.Sum(static failure => failure.Value.Count);

    /// <summary>This daemon may have missed earlier failures.</summary>
    private static string DescribeCount(ResourceStatus resource) =>
        CountFailures(resource) is >= RepeatedFailuresMin and var count ? $" It has failed at least {count} times." : "";

    private static string DescribeRestartLimit(ProblemFacts facts, ResourceStatus resource) =>
        resource.Failures.Where(failure => failure.Value.IsFinalFor(resource.Spec)).Select(failure => facts.NameOf(failure.Key))
            .ToList() is [_, ..] nodes
            ? $" It has exceeded its restart limit on {NameListFormatter.Join(nodes)}, so other nodes are tried first."
            : "";

    /// <summary>The cause of an earlier failure may have gone, so the advice does not assume that anything is left to fix.</summary>
    private static string AdviseOnPastFailures(ProblemFacts facts, ResourceStatus resource)
    {
        if (resource.State != ResourceState.Running) return $"{GetFailureAdvice(facts, resource)} Then clear the failures.";
        var journal = RemedyCatalogue.FindUnit(resource) is null ? "" : $"{GetFailureAdvice(facts, resource)} ";
        return $"It is running again. {journal}If the cause has gone, clear the failures. "
            + $"They are cleared automatically once it has run for {ResourceSpec.SteadyAfter.TotalMinutes} minutes.";
    }

    /// <summary>
    /// Formats a clause such as "failed on n1 and n2. Last error on n2: ...". The node of the latest failure comes last.
    /// </summary>
    public static string DescribeFailures(ProblemFacts facts, ResourceStatus resource)
    {
        var failures = SortFailures(facts, resource);
        if (failures.Count == 0) return $"failed: {facts.Formatter.Format(resource.Reason)}";
        var last = facts.Formatter.Format(failures[^1].Value.Reason).TrimEnd('.');
        return $"failed on {NameListFormatter.Join([.. failures.Select(failure => facts.NameOf(failure.Key))])}{(failures.Count > 1 ? $". Last error on {facts.NameOf(failures[^1].Key)}" : "")}: {last}";
    }

    /// <summary>
    /// Returns the advice for a failed resource. For a systemd unit it points to the journal, which holds the program's output.
    /// </summary>
    private static string GetFailureAdvice(ProblemFacts facts, ResourceStatus resource) =>
        resource.Failures.Count > 0 && RemedyCatalogue.FindUnit(resource) is { } unit
            ? $"Find the cause in the journal on {FindNodeOfLastFailure(facts, resource)}: journalctl -n 20 -u {unit}."
            : "Fix the reported error.";

    /// <summary>
    /// Adds the command that retries a failed resource. A masked systemd unit must first be unmasked on the node where it failed.
    /// </summary>
    private static Problem WithRetryCommand(ProblemFacts facts, ResourceStatus resource, Problem problem)
    {
        if (resource.IsStopped && RemedyCatalogue.FindRepairNode(resource) is { } node)
            return problem with
            {
                NextStep = $"{RemedyCatalogue.DescribeRepair(RemedyCatalogue.FindUnit(resource), facts.NameOf(node))}. Then start it.",
                SuggestedCommand = $"mbr resource start {resource.Spec.Name}",
            };
        var isMasked = resource.Failures.Count > 0
            && resource.NotReady.Contains(new(SortFailures(facts, resource)[^1].Key, NotReadyCause.UnitMasked));
        return isMasked && RemedyCatalogue.FindUnit(resource) is { } unit
            ? problem with
            {
                NextStep = "Unmask the systemd unit, then clear the failures.",
                SuggestedCommand = $"systemctl unmask {unit} && mbr resource clear {resource.Spec.Name}",
                NodeToRunCommandOn = FindNodeOfLastFailure(facts, resource),
            }
            : problem with { SuggestedCommand = $"mbr resource clear {resource.Spec.Name}" };
    }

    private static string FindNodeOfLastFailure(ProblemFacts facts, ResourceStatus resource) =>
        facts.NameOf(SortFailures(facts, resource)[^1].Key);

    /// <summary>The quoted error and the advice both concern the last node of this order.</summary>
    private static List<KeyValuePair<NodeId, ResourceFailure>> SortFailures(ProblemFacts facts, ResourceStatus resource)
    {
        var last = facts.Services.GetValueOrDefault(resource.Spec.Name)?.LastNode;
        return [.. resource.Failures.OrderBy(failure => failure.Key == last).ThenBy(static failure => failure.Value.Count)];
    }
}
