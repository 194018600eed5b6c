using Membership.Cli.Problems;
using Membership.Cli.Resources;
using Membership.V1;

namespace Membership.Cli.Checks;

/// <summary>Evaluates the resource health check against thresholds. Has no side effects.</summary>
internal static class ResourceChecks
{
    /// <summary>
    /// Checks the resources. The result is critical if too many resources are down, or if quorum is lost, because a partition without
    /// quorum runs nothing. It is a warning if too many issues could affect the next failover.
    /// </summary>
    /// <param name="table">The current resource table.</param>
    /// <param name="problems">
    /// The daemon's problems. A resource with a critical problem, such as a transition that takes too long, also counts as down.
    /// </param>
    /// <param name="warning">
    /// The warning threshold. It counts resources that failed, fail their probes or checks, are in transition, are held and not working
    /// or cannot fail over, and nodes with no keeper or a different resources section.
    /// </param>
    /// <param name="critical">The critical threshold. It counts resources that should be running but are not.</param>
    public static CheckResult Evaluate(ResourceTable table, ProblemList problems, long warning, long critical)
    {
        var text = new ResourceFormatter(table);
        var down = table.Resources
            .Where(resource =>
                (ResourceFormatter.IsDown(resource) && !IsLeftToProblemList(resource, problems))
                || FindCriticalProblem(problems, resource) is not null)
            .ToList();
        var heldFaulty = table.Resources.Where(resource => HasProblem(problems, resource, "resource-held-faulty")).Except(down).ToList();
        var inTransition = table.Resources
            .Where(static resource =>
                resource.Wanted != 0
                && resource.State is ResourceState.Starting or ResourceState.Stopping or ResourceState.Unknown or ResourceState.Blocked)
            .Except(down)
            .Except(heldFaulty)
            .ToList();
        var withoutFailover = table.Resources.Where(resource => HasProblem(problems, resource, "resource-no-failover")).ToList();
        var withoutStandby = table.Resources.Where(resource => HasProblem(problems, resource, "resource-not-ready")).ToList();
        var failingProbes = table.Resources.Where(resource => HasProblem(problems, resource, "resource-weighted-probes")).ToList();
        var failingChecks = table.Resources.Where(resource => HasProblem(problems, resource, "resource-checks-fail")).ToList();
        var failed = table.Resources
            .Where(resource => resource.Failures.Count > 0 || HasProblem(problems, resource, "resource-failures")).ToList();
        var differing = table.Nodes.Where(static node => node.SectionDiffers).ToList();
        var withoutKeeper = table.Nodes.Where(static node => node.KeeperMissing).ToList();
        var running = table.Resources.Count(static resource => resource.State is ResourceState.Running);
        var expected = table.Resources.Count(static resource => !ResourceFormatter.IsOnUnavailableNode(resource));
        var warningCount = inTransition.Count + failed.Count + differing.Count + withoutKeeper.Count
            + heldFaulty.Count + withoutFailover.Count + withoutStandby.Count + failingProbes.Count + failingChecks.Count;
        var hasResources = table.Resources.Count + differing.Count > 0;
        var state = (hasResources && !table.Quorate) || (down.Count >= critical && down.Count > 0) ? CheckState.Critical
            : warningCount >= warning && warningCount > 0 ? CheckState.Warning
            : CheckState.Ok;
        var message = (table.Resources.Count == 0
            ? "no resources are configured"
            : $"{running} of {expected} resources running") +
            (hasResources && !table.Quorate ? " (last known state; this partition has no quorum)" : "") +
            (down.Count > 0
                ? $"; {DescribeDownResource(text, problems, down[0])}{(down.Count > 1 ? $"; {down.Count - 1} more are not running" : "")}"
                : "") +
            FormatNames("in transition", inTransition.Select(static resource => resource.Name)) +
            FormatNames("held and not working", heldFaulty.Select(static resource => resource.Name)) +
            FormatNames("probes fail", failingProbes.Select(static resource => resource.Name)) +
            FormatNames("checks fail", failingChecks.Select(static resource => resource.Name)) +
            FormatNames("cannot fail over", withoutFailover.Select(static resource => resource.Name)) +
            FormatNames("no ready standby", withoutStandby.Select(static resource => resource.Name)) +
            FormatNames("failed earlier", failed.Except(down).Select(static resource => resource.Name)) +
            FormatNames("different resources section", differing.Select(static node => node.Name)) +
            FormatNames("no keeper", withoutKeeper.Select(static node => node.Name));
        return new CheckResult("resources", state, message,
            [
                ("resources", table.Resources.Count), ("running", running), ("down", down.Count), ("moving", inTransition.Count),
                ("failed", failed.Count), ("section_differs", differing.Count), ("keeper_missing", withoutKeeper.Count),
            ],
            [
                .. table.Resources.Select(static resource =>
                    new CheckMetric(
                        "resource_running", "1 if the resource is running.", resource.State is ResourceState.Running ? 1 : 0,
                        ("resource", resource.Name))),
                .. table.Resources.Select(static resource =>
                    new CheckMetric(
                        "resource_failures", "Uncleared failures of the resource, summed over all nodes.",
                        resource.Failures.Sum(static failure => failure.Count), ("resource", resource.Name))),
                .. table.Nodes.Select(static node =>
                    new CheckMetric(
                        "node_section_differs", "1 if the resources section in the node's file differs from the active configuration.",
                        node.SectionDiffers ? 1 : 0, ("node", node.Name))),
                .. table.Nodes.Select(static node =>
                    new CheckMetric(
                        "node_keeper_missing", "1 if the node's keeper does not respond, so the node cannot start resources.",
                        node.KeeperMissing ? 1 : 0, ("node", node.Name))),
            ]);
    }

    /// <summary>
    /// Returns whether only the daemon's problems decide if a resource is down: the daemon knows whether a wait for the probes of members
    /// has lasted too long, and reports a held or stopped resource as a warning.
    /// </summary>
    private static bool IsLeftToProblemList(ResourceStatus resource, ProblemList problems) =>
        resource is { NeedsOperator: false, Code: "not-probed" or "awaits-leader" }
            or { Stopped: true, State: ResourceState.Unknown, Owner: 0 }
        || HasProblem(problems, resource, "resource-held-faulty");

    private static bool HasProblem(ProblemList problems, ResourceStatus resource, string kind) =>
        problems.ForResource(resource.Name).Visible
            .Any(problem => ProblemList.GetKind(problem) == kind && problem.Level != ProblemLevel.Note);

    private static Problem? FindCriticalProblem(ProblemList problems, ResourceStatus resource) =>
        problems.ForResource(resource.Name).Visible.FirstOrDefault(static problem => problem.Level == ProblemLevel.Critical);

    /// <summary>
    /// Describes why a resource is down. If it is running but does not serve its clients, only the problem text shows that.
    /// </summary>
    private static string DescribeDownResource(ResourceFormatter text, ProblemList problems, ResourceStatus resource) =>
        resource.State == ResourceState.Running && FindCriticalProblem(problems, resource) is { } problem
            ? problem.Text.TrimEnd('.')
            : text.Describe(resource);

    private static string FormatNames(string label, IEnumerable<string> names) =>
        names.ToList() is { Count: > 0 } list ? $"; {label}: {NameList.Format(list)}" : "";
}
