using Membership.Cli.Problems;
using Membership.V1;

namespace Membership.Cli.Configuration;

/// <summary>
/// Selects the cluster problems that concern configuration files: files that are not loaded yet, are invalid, or need a restart. Does no
/// I/O.
/// </summary>
internal static class ConfigurationFileProblems
{
    private static readonly string[] Kinds = ["configuration", "file-mistake", "restart-needed", "resources-differ"];

    /// <summary>Returns the file problems that the per-node comparison in <paramref name="cluster"/> does not already show.</summary>
    public static IReadOnlyList<Problem> FindNotShownInDiff(ProblemList problems, GetConfigurationResponse cluster) =>
        [.. problems.All.Where(problem => IsAboutFile(problem) && !IsAlreadyShown(problem, cluster))];

    // Votes that an operator has overridden differ from every file alike.
    private static bool IsAboutFile(Problem problem) =>
        Kinds.Contains(ProblemList.GetKind(problem)) && problem.Id is not ("configuration:votes" or "configuration:expected-votes");

    // A problem that names no node is about a pending change, which the unsettled cluster state already shows. A resources-differ problem
    // is redundant if the node's differences include the resources.
    private static bool IsAlreadyShown(Problem problem, GetConfigurationResponse cluster) =>
        cluster.Files.FirstOrDefault(file => file.Name == problem.About) is not { } file
            ? !cluster.Settled
            : ProblemList.GetKind(problem) == "resources-differ"
                && file.Differences.Any(static difference => difference.What == "resources");
}
