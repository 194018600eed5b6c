using Membership.Links;
using Membership.Quorum;
using Membership.Totem;
using Membership.Witness;

namespace Membership.Daemon.Tests.Witness;

/// <summary>Shorthand factories for the ring ids, node reports and witness snapshots that the witness tests use.</summary>
internal static class WitnessTestReports
{
    public static readonly TimeSpan Settle = TimeSpan.FromSeconds(2);

    public static readonly TimeSpan ReportTimeout = TimeSpan.FromSeconds(0.25);

    public static Instant At(double seconds) => new((long)(seconds * 1e9));

    /// <summary>Creates a ring id from a sequence number and members. A member is written as node id * 10 + incarnation, so 11 is node 1 in its first incarnation and 12 is node 1 in its second.</summary>
    public static RingId RingOf(ulong sequence, params int[] members) => new(new NodeId((ushort)(members[0] / 10)), sequence, (ulong)members[0]);

    public static WeightedMember[] Members(params int[] members) => [.. members.Select(member => new WeightedMember(new NodeId((ushort)(member / 10)), (ulong)member, 1))];

    public static ViewMember[] Identities(params int[] members) => [.. Members(members).Select(member => member.Identity)];

    public static NodeReport CreateReport(int member, RingId ring, int totalVotes, params int[] members) => new(
        new NodeId((ushort)(member / 10)), (ulong)member, ring, Members(members), (ulong)totalVotes, true, 7, HeuristicsResult.None, At(0));

    /// <summary>Creates one report per member of each partition, describing that member's partition.</summary>
    public static IEnumerable<NodeReport> ReportsOfAll(int totalVotes, ulong sequence, params int[][] partitions) =>
        partitions.SelectMany((partition, index) => partition.Select(member => CreateReport(member, RingOf(sequence + (ulong)index, partition), totalVotes, partition)));

    public static WitnessSnapshot CreateSnapshot(WitnessAlgorithm algorithm, params IEnumerable<NodeReport> reports) => new()
    {
        Algorithm = algorithm,
        Settle = Settle,
        ReportTimeout = ReportTimeout,
        Reports = [.. reports.OrderBy(report => report.Node)],
    };

    public static Grant CreateGrant(RingId ring, params int[] members) => new(ring, Identities(members), 5, 0);

    public static OutstandingGrant CreateOutstandingGrant(int member, RingId ring, double until, params int[] members) =>
        new(new NodeId((ushort)(member / 10)), ring, Identities(members), At(until));
}
