using Membership.Daemon.Witness;
using Membership.Daemon.Witness.Client;
using Membership.Links;
using Membership.Quorum;
using Membership.Totem;
using Membership.Witness;
using static Membership.Daemon.Tests.Witness.WitnessTestReports;

namespace Membership.Daemon.Tests.Witness;

/// <summary>Tests the witness's promises to a pair whose nodes 1 and 2 have had its votes together since second 20.</summary>
public sealed class WitnessPromiseTests
{
    private const int First = 11, Second = 21;

    private readonly PersistedWitnessGrant? _record;
    private WitnessClusterState _witness = new(InstantAtSeconds(0), null);
    private ulong _reportNumber;

    public WitnessPromiseTests()
    {
        OpenSessions(20);
        _witness.RecordNodeReport(InstantAtSeconds(20), First, ++_reportNumber, CreatePairReport(First), 0);
        _witness.Evaluate(InstantAtSeconds(20), out _record);
        Assert.Equal(VoteDecision.Granted, Send(20, CreatePairReport(Second)).Verdict);
    }

    [Fact]
    public void Witness_promises_while_it_decides_and_afterwards_only_to_the_winner()
    {
        var undecided = Send(21, CreateLoneReport(Second) with { WantsPromise = true });
        var winner = Send(21.1, CreateLoneReport(First) with { WantsPromise = true });
        var loser = Send(21.2, CreateLoneReport(Second) with { WantsPromise = true });

        Assert.Equal((VoteDecision.Wait, true), (undecided.Verdict, undecided.PromiseVotingNumber.HasValue));
        Assert.Equal((VoteDecision.Granted, true), (winner.Verdict, winner.PromiseVotingNumber.HasValue));
        Assert.Equal((VoteDecision.Refused, false), (loser.Verdict, loser.PromiseVotingNumber.HasValue));
    }

    [Theory]
    [InlineData(NodeRank.Idle, NodeRank.Owner, VoteDecision.Granted)]
    [InlineData(NodeRank.Unable, NodeRank.Idle, VoteDecision.Granted)]
    [InlineData(NodeRank.Owner, NodeRank.Owner, VoteDecision.Refused)]
    [InlineData(NodeRank.None, NodeRank.Owner, VoteDecision.Refused)]
    public void Higher_rank_wins_although_it_reports_later_and_then_falls(NodeRank first, NodeRank second, VoteDecision forSecond)
    {
        Send(20.5, CreatePairReport(Second) with { Rank = second });
        Send(21, CreateLoneReport(First) with { Rank = first });

        Assert.Equal(forSecond, Send(21.1, CreateLoneReport(Second) with { Rank = second }).Verdict);
        Assert.Equal(forSecond, Send(22, CreateLoneReport(Second) with { Rank = NodeRank.Unable }).Verdict);
    }

    [Theory]
    [InlineData(TieBreakerKind.None, NodeRank.Owner)]
    [InlineData(TieBreakerKind.Lowest, NodeRank.None)]
    public void Node_reports_its_rank_only_without_a_configured_tie_breaker(TieBreakerKind tieBreaker, NodeRank reported)
    {
        var lease = CreateClientLease();
        lease.UpdateSettings(CreateHello(First) with { TieBreaker = new(tieBreaker, []) }, new Dictionary<ushort, ulong>());
        lease.Rank = NodeRank.Owner;
        lease.BeginSession(InstantAtSeconds(20));

        Assert.Equal((uint)reported, lease.TakeDueReport(InstantAtSeconds(20))?.Rank);
    }

    [Fact]
    public void Promise_leaves_at_once_and_the_grant_only_when_the_newest_record_is_on_disk()
    {
        Assert.NotNull(_record);
        var (outbox, newer) = (new WitnessOutbox(), _record with { Epoch = 2 });
        var grant = Send(21, CreateLoneReport(First) with { WantsPromise = true }) with { VotingNumber = 5 };
        outbox.Submit([], _record);

        var early = Assert.Single(outbox.Submit([grant], newer));

        Assert.Equal((VoteDecision.Wait, 0UL, true), (early.Verdict, early.VotingNumber, early.PromiseVotingNumber.HasValue));
        Assert.Empty(outbox.OnSaved(_record));
        Assert.Equal([grant], outbox.OnSaved(newer));
    }

    [Fact]
    public void Loser_that_still_reports_the_old_ring_gets_no_promise_after_the_winner_has_lost_its_session()
    {
        Assert.Equal(VoteDecision.Granted, Send(21, CreateLoneReport(First)).Verdict);
        _witness.CloseSession(First);

        Assert.Null(Send(21.1, CreatePairReport(Second) with { WantsPromise = true }).PromiseVotingNumber);
    }

    [Fact]
    public void Grant_reports_the_age_of_the_last_promise_to_a_node_outside_its_ring()
    {
        Send(21, CreatePairReport(Second) with { WantsPromise = true });
        Send(21.25, CreatePairReport(Second));

        var grant = Send(21.5, CreateLoneReport(First) with { WantsPromise = true });

        Assert.Equal(500u, WitnessCodec.ToProto(grant).OutsidePromiseAgeMs);
    }

    [Fact]
    public void Restarted_witness_promises_nothing_before_its_first_grant_and_assumes_a_promise_at_its_start()
    {
        _witness = new WitnessClusterState(InstantAtSeconds(30), _record);
        OpenSessions(30);

        Assert.Null(Send(30.5, CreatePairReport(First) with { WantsPromise = true }).PromiseVotingNumber);
        var grant = Send(33, CreatePairReport(First) with { WantsPromise = true });
        Assert.Equal((true, TimeSpan.FromSeconds(3)), (grant.PromiseVotingNumber.HasValue, grant.LastPromiseOutsideRingAge));
    }

    [Fact]
    public void Client_passes_on_the_stamp_of_the_request_that_was_answered()
    {
        var lease = CreateClientLease();
        lease.RequestPromise(new Instant(1));
        var asking = lease.TakeDueReport(InstantAtSeconds(21))!;
        lease.RequestPromise(new Instant(2));
        lease.TakeDueReport(InstantAtSeconds(21.1));

        _reportNumber = asking.Number + 10;
        var answer = Send(21.2, WitnessCodec.FromProto(asking, CreateHello(First), out _)!) with { Number = asking.Number };
        lease.OnResponse(InstantAtSeconds(21.3), WitnessCodec.ToProto(answer));

        Assert.Equal(new Instant(1), lease.LatestPromise?.Stamp);
    }

    [Fact]
    public void Client_limits_its_requests_to_a_witness_that_does_not_answer()
    {
        var lease = CreateClientLease();
        List<int> sentAtMs = [];

        for (var ms = 0; ms < 1000; ms += 10)
        {
            lease.RequestPromise(new Instant(ms + 1));
            if (lease.TakeDueReport(new Instant((21_000L + ms) * 1_000_000)) is not null) sentAtMs.Add(ms);
        }

        Assert.Equal([0, 40, 80, 120, 160, 200, 240, 280], sentAtMs);
    }

    private static WitnessSessionHello CreateHello(int member) => new(
        new NodeId((ushort)(member / 10)), (ulong)member, "same", WitnessAlgorithm.FiftyFiftySplit, 1, WitnessTieBreaker.Lowest,
        TimeSpan.FromSeconds(6), SettleTime)
    { LinkDownTimeout = LinkDownTime };

    private static WitnessNodeReport CreatePairReport(int member) => CreateReport(member, CreateRingId(4, First, Second), 2, First, Second);

    private static WitnessNodeReport CreateLoneReport(int member) => CreateReport(member, CreateRingId(8, member), 2, member);

    private static WitnessLease CreateClientLease()
    {
        var lease = new WitnessLease(CreateHello(First), new Dictionary<ushort, ulong> { [1] = 1, [2] = 1 });
        var view = new View(ViewId.Regular(CreateRingId(4, First, Second)), CreateViewMembers(First, Second), null, [], []);
        lease.RecordObservation(new ViewObservation(view, true, null));
        lease.BeginSession(InstantAtSeconds(20));
        return lease;
    }

    private void OpenSessions(double at)
    {
        foreach (var member in (int[])[First, Second]) _witness.OpenSession(InstantAtSeconds(at), (ulong)member, CreateHello(member));
    }

    private WitnessSessionResponse Send(double at, WitnessNodeReport report)
    {
        Assert.Null(_witness.RecordNodeReport(InstantAtSeconds(at), report.Incarnation, ++_reportNumber, report, 0));
        return _witness.Evaluate(InstantAtSeconds(at), out _).Single(response => response.Session == report.Incarnation);
    }
}
