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
    public void A_file_that_comes_to_the_same_decisions_says_so_and_one_that_does_not_names_the_first()
    {
        var log = new DecisionLog { Now = new Instant(5_000_000_000) };
        var question = new QuorumInput(new QuorumOptions { Self = default, Voters = [new Voter(new NodeId(1), 1), new Voter(new NodeId(2), 1), new Voter(new NodeId(3), 1)] }, QuorumRecord.Empty, [new PresentNode(new NodeId(1), false, false, false), new PresentNode(new NodeId(2), false, false, false)], false);
        log.Count(question, new QuorumState(null, true, 2, 2, 3, "", [], 1, false, false, []));
        Write(log);
        Assert.Equal((0, "Replayed 1 decisions of node 1"), Replay(30));

        log.Count(question, new QuorumState(null, true, 1, 2, 3, "", [], 1, false, false, []));
        Write(log);
        Assert.Equal((1, "2026-12-23 04:49:55.000 UTC, line 3, after votes were counted:"), Replay(62));
    }

    [Theory]
    [InlineData("")]
    [InlineData("cluster: web\n")]
    [InlineData("{\"decisions\":2,\"node\":1,\"version\":\"9\",\"written\":\"2026-12-23T00:00:00Z\"}\n")]
    [InlineData("{\"decisions\":1,\"node\":1,\"version\":\"1\",\"written\":\"2026-12-23T00:00:00Z\"}\n{\"at\":\"2026-12-23T00:00:00Z\",\"input\":\"View\",\"bytes\":\"AAAA\",\"decided\":[]}\n")]
    public void What_is_no_such_file_is_refused(string text)
    {
        File.WriteAllText(_file, text);
        Assert.Equal(65, Assert.Throws<StartException>(() => ReplayProgram.Run(_file, TextWriter.Null)).ExitCode);
    }

    public void Dispose() => File.Delete(_file);

    private void Write(DecisionLog log) => File.WriteAllBytes(_file, DecisionFile.Create(new NodeId(1), log.Steps, log.IsCut, new Instant(10_000_000_000), Now).ToBytes());

    private (int Code, string Said) Replay(int characters)
    {
        using var output = new StringWriter();
        return (ReplayProgram.Run(_file, output), output.ToString()[..characters]);
    }
}
