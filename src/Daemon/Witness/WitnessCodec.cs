using Membership.Daemon.Configuration;
using Membership.Daemon.Witness.Rule;
using Membership.Links;
using Membership.Quorum;
using Membership.Totem;
using Membership.V1;

namespace Membership.Daemon.Witness;

/// <summary>Converts between witness protocol messages and validated values. An invalid message is rejected as a whole, with a reason.</summary>
internal static class WitnessCodec
{
    /// <summary>The maximum size of a protocol message. A report of the largest cluster is under 4 KiB.</summary>
    public const int MessageBytesMax = 16 * 1024;

    private const int DigestDigits = 16;

    /// <summary>The maximum settling time (worst-case failure detection time), which corresponds to the slowest timing that a configuration allows.</summary>
    public static readonly TimeSpan SettleMax = TimeSpan.FromMinutes(3);

    /// <summary>The minimum lease. It must allow three renewals over a slow link.</summary>
    public static readonly TimeSpan LeaseMin = TimeSpan.FromSeconds(1);

    /// <summary>The maximum lease. When a partition goes silent, no other can get the witness's votes for this long.</summary>
    public static readonly TimeSpan LeaseMax = TimeSpan.FromMinutes(6);

    /// <summary>Validates a hello message. Returns null and sets the reason if it is invalid.</summary>
    public static SessionHello? Read(WitnessHello hello, out string why)
    {
        why = "";
        if (!ConfigurationReader.IsName(hello.Cluster)) why = $"the cluster name is {Printable.Value(hello.Cluster)}, not {ConfigurationReader.NameForm}";
        else if (!ConfigurationReader.IsName(hello.NodeName)) why = $"the node name is {Printable.Value(hello.NodeName)}, not {ConfigurationReader.NameForm}";
        else if (hello.Node is 0 or > ushort.MaxValue) why = $"node id {hello.Node} is not between 1 and {ushort.MaxValue}";
        else if (hello.ConfigDigest.Length != DigestDigits || !hello.ConfigDigest.All(char.IsAsciiHexDigitLower)) why = $"the digest is {Printable.Value(hello.ConfigDigest)}, not {DigestDigits} hex digits";
        else if (hello.Method is not (WitnessMethod.Ffsplit or WitnessMethod.Lms)) why = $"unknown algorithm {(int)hello.Method}";
        else if (hello.Tie is < WitnessTie.Lowest or > WitnessTie.List) why = $"unknown tie-breaker {(int)hello.Tie}";
        else if (hello.TieNodes.Count > NodeTable.Max || hello.TieNodes.Any(node => node is 0 or > ushort.MaxValue)) why = "the tie-breaker's node list is too long or contains an invalid node id";
        else if (Milliseconds(hello.LeaseMs) < LeaseMin || Milliseconds(hello.LeaseMs) > LeaseMax) why = $"the lease of {hello.LeaseMs} ms is not between {Units.Text(LeaseMin)} and {Units.Text(LeaseMax)}";
        else if (hello.SettleMs == 0 || Milliseconds(hello.SettleMs) > SettleMax) why = $"the settling time of {hello.SettleMs} ms is not between 1ms and {Units.Text(SettleMax)}";
        else if (hello.LinkDownMs > hello.SettleMs) why = $"the settling time of {hello.SettleMs} ms is shorter than link_down ({hello.LinkDownMs} ms)";
        if (why.Length > 0) return null;
        var tie = new WitnessTieBreaker(
            hello.Tie switch { WitnessTie.Highest => TieBreakerKind.Highest, WitnessTie.List => TieBreakerKind.List, _ => TieBreakerKind.Lowest },
            [.. hello.TieNodes.Select(node => new NodeId((ushort)node))]);
        var read = new SessionHello(new NodeId((ushort)hello.Node), hello.Boot, hello.ConfigDigest, Algorithm(hello.Method), hello.Votes, tie,
            Milliseconds(hello.LeaseMs), Milliseconds(hello.SettleMs))
        { SaysTerms = hello.SaysTerms };
        return hello.LinkDownMs == 0 ? read : read with { LinkDown = Milliseconds(hello.LinkDownMs) };
    }

    /// <summary>Converts a hello to its protobuf form.</summary>
    public static WitnessHello Write(SessionHello hello, string cluster, string nodeName) => new()
    {
        Cluster = cluster,
        Node = hello.Node.Value,
        NodeName = nodeName,
        Boot = hello.Boot,
        ConfigDigest = hello.Digest,
        Method = hello.Algorithm is WitnessAlgorithm.LastManStanding ? WitnessMethod.Lms : WitnessMethod.Ffsplit,
        Votes = hello.Votes,
        Tie = hello.TieBreaker.Kind switch { TieBreakerKind.Highest => WitnessTie.Highest, TieBreakerKind.List => WitnessTie.List, _ => WitnessTie.Lowest },
        TieNodes = { hello.TieBreaker.Nodes.Select(node => (uint)node.Value) },
        LeaseMs = (uint)hello.Lease.TotalMilliseconds,
        SettleMs = (uint)hello.Settle.TotalMilliseconds,
        LinkDownMs = (uint)hello.LinkDown.TotalMilliseconds,
        SaysTerms = hello.SaysTerms,
    };

    /// <summary>Validates a report from a session's node. Returns null and sets the reason if it is invalid.</summary>
    public static NodeReport? Read(WitnessReport report, SessionHello from, out string why)
    {
        why = "";
        var members = new List<WeightedMember>();
        if (report.Number == 0) why = "the report number is 0, but numbers start at 1";
        else if (report.Ring is not { Representative: > 0 and <= ushort.MaxValue }) why = "the report has no valid ring id";
        else if (report.Heuristics is < Heuristics.None or > Heuristics.Failed) why = $"unknown heuristics result {(int)report.Heuristics}";
        else if (report.Members.Count is 0 or > NodeTable.Max) why = $"the member count {report.Members.Count} is not between 1 and {NodeTable.Max}";
        else if (!TryMembers(report, members)) why = "the members are not valid node ids in ascending order, or their votes exceed the cluster's total";
        else if (!members.Exists(member => member.Node == from.Node && member.Boot == from.Boot)) why = $"the view does not contain the reporting node {from.Node}";
        else if (!members.Exists(member => member.Node.Value == report.Ring.Representative)) why = "the ring's representative is not a member";
        if (why.Length > 0) return null;
        return new NodeReport(from.Node, from.Boot, Ring(report.Ring!), members, report.TotalVotes, report.WasQuorate, report.PrimaryEpoch,
            (HeuristicsResult)report.Heuristics, default)
        { Era = report.Era, Terms = report.Terms };
    }

    /// <summary>Converts a protobuf ring id. Returns <see cref="RingId.None"/> for null.</summary>
    public static RingId Ring(WitnessRing? ring) =>
        ring is null ? RingId.None : new RingId(new NodeId((ushort)ring.Representative), ring.Sequence, ring.Incarnation);

    /// <summary>Converts a ring id to its protobuf form.</summary>
    public static WitnessRing Ring(RingId ring) => new() { Representative = ring.Representative.Value, Sequence = ring.Sequence, Incarnation = ring.Incarnation };

    /// <summary>Converts a response to its protobuf form.</summary>
    public static V1.WitnessAnswer Write(SessionAnswer answer)
    {
        var written = WriteKnown(answer);
        if (answer.Elsewhere is { } elsewhere) written.Elsewhere = elsewhere;
        return written;
    }

    private static V1.WitnessAnswer WriteKnown(SessionAnswer answer) => new()
    {
        Number = answer.Number,
        Ring = Ring(answer.Ring),
        Verdict = answer.Verdict switch
        {
            Verdict.Granted => WitnessVerdict.Granted,
            Verdict.Refused => WitnessVerdict.Refused,
            _ => WitnessVerdict.Wait,
        },
        Epoch = answer.Epoch,
        LeaseMs = answer.Verdict is Verdict.Granted ? (uint)answer.Lease.TotalMilliseconds : 0,
        Reason = answer.Reason,
        HoldMs = answer.Verdict is Verdict.Granted ? (uint)answer.Hold.TotalMilliseconds : 0,
        Era = answer.Era,
        Terms = answer.Terms,
        Remembers = true,
    };

    /// <summary>Returns the algorithm's name as it is written in the configuration.</summary>
    public static string Word(WitnessAlgorithm algorithm) => algorithm is WitnessAlgorithm.LastManStanding ? "lms" : "ffsplit";

    /// <summary>Converts a validated protobuf method to its algorithm.</summary>
    public static WitnessAlgorithm Algorithm(WitnessMethod method) =>
        method is WitnessMethod.Lms ? WitnessAlgorithm.LastManStanding : WitnessAlgorithm.FiftyFiftySplit;

    private static bool TryMembers(WitnessReport report, List<WeightedMember> members)
    {
        var before = 0u;
        var votes = 0UL;
        foreach (var member in report.Members)
        {
            if (member.Node <= before || member.Node > ushort.MaxValue) return false;
            if (member.Votes > report.TotalVotes - votes) return false;
            before = member.Node;
            votes += member.Votes;
            members.Add(new WeightedMember(new NodeId((ushort)member.Node), member.Boot, member.Votes));
        }

        return true;
    }

    private static TimeSpan Milliseconds(uint value) => TimeSpan.FromMilliseconds((double)value);
}
