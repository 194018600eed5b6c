using Membership.Daemon.History;
using Membership.Daemon.Infrastructure;
using Membership.Failover;
using Membership.Links;
using Membership.Quorum;

namespace Membership.Daemon.Tests.History;

/// <summary>Tests the decision log file and the output of <c>membershipd --replay</c>.</summary>
public sealed class DecisionFileTests : IDisposable
{
    private static readonly DateTimeOffset Now = new(2026, 12, 23, 4, 50, 0, TimeSpan.Zero);
    private readonly string _file = Path.GetTempFileName();

    [Fact]
    public void Replay_confirms_matching_decisions_or_reports_the_first_difference()
    {
        var log = new DecisionLog { Now = new Instant(5_000_000_000) };
        var input = new QuorumInput(
            new QuorumOptions
            {
                Self = default,
                Voters = [new Voter(new NodeId(1), 1), new Voter(new NodeId(2), 1), new Voter(new NodeId(3), 1)],
            },
            QuorumRecord.Empty, [new PresentNode(new NodeId(1), false, false, false), new PresentNode(new NodeId(2), false, false, false)],
            false);
        log.RecordQuorumDecision(input, new QuorumState(null, true, 2, 2, 3, "", [], 1, false, false, default));
        Write(log);
        Assert.Equal((0, "Replayed 1 decision of node 1"), Replay(29));

        log.RecordQuorumDecision(input, new QuorumState(null, true, 1, 2, 3, "", [], 1, false, false, default));
        Write(log);
        Assert.Equal((1, "2026-12-23 04:49:55.000 UTC, line 3, after votes were counted:"), Replay(62));
    }

    [Theory]
    [InlineData("")]
    [InlineData("cluster: web\n")]
    [InlineData("{\"decisions\":2,\"node\":1,\"version\":\"9\",\"written\":\"2026-12-23T00:00:00Z\"}\n")]
    [InlineData("{\"decisions\":1,\"node\":1,\"version\":\"1\",\"written\":\"2026-12-23T00:00:00Z\"}\n"
        + "{\"at\":\"2026-12-23T00:00:00Z\",\"input\":\"View\",\"bytes\":\"AAAA\",\"decided\":[]}\n")]
    public void Replay_rejects_an_invalid_decision_file(string text)
    {
        File.WriteAllText(_file, text);
        Assert.Equal(65, Assert.Throws<DaemonStartException>(() => DecisionReplayProgram.Run(_file, TextWriter.Null)).ExitCode);
    }

    public void Dispose() => File.Delete(_file);

    private void Write(DecisionLog log) =>
        File.WriteAllBytes(
            _file, DecisionLogFile.Create(new NodeId(1), log.Steps, log.IsTruncated, new Instant(10_000_000_000), Now).ToBytes());

    private (int Code, string Output) Replay(int prefixLength)
    {
        using var output = new StringWriter();
        return (DecisionReplayProgram.Run(_file, output), output.ToString()[..prefixLength]);
    }
}
