using Membership.Daemon.Problems;
using Membership.Daemon.Tests.Access;

namespace Membership.Daemon.Tests.Problems;

public sealed class WrongKeyLogTests
{
    [Fact]
    public void Node_with_the_wrong_key_says_so_once_in_its_own_log()
    {
        var cluster = new ProblemFactsBuilder(3);
        foreach (var node in new[] { 2, 3 })
            cluster.MakeNodeUnreachable(node).ChangePeerStatus(node, static peer => peer with { TimeSinceKeyMismatch = TimeSpan.Zero });
        using var lines = new RecordingLog();
        var log = new WrongKeyLog(lines, "n1");

        log.OnProblemsDetected(cluster.DetectProblems());
        log.OnProblemsDetected(cluster.DetectProblems());

        Assert.StartsWith("node n1: n1 uses a different cluster key", Assert.Single(lines.GetLines(1032)), StringComparison.Ordinal);
    }
}
