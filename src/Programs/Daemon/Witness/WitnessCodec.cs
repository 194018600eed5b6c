using Membership.Configuration;
using Membership.Links;
using Membership.Quorum;
using Membership.Totem;
using Membership.V1;
using Membership.Witness;

namespace Membership.Daemon.Witness;

/// <summary>
/// Converts between witness protocol messages and validated values. An invalid message is rejected as a whole, with a reason.
/// </summary>
internal static class WitnessCodec
{
    /// <summary>The maximum size of a protocol message. A report of the largest cluster is under 4 KiB.</summary>
    public const int MessageBytesMax = 16 * 1024;

    private const int DigestDigits = 16;

    /// <summary>
    /// The maximum failure detection time, which corresponds to the slowest timing that a configuration allows.
    /// </summary>
    public static readonly TimeSpan DetectionTimeMax = TimeSpan.FromMinutes(3);

    /// <summary>The minimum lease. It must allow three renewals over a slow link.</summary>
    public static readonly TimeSpan LeaseDurationMin = TimeSpan.FromSeconds(1);

    /// <summary>The maximum lease. When a partition goes silent, no other can get the witness's votes for this long.</summary>
    public static readonly TimeSpan LeaseDurationMax = TimeSpan.FromMinutes(6);

    /// <summary>Validates a hello message. Returns null and sets the reason if it is invalid.</summary>
    public static WitnessSessionHello? FromProto(WitnessHello hello, out string error)
    {
        error = "";
        if (!ConfigurationReader.IsValidName(hello.Cluster))
            error = $"the cluster name is {Printable.Quote(hello.Cluster)}, not {ConfigurationReader.NameSyntax}";
        else if (!ConfigurationReader.IsValidName(hello.NodeName))
            error = $"the node name is {Printable.Quote(hello.NodeName)}, not {ConfigurationReader.NameSyntax}";
        else if (hello.Node is 0 or > ushort.MaxValue) error = $"node id {hello.Node} is not between 1 and {ushort.MaxValue}";
        else if (hello.ConfigDigest.Length != DigestDigits || !hello.ConfigDigest.All(char.IsAsciiHexDigitLower))
            error = $"the digest is {Printable.Quote(hello.ConfigDigest)}, not {DigestDigits} hex digits";
        else if (hello.Method is not (WitnessMethod.Ffsplit or WitnessMethod.Lms)) error = $"unknown algorithm {(int)hello.Method}";
        else if (hello.Tie is < WitnessTie.Lowest or > WitnessTie.List) error = $"unknown tie-breaker {(int)hello.Tie}";
        else if (hello.TieNodes.Count > NodeTable.NodesMax || hello.TieNodes.Any(node => node is 0 or > ushort.MaxValue))
            error = "the tie-breaker's node list is too long or contains an invalid node id";
        else if (Milliseconds(hello.LeaseMs) < LeaseDurationMin || Milliseconds(hello.LeaseMs) > LeaseDurationMax)
            error = $"the lease of {hello.LeaseMs} ms is not between {Units.Format(LeaseDurationMin)} and {Units.Format(LeaseDurationMax)}";
        else if (hello.SettleMs == 0 || Milliseconds(hello.SettleMs) > DetectionTimeMax)
            error = $"the failure detection time of {hello.SettleMs} ms is not between 1ms and {Units.Format(DetectionTimeMax)}";
        else if (hello.LinkDownMs > hello.SettleMs)
            error = $"the failure detection time of {hello.SettleMs} ms is shorter than link_down ({hello.LinkDownMs} ms)";
        if (error.Length > 0) return null;
        var tie = new WitnessTieBreaker(
            hello.Tie switch
            {
                WitnessTie.Highest => TieBreakerKind.Highest,
                WitnessTie.List => TieBreakerKind.List,
                _ => TieBreakerKind.Lowest,
            },
            [.. hello.TieNodes.Select(node => new NodeId((ushort)node))]);
        return new WitnessSessionHello(
            new NodeId((ushort)hello.Node), hello.Boot, hello.ConfigDigest, ToAlgorithm(hello.Method), hello.Votes, tie,
            Milliseconds(hello.LeaseMs), Milliseconds(hello.SettleMs))
        { LinkDownTimeout = Milliseconds(hello.LinkDownMs) };
    }

    /// <summary>Converts a hello to its protobuf form.</summary>
    public static WitnessHello ToProto(WitnessSessionHello hello, string cluster, string nodeName) => new()
    {
        Cluster = cluster,
        Node = hello.Node.Value,
        NodeName = nodeName,
        Boot = hello.Incarnation,
        ConfigDigest = hello.Digest,
        Method = hello.Algorithm is WitnessAlgorithm.LastManStanding ? WitnessMethod.Lms : WitnessMethod.Ffsplit,
        Votes = hello.Votes,
        Tie = hello.TieBreaker.Kind switch
        {
            TieBreakerKind.Highest => WitnessTie.Highest,
            TieBreakerKind.List => WitnessTie.List,
            _ => WitnessTie.Lowest,
        },
        TieNodes = { hello.TieBreaker.Nodes.Select(node => (uint)node.Value) },
        LeaseMs = (uint)hello.Lease.TotalMilliseconds,
        SettleMs = (uint)hello.FailureDetectionTime.TotalMilliseconds,
        LinkDownMs = (uint)hello.LinkDownTimeout.TotalMilliseconds,
        SaysTerms = true,
    };

    /// <summary>Validates a report from a session's node. Returns null and sets the reason if it is invalid.</summary>
    public static WitnessNodeReport? FromProto(WitnessReport report, WitnessSessionHello from, out string error)
    {
        error = "";
        var members = new List<WeightedMember>();
        if (report.Number == 0) error = "the report number is 0, but numbers start at 1";
        else if (report.Ring is not { Representative: > 0 and <= ushort.MaxValue }) error = "the report has no valid ring id";
        else if (report.Heuristics is < Heuristics.None or > Heuristics.Failed)
            error = $"unknown heuristics result {(int)report.Heuristics}";
        else if (report.Members.Count is 0 or > NodeTable.NodesMax)
            error = $"the member count {report.Members.Count} is not between 1 and {NodeTable.NodesMax}";
        else if (!TryReadMembers(report, members))
            error = "the members are not valid node ids in ascending order, or their votes exceed the cluster's total";
        else if (!members.Exists(member => member.Node == from.Node && member.Incarnation == from.Incarnation))
            error = $"the view does not contain the reporting node {from.Node}";
        else if (!members.Exists(member => member.Node.Value == report.Ring.Representative))
            error = "the ring's representative is not a member";
        if (error.Length > 0) return null;
        return new WitnessNodeReport(
            from.Node, from.Incarnation, ConvertRing(report.Ring!), members, report.TotalVotes, report.WasQuorate, report.PrimaryEpoch,
            (HeuristicsResult)report.Heuristics, default)
        {
            Era = report.Era,
            VotingNumber = report.Terms,
            WantsPromise = report.WantsPromise,
            KeepsGrant = report.KeepsGrant,
            Rank = report.Rank <= (uint)NodeRank.Owner ? (NodeRank)report.Rank : NodeRank.None,   // a later release may have more
        };
    }

    /// <summary>Converts a protobuf ring id. Returns <see cref="RingId.None"/> for null.</summary>
    public static RingId ConvertRing(WitnessRing? ring) =>
        ring is null ? RingId.None : new RingId(new NodeId((ushort)ring.Representative), ring.Sequence, ring.Incarnation);

    /// <summary>Converts a ring id to its protobuf form.</summary>
    public static WitnessRing ConvertRing(RingId ring) =>
        new() { Representative = ring.Representative.Value, Sequence = ring.Sequence, Incarnation = ring.Incarnation };

    /// <summary>Converts a response to its protobuf form.</summary>
    public static V1.WitnessAnswer ToProto(WitnessSessionResponse response)
    {
        var written = ToProtoRequiredFields(response);
        if (response.LastGrantWithoutNode is { } lastGrantElsewhere) written.Elsewhere = lastGrantElsewhere;
        if (response.PromiseVotingNumber is { } promise) written.PromiseTerms = promise;
        written.HistoryId = response.HistoryId;
        return written;
    }

    private static V1.WitnessAnswer ToProtoRequiredFields(WitnessSessionResponse response) => new()
    {
        Number = response.Number,
        Ring = ConvertRing(response.Ring),
        Verdict = response.Verdict switch
        {
            VoteDecision.Granted => WitnessVerdict.Granted,
            VoteDecision.Refused => WitnessVerdict.Refused,
            _ => WitnessVerdict.Wait,
        },
        Epoch = response.Epoch,
        LeaseMs = response.Verdict is VoteDecision.Granted ? (uint)response.Lease.TotalMilliseconds : 0,
        Reason = response.Reason,
        HoldMs = response.Verdict is VoteDecision.Granted ? (uint)response.Hold.TotalMilliseconds : 0,
        Era = response.Era,
        Terms = response.VotingNumber,
        Kept = response.IsKept,
        Remembers = true,   // a daemon of release 0.3.0 reads it
        Version = DaemonVersion.Text,
        OutsidePromiseAgeMs = (uint)Math.Min(response.LastPromiseOutsideRingAge.TotalMilliseconds, uint.MaxValue),
    };

    /// <summary>Returns the algorithm's name as it is written in the configuration.</summary>
    public static string FormatAlgorithm(WitnessAlgorithm algorithm) => algorithm is WitnessAlgorithm.LastManStanding ? "lms" : "ffsplit";

    /// <summary>Converts a validated protobuf method to its algorithm.</summary>
    public static WitnessAlgorithm ToAlgorithm(WitnessMethod method) =>
        method is WitnessMethod.Lms ? WitnessAlgorithm.LastManStanding : WitnessAlgorithm.FiftyFiftySplit;

    private static bool TryReadMembers(WitnessReport report, List<WeightedMember> members)
    {
        var previousNode = 0u;
        var votes = 0UL;
        foreach (var member in report.Members)
        {
            if (member.Node <= previousNode || member.Node > ushort.MaxValue) return false;
            if (member.Votes > report.TotalVotes - votes) return false;
            previousNode = member.Node;
            votes += member.Votes;
            members.Add(new WeightedMember(new NodeId((ushort)member.Node), member.Boot, member.Votes));
        }

        return true;
    }

    private static TimeSpan Milliseconds(uint value) => TimeSpan.FromMilliseconds((double)value);
}
