namespace Membership.Cli.Problems;

/// <summary>Tracks which problems appeared or were resolved between two status reads, for the watch commands.</summary>
internal sealed class ProblemChanges
{
    private Dictionary<string, string> _known = [];

    /// <summary>Returns a line for each problem that appeared or was resolved since the last call. The first call returns all problems that are not hidden.</summary>
    public IReadOnlyList<string> Since(ProblemList list)
    {
        var now = list.Felt.DistinctBy(static problem => problem.Id).ToDictionary(static problem => problem.Id, static problem => problem.Text);
        List<string> lines =
        [
            .. _known.Where(known => !now.ContainsKey(known.Key)).Select(static known => $"resolved: {known.Value}"),
            .. now.Where(problem => !_known.ContainsKey(problem.Key)).Select(static problem => $"problem: {problem.Value}"),
        ];
        _known = now;
        return lines;
    }
}
