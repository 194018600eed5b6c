using Microsoft.Extensions.Logging;

namespace Membership.Daemon.Problems;

/// <summary>Logs each key mismatch once. The packets are dropped silently, and a node with the wrong key can tell no other.</summary>
internal sealed class WrongKeyLog(ILogger logger, string self)
{
    private HashSet<string> _logged = [];

    public void OnProblemsDetected(IEnumerable<Problem> detected)
    {
        var mismatches = detected.Where(static problem => problem.Kind == ProblemKind.WrongKey).ToList();
        foreach (var problem in mismatches.Where(problem => !_logged.Contains(problem.Id)))
            Log.WrongKey(logger, self, problem.Text, problem.NextStep);
        _logged = [.. mismatches.Select(static problem => problem.Id)];
    }
}
