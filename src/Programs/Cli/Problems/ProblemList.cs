using Membership.V1;

namespace Membership.Cli.Problems;

/// <summary>
/// The problems that a daemon reports. All screens and checks read them from here instead of diagnosing the cluster themselves.
/// </summary>
internal sealed class ProblemList
{
    private static readonly Version OldestDaemon = new(0, 3, 0);

    private ProblemList(IReadOnlyList<Problem> all) => All = all;

    /// <summary>All problems, most severe first and hidden ones last.</summary>
    public IReadOnlyList<Problem> All { get; }

    /// <summary>The problems that are not hidden.</summary>
    public IEnumerable<Problem> Visible => Shown.Where(static problem => problem.HiddenMs == 0);

    /// <summary>The problems that an operator has hidden temporarily.</summary>
    public IEnumerable<Problem> Hidden => Shown.Where(static problem => problem.HiddenMs > 0);

    /// <summary>The problems for which no other in this list stands.</summary>
    public IEnumerable<Problem> Shown =>
        All.Where(problem => problem.ShownWith.Length == 0 || All.All(each => each.Id != problem.ShownWith));

    /// <summary>Returns the kind of a problem, which is the part of its ID before the first colon.</summary>
    public static string GetKind(Problem problem) => problem.Id.Split(':')[0];

    /// <summary>Extracts the problem list from a status response.</summary>
    /// <exception cref="CliException">The daemon is unsupported, so an empty list would not show that the cluster is healthy.</exception>
    public static ProblemList FromStatus(GetStatusResponse status) =>
        Version.TryParse(status.Version, out var version) && version < OldestDaemon
            ? throw new CliException(
                ErrorCatalogue.Unsupported,
                ("detail", $"{status.NodeName} runs membershipd {version}, and this mbr needs {OldestDaemon} or later"))
            : new(status.Problems);

    /// <summary>
    /// Returns the problems of some resources, or of their copies. It also filters by kind, because a node or the cluster may have the
    /// same name.
    /// </summary>
    public ProblemList ForResource(params string?[] names) =>
        new(
        [
            .. All.Where(problem =>
                GetKind(problem) is var kind && (kind.StartsWith("resource-", StringComparison.Ordinal) || kind == "starts-by-itself")
                && problem.About.Split(':')[0] is var about && (names.Contains(about) || names.Contains(about.Split('@')[0]))),
        ]);

    /// <summary>Returns the list without the problems of the given kind.</summary>
    public ProblemList WithoutKind(string kind) => new([.. All.Where(problem => GetKind(problem) != kind)]);
}
