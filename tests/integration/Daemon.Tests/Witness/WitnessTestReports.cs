using Membership.Links;
using Membership.Quorum;
using Membership.Totem;
using Membership.Witness;

namespace Membership.Daemon.Tests.Witness;

/// <summary>Shorthand factories for the ring ids, node reports and witness snapshots that the witness tests use.</summary>
internal static class WitnessTestReports
{
    public static readonly TimeSpan SettleTime = TimeSpan.FromSeconds(2);

    public static readonly TimeSpan LinkDownTime = SettleTime * 3 / 11;

    public static readonly TimeSpan ReportTimeout = TimeSpan.FromSeconds(0.25);

    public static Instant InstantAtSeconds(double seconds) => new((long)(seconds * 1e9));

    /// <summary>
    /// Creates a ring id from a sequence number and members. A member is written as node id * 10 + incarnation, so 11 is node 1 in its
    /// first incarnation and 12 is node 1 in its second.
    /// </summary>
    public static RingId CreateRingId(ulong sequence, params int[] members) =>
        new(new NodeId((ushort)(members[0] / 10)), sequence, (ulong)members[0]);

    public static WeightedMember[] CreateWeightedMembers(params int[] members) =>
        [.. members.Select(member => new WeightedMember(new NodeId((ushort)(member / 10)), (ulong)member, 1))];

    public static ViewMember[] CreateViewMembers(params int[] members) =>
        [.. CreateWeightedMembers(members).Select(member => member.Identity)];

    public static WitnessNodeReport CreateReport(int member, RingId ring, int totalVotes, params int[] members) => new(
        new NodeId((ushort)(member / 10)), (ulong)member, ring, CreateWeightedMembers(members), (ulong)totalVotes, true, 7,
        HeuristicsResult.None, InstantAtSeconds(0));

    /// <summary>Creates one report per member of each partition, describing that member's partition.</summary>
    public static IEnumerable<WitnessNodeReport> CreateReportsForAllMembers(int totalVotes, ulong sequence, params int[][] partitions) =>
        partitions.SelectMany((partition, index) =>
            partition.Select(member => CreateReport(member, CreateRingId(sequence + (ulong)index, partition), totalVotes, partition)));

    public static WitnessDecisionInput CreateSnapshot(WitnessAlgorithm algorithm, params IEnumerable<WitnessNodeReport> reports) => new()
    {
        Algorithm = algorithm,
        FailureDetectionTime = SettleTime,
        ReportTimeout = ReportTimeout,
        Reports = [.. reports.OrderBy(report => report.Node)],
    };

    public static WitnessVoteGrant CreateGrant(RingId ring, params int[] members) => new(ring, CreateViewMembers(members), 5, 0);

    public static OutstandingGrant CreateOutstandingGrant(int member, RingId ring, double until, params int[] members) =>
        new(new NodeId((ushort)(member / 10)), ring, CreateViewMembers(members), InstantAtSeconds(until));
}
