namespace Membership.Cli.Problems;

/// <summary>Tracks which problems appeared or were resolved between two status reads, for the watch commands.</summary>
internal sealed class ProblemChangeTracker
{
    private Dictionary<string, string> _known = [];

    /// <summary>
    /// Returns a line for each problem that appeared or was resolved since the last call. The first call returns all problems that are not
    /// hidden.
    /// </summary>
    public IReadOnlyList<string> Update(ProblemList list)
    {
        var current = list.Visible.DistinctBy(static problem => problem.Id)
            .ToDictionary(static problem => problem.Id, static problem => problem.Text);
        List<string> lines =
        [
            .. _known.Where(known => !current.ContainsKey(known.Key)).Select(static known => $"resolved: {known.Value}"),
            .. current.Where(problem => !_known.ContainsKey(problem.Key)).Select(static problem => $"problem: {problem.Value}"),
        ];
        _known = current;
        return lines;
    }
}
