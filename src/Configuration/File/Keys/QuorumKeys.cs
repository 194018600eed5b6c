using Membership.Grpc.Tls;
using Membership.Links;
using Membership.Quorum;
using Membership.Settings;
using static System.TimeSpan;
using static Membership.Configuration.ValueShapes;

namespace Membership.Configuration;

/// <summary>The keys under <c>quorum</c>.</summary>
internal static class QuorumKeys
{
    private static readonly ValueShape TieBreaker = OneOf(Choice("none", "lowest", "highest"), ListOf(AnyName, min: 1));

    private static readonly KeySection Witness = new("witness",
    [
        new("address", AnyText)
        {
            Meaning = "The address on which `membershipd --witness` listens.",
            IsRequired = true,
            RangeText = "`name:port` or `address:port`",
            Effective = static c => c.Quorum.Witness?.Address,
        },
        new("algorithm", Choice("ffsplit", "lms"))
        {
            Meaning = "`ffsplit` (fifty-fifty split) breaks a tie between two equal partitions. `lms` (last man standing) lets a single "
                + "node keep quorum.",
            IsRequired = true,
            Effective = static c => c.Quorum.Witness?.Algorithm == WitnessAlgorithm.LastManStanding ? "lms" : "ffsplit",
        },
        new("votes", Number(1, NodeKeys.VotesMax * NodeTable.NodesMax))
        {
            Meaning = "The votes of the witness.",
            DefaultText = "1 with `ffsplit`; the nodes' votes minus 1 with `lms`",
            RangeText = "1 with `ffsplit`; 1 to the nodes' votes minus 1 with `lms`",
            Effective = static c => (long?)c.Quorum.Witness?.Votes,
        },
        new("ca_file", AnyText)
        {
            Meaning = "The CA certificates that sign the witness and node certificates.",
            DefaultText = "required without `fingerprint`",
            RangeText = "a PEM file",
            Effective = static c => FindWitnessFiles(c)?.Authorities ?? "none",
            IsLocal = true,
        },
        new("certificate_file", AnyText)
        {
            Meaning = "This node's certificate.",
            DefaultText = "required without `fingerprint`",
            RangeText = "a PEM file",
            Effective = static c => FindWitnessFiles(c)?.Certificate ?? "none",
            IsLocal = true,
        },
        new("key_file", AnyText)
        {
            Meaning = "The private key of this node's certificate.",
            DefaultText = "required without `fingerprint`",
            RangeText = "a PEM file",
            Effective = static c => FindWitnessFiles(c)?.Key ?? "none",
            IsLocal = true,
        },
        new("fingerprint", AnyText)
        {
            Meaning = "The SHA-256 of the public key of an [invited witness](../guide/changing.md#add-a-witness). Replaces the three "
                + "files.",
            RangeText = "64 lower-case hexadecimal digits",
            Effective = static c => c.Quorum.Witness?.Enrollment?.Fingerprint,
            IsLocal = true,
        },
        new("key_id", Number(1, 255))
        {
            Meaning = "The cluster key from which the nodes derive their certificates for that witness.",
            DefaultText = "required with `fingerprint`",
            Effective = static c => (long?)c.Quorum.Witness?.Enrollment?.KeyId,
            IsLocal = true,
        },
        new("timeout", Duration(FromMilliseconds(500), FromMinutes(5)))
        {
            Meaning = "The lease on the witness's votes. Too low: a short outage loses the witness. Too high: its votes move to another "
                + "partition late.",
            Default = FromSeconds(10),
            Effective = static c => c.Quorum.Witness?.Timeout,
        },
        new("heuristics", ListOf(AnyText, max: ConfigurationLimits.HealthCommandsMax))
        {
            Meaning = "Health check commands whose results count for or against this node's partition.",
            RangeText = "up to 16 commands with absolute paths. Each is one string, split at spaces and run without a shell.",
            MayHoldSecrets = true,
            Effective = static c => c.Quorum.Witness?.Heuristics.Commands.Select(static words => string.Join(' ', words)),
            IsLocal = true,
        },
        new("heuristics_timeout", Duration(FromMilliseconds(100), FromMinutes(2)))
        {
            Meaning = "A heuristics command that takes longer has failed.",
            Default = FromSeconds(5),
            Effective = static c => c.Quorum.Witness?.Heuristics.Timeout,
            IsLocal = true,
        },
        new("tie_breaker", TieBreaker)
        {
            Meaning = "Selects among partitions that are otherwise equal. With `none`, the higher rank wins, then the lowest id.",
            Default = "none",
            RangeText = "same as `quorum.tie_breaker`",
            Effective = static c => c.Quorum.Witness is { } w ? FormatTieBreaker(c, w.TieBreaker, w.TieBreakerNodes) : null,
        },
    ])
    {
        Example = """
            { "address": "10.0.0.3:5403", "algorithm": "ffsplit", "ca_file": "tls/ca.pem", "certificate_file": "tls/node.pem",
            "key_file": "tls/node.key" }
            """,
    };

    public static readonly KeySection Quorum = new("quorum",
    [
        new("mode", Choice("majority", "two-node", "last-man-standing"))
        {
            Meaning = "The quorum rule. `two-node` needs exactly two nodes with equal votes, and conflicts with `tie_breaker`, "
                + "`allow_downscale` and both `expected_votes` keys. `last-man-standing` conflicts with `allow_downscale` and both "
                + "`expected_votes` keys.",
            Default = "majority",
            Effective = static c => c.Quorum.Mode,
        },
        new("wait_for_all", Flag)
        {
            Meaning = "After every start, withhold quorum until all nodes have been seen once. The [first "
                + "start](../guide/quorum.md#nodes-without-saved-cluster-state) always waits.",
            DefaultText = "`false`; `true` with `two-node` unless `start_wait` is set",
            Effective = static c => c.Quorum.WaitForAll,
        },
        new("start_wait", Duration(Zero, FromHours(1)))
        {
            Meaning = "Like `wait_for_all`, but the nodes [continue without the missing ones](quorum.md#start_wait) after this time. "
                + "Conflicts with `wait_for_all: true`.",
            Default = Zero,
            DefaultText = "0s (off)",
            ScopeText = "reload; each daemon uses the new value at its next start",
            Effective = static c => c.Quorum.StartWait,
        },
        new("last_man_standing_window", Duration(FromMilliseconds(100), FromHours(1)))
        {
            Meaning = "How long a majority must last without another failure before missing nodes stop counting. Too low: nodes are "
                + "dropped after a short outage. Too high: the survivors wait long before they tolerate another failure.",
            Default = QuorumConfiguration.Default.LastManStandingWindow,
            Effective = static c => c.Quorum.LastManStandingWindow,
        },
        new("tie_breaker", TieBreaker)
        {
            Meaning = "Selects the partition that keeps quorum after an even split.",
            Default = "none",
            RangeText = "`none`, `lowest`, `highest`, or a list of node names",
            Effective = static c => FormatTieBreaker(c, c.Quorum.TieBreaker, c.Quorum.TieBreakerNodes),
        },
        new("allow_downscale", Flag)
        {
            Meaning = "A node that leaves cleanly lowers the expected votes, but not below `expected_votes`.",
            Default = false,
            Effective = static c => c.Quorum.AllowDownscale,
        },
        new("expected_votes", Number(1, NodeKeys.VotesMax * NodeTable.NodesMax))
        {
            Meaning = "The total from which the majority is calculated.",
            DefaultText = "the sum of all votes",
            RangeText = "at least that sum (lower only with `allow_downscale`), and low enough for all nodes together to have quorum",
            Effective = static c => (long)QuorumRule.DecideWithAllPresent(c.CreateQuorumOptions(c.Nodes[0].Id)).Expected,
        },
        ConfigurationKey.Derived(
            "votes_needed", static c => (long)QuorumRule.DecideWithAllPresent(c.CreateQuorumOptions(c.Nodes[0].Id)).Needed),
        new("expected_votes_tracking", Flag)
        {
            Meaning = "Keep the highest expected votes ever seen, even after a restart with fewer nodes. Conflicts with `allow_downscale`.",
            Default = false,
            Effective = static c => c.Quorum.TrackExpectedVotes,
        },
        new("witness", Map(Witness))
        {
            Meaning = "A quorum device on a third site that gives its votes to one partition.",
            Effective = static c => c.Quorum.Witness is null ? "none" : null,
        },
    ]);

    private static TlsFiles? FindWitnessFiles(ClusterConfiguration c) =>
        c.Quorum.Witness is { HasClientCertificate: true } witness ? witness.Tls : null;

    private static object FormatTieBreaker(ClusterConfiguration c, TieBreakerKind kind, IReadOnlyList<NodeId> nodes) =>
        kind == TieBreakerKind.List ? string.Join(",", nodes.Select(c.NameOf)) : kind;
}
