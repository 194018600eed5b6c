using Membership.Configuration;

namespace Membership.Daemon.Problems;

/// <summary>Reports the resources whose settings can destroy a file system.</summary>
internal static class HazardProblems
{
    public static IEnumerable<Problem> Detect(ProblemFacts facts)
    {
        var resources = facts.Resources?.State is { IsPrimary: true } state
            ? state.Resources.Where(static each => !each.IsRemoved).Select(static each => each.Spec)
            : facts.Configuration.Resources;
        return
        [
            .. SharedDiskHazards.Find(resources, facts.Configuration.Nodes.Count).Select(ToProblem),
            .. facts.Host.Hazards.Select(hazard =>
                ToProblem(hazard) with { Text = $"On {facts.Self.Name}, {hazard.Resource} {hazard.Text}.", IsObservedLocally = true }),
        ];
    }

    private static Problem ToProblem(DataHazard hazard) =>
        new(ProblemKind.ResourceUnsafe, hazard.Resource, $"{hazard.Resource} {hazard.Text}.", hazard.Remedy);
}
