using Membership.Daemon.Witness;
using Membership.Daemon.Witness.Client;
using Membership.Links;
using Membership.Quorum;
using Membership.Totem;
using Membership.V1;
using Membership.Witness;
using static Membership.Daemon.Tests.Witness.WitnessTestReports;
using View = Membership.Totem.View;
using WireAnswer = Membership.V1.WitnessAnswer;

namespace Membership.Daemon.Tests.Witness;

/// <summary>
/// Tests daemon and witness with the timing profile lan. Checks how long a surviving node waits, and that two partitions never hold the
/// votes at once despite 20 % clock drift.
/// </summary>
public class WitnessTimingTests
{
    private const double LeaseSeconds = 10;
    private const double SettleSeconds = 2.2;
    private const double ClockFactor = 1.2;

    [Theory]
    [InlineData(600u, 0.3)]
    [InlineData(100u, 0.05)]
    public void Witness_waits_half_of_link_down_for_a_dead_node(uint linkDown, double wait)
    {
        var cluster = new WitnessClusterState(InstantAtSeconds(0), null);
        foreach (var member in new[] { 11, 21 })
        {
            Assert.Null(cluster.OpenSession(InstantAtSeconds(100), (ulong)member, DecodedHello(member, linkDown)));
            Assert.Null(cluster.RecordNodeReport(
                InstantAtSeconds(100), (ulong)member, 1, CreateReport(member, CreateRingId(4, 11, 21), 2, 11, 21), 0));
        }

        Assert.All(cluster.Evaluate(InstantAtSeconds(100), out _), response => Assert.Equal(VoteDecision.Granted, response.Verdict));

        // Node 1, which the tie-breaker prefers, loses power. It sends no more reports, but its session stays open.
        Assert.Null(cluster.RecordNodeReport(InstantAtSeconds(101), 21, 2, CreateReport(21, CreateRingId(8, 21), 2, 21), 0));
        Assert.Equal(VoteDecision.Wait, cluster.Evaluate(InstantAtSeconds(101), out _).Single(response => response.Session == 21).Verdict);

        Assert.Equal(InstantAtSeconds(101) + TimeSpan.FromSeconds(wait), cluster.NextDeadline);
        Assert.Equal(
            VoteDecision.Granted, cluster.Evaluate(cluster.NextDeadline, out _).Single(response => response.Session == 21).Verdict);
    }

    [Theory]
    [InlineData(14.64)]
    [InlineData(12.3)]
    public void Node_uses_a_grant_for_less_time_than_the_witness_reserves_it(double hold)
    {
        var validSeconds = GrantValiditySeconds((uint)(hold * 1000));

        Assert.True(
            (validSeconds + SettleSeconds) * ClockFactor <= hold + 0.001,
            $"the node uses the grant for {validSeconds} s, and the witness reserves it for {hold} s");
        Assert.True(validSeconds > LeaseSeconds * 2 / 3, $"a grant that is valid for {validSeconds} s does not survive one lost renewal");
    }

    [Fact]
    public void Witness_reserves_a_grant_long_enough_for_the_full_lease() => Assert.Equal(
        LeaseSeconds, GrantValiditySeconds((uint)WitnessClusterState.GetVoteWithholdTime(Hello(11)).TotalMilliseconds), precision: 2);

    [Fact]
    public void Grant_saved_without_the_clock_drift_margin_gets_it()
    {
        var record = new PersistedWitnessGrant(
            7, CreateRingId(4, 11), CreateViewMembers(11), TimeSpan.FromSeconds((LeaseSeconds * 1.01) + SettleSeconds));
        var cluster = new WitnessClusterState(InstantAtSeconds(0), record);
        Assert.Null(cluster.OpenSession(InstantAtSeconds(5), 2, Hello(21)));
        Assert.Null(cluster.RecordNodeReport(InstantAtSeconds(5), 2, 1, CreateReport(21, CreateRingId(8, 21), 2, 21), 0));

        cluster.Evaluate(InstantAtSeconds(5), out _);

        Assert.Equal(InstantAtSeconds(14.64), cluster.NextDeadline); // lease plus failure detection time, plus 20 %
    }

    /// <summary>Returns a node's hello message as the witness decodes it.</summary>
    private static WitnessSessionHello DecodedHello(int member, uint linkDown)
    {
        var wire = WitnessCodec.ToProto(Hello(member), "web", "n1");
        wire.LinkDownMs = linkDown;
        return WitnessCodec.FromProto(wire, out _) ?? throw new InvalidOperationException("a valid hello message was rejected");
    }

    private static WitnessSessionHello Hello(int member) => new(
        new NodeId((ushort)(member / 10)), (ulong)member, "0123456789abcdef", WitnessAlgorithm.FiftyFiftySplit, 1, WitnessTieBreaker.Lowest,
        TimeSpan.FromSeconds(LeaseSeconds), TimeSpan.FromSeconds(SettleSeconds))
    { LinkDownTimeout = TimeSpan.FromSeconds(0.6) };

    /// <summary>Returns the number of seconds for which a node treats a grant as valid.</summary>
    private static double GrantValiditySeconds(uint hold)
    {
        var lease = new WitnessLease(Hello(11), new Dictionary<ushort, ulong> { [1] = 1, [2] = 1 });
        lease.RecordObservation(
            new ViewObservation(new View(ViewId.Regular(CreateRingId(4, 11)), CreateViewMembers(11), null, [], []), false, null));
        lease.BeginSession(InstantAtSeconds(100));
        Assert.NotNull(lease.TakeDueReport(InstantAtSeconds(100)));
        Assert.Null(lease.OnResponse(InstantAtSeconds(100), new WireAnswer
        {
            Number = 1,
            Ring = WitnessCodec.ConvertRing(CreateRingId(4, 11)),
            Verdict = WitnessVerdict.Granted,
            Epoch = 3,
            LeaseMs = (uint)(LeaseSeconds * 1000),
            HoldMs = hold,
            Version = "0.3.0",
        }));
        return lease.GetRemainingTime(InstantAtSeconds(100)).TotalSeconds;
    }
}
