using Membership.Daemon.Timeline;
using Membership.Failover;
using OutlookKind = Membership.V1.OutlookKind;
using ProblemLevel = Membership.V1.ProblemLevel;

namespace Membership.Daemon.Problems;

/// <summary>The rule for the headline DOWN: a wanted service does not serve, and is not just starting or moving in time.</summary>
internal static class DownServices
{
    /// <summary>Returns the names under which users know those services. A hidden problem does not count.</summary>
    /// <param name="facts">The facts from which the problems were detected.</param>
    /// <param name="problems">The current problems, one for each id.</param>
    public static IReadOnlyList<string> Find(ProblemFacts facts, IReadOnlyList<V1.Problem> problems)
    {
        if (facts.Resources?.State is not { IsPrimary: true } state) return [];
        var visible = problems.Where(static problem => problem.HiddenMs == 0).ToList();
        if (facts.AwaitsMatchingResources)
            return visible.Exists(static problem => ProblemKind.ResourcesSectionMismatch.Matches(problem.Id))
                ? Name(facts.Configuration.Resources, static _ => true)
                : [];

        var lasting = visible.Where(IsLastingOutage).Select(static problem => problem.About).ToHashSet();
        var servedClones = state.Resources.Where(static each => each.State == ResourceState.Running && !each.IsOut)
            .Select(static each => each.Spec.CopyOf).ToHashSet();

        // The primary role stands for the copies of replicated data.
        var down = state.Resources
            .Where(each => each is { IsStopped: false, IsRemoved: false } && lasting.Contains(each.Spec.Name) && !MayServe(facts, each))
            .Select(static each => each.Spec)
            .Where(spec => spec.CopyOf is null || (spec.Replication is null && !servedClones.Contains(spec.CopyOf)))
            .Select(static spec => spec.Name)
            .ToHashSet();
        return down.Count == 0 ? [] : Name(state.Resources.Select(static each => each.Spec), spec => down.Contains(spec.Name));
    }

    private static List<string> Name(IEnumerable<ResourceSpec> all, Func<ResourceSpec, bool> isDown) =>
    [
        .. ReachedServices.Select(all, spec => isDown(spec) && !spec.IsNotification)
            .Select(static each => each.Spec.ConfiguredName).Distinct(),
    ];

    private static bool IsLastingOutage(V1.Problem problem) => OutageProblems.IsOutage(problem)
        && (problem is { Level: ProblemLevel.Critical } or { Outlook: { Kind: OutlookKind.Until, LeftMs: < 0 } }
            || ProblemKind.HeldResourceFaulty.Matches(problem.Id));

    private static bool MayServe(ProblemFacts facts, ResourceStatus resource) =>
        resource.Code is ReasonCodes.KeeperSilent or ReasonCodes.StatusUnknown
            ? ResourceSituation.MayServe(resource)
            : OutageProblems.MayBeServedByPeer(facts, resource);
}
