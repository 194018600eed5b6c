using Membership.Links;

namespace Membership.Quorum;

/// <summary>The rule that decides quorum from the votes. See docs/guide/quorum.md.</summary>
public enum QuorumMode
{
    /// <summary>Quorum requires more than half of the expected votes.</summary>
    Majority,

    /// <summary>There are two voters, and either is quorate alone. Another mechanism, such as fencing, must prevent split brain.</summary>
    TwoNode,

    /// <summary>
    /// Quorum requires a majority of the remaining nodes. After a window without further failures, the expected votes drop to the votes
    /// present.
    /// </summary>
    LastManStanding,
}

/// <summary>Selects the partition that keeps quorum after an even split.</summary>
public enum TieBreakerKind
{
    /// <summary>There is no tie-breaker. An even split leaves both partitions without quorum.</summary>
    None,

    /// <summary>The partition with the lowest node id of the last primary view wins.</summary>
    Lowest,

    /// <summary>The partition with the highest node id of the last primary view wins.</summary>
    Highest,

    /// <summary>The partition with the first listed node that was in the last primary view wins.</summary>
    List,
}

/// <summary>The algorithm by which a witness grants its votes.</summary>
public enum WitnessAlgorithm
{
    /// <summary>There is no witness.</summary>
    None,

    /// <summary>The witness gives one vote to exactly one half of an evenly split cluster (ffsplit).</summary>
    FiftyFiftySplit,

    /// <summary>
    /// The witness has the votes of all nodes but one (lms). The best partition that can reach it keeps quorum, even a single node.
    /// </summary>
    LastManStanding,
}

/// <summary>A configured node and its votes.</summary>
public readonly record struct Voter(NodeId Node, ulong Votes);

/// <summary>
/// Immutable quorum settings, identical on all nodes except for <see cref="Self"/>. <see cref="QuorumValidator"/> checks them before use.
/// </summary>
public sealed record QuorumOptions
{
    /// <summary>The maximum votes of one node or of the witness: 2^56, so that the total cannot overflow 64 bits.</summary>
    public const ulong VotesMax = 1UL << 56;

    /// <summary>The maximum value of the expected votes.</summary>
    public const ulong ExpectedVotesMax = VotesMax * (NodeTable.NodesMax + 1);

    /// <summary>The id of the local node.</summary>
    public required NodeId Self { get; init; }

    /// <summary>The lowest protocol version that this node runs. This setting is local and not replicated.</summary>
    public uint OldestProtocolVersion { get; init; } = ProtocolVersions.Oldest;

    /// <summary>The highest protocol version that this node supports. This setting is local and not replicated.</summary>
    public uint SupportedProtocolVersion { get; init; } = ProtocolVersions.Newest;

    /// <summary>All configured nodes, in ascending id order.</summary>
    public required IReadOnlyList<Voter> Voters { get; init; }

    public QuorumMode Mode { get; init; }

    /// <summary>
    /// If true, a newly started daemon is not quorate until all expected votes have been present once, or it has joined a running primary
    /// view.
    /// </summary>
    public bool WaitForAll { get; init; }

    /// <summary>
    /// The timeout of <see cref="WaitForAll"/>, measured by this daemon. Zero means no timeout. The setting is not replicated, because it
    /// only determines when this node proposes to end the wait.
    /// </summary>
    public TimeSpan WaitForAllTimeout { get; init; }

    /// <summary>
    /// In <see cref="QuorumMode.LastManStanding"/> mode, the time without a node failure after which the expected votes drop.
    /// </summary>
    public TimeSpan LastManStandingWindow { get; init; } = TimeSpan.FromSeconds(10);

    public TieBreakerKind TieBreaker { get; init; }

    /// <summary>The nodes for <see cref="TieBreakerKind.List"/>, most preferred first.</summary>
    public IReadOnlyList<NodeId> TieBreakerNodes { get; init; } = [];

    /// <summary>
    /// If true, the votes of a node that leaves cleanly are subtracted from the expected votes, which never drop below
    /// <see cref="ExpectedVotes"/>.
    /// </summary>
    public bool AllowDownscale { get; init; }

    /// <summary>If true, the highest expected votes ever seen are persisted and stay in effect.</summary>
    public bool TrackExpectedVotes { get; init; }

    /// <summary>The expected votes, if they differ from the sum of the voters' votes.</summary>
    public ulong? ExpectedVotes { get; init; }

    /// <summary>
    /// The duration of the quorum lease, counted from when the node forwarded a token that later came back. It equals the ring's token
    /// timeout plus its consensus timeout, after which a node that receives nothing has certainly left its ring.
    /// </summary>
    public TimeSpan LeaseDuration { get; init; } = TimeSpan.FromMilliseconds(2200);

    /// <summary>
    /// The time after which a silent node is considered failed. The leases for resources and locks are derived from it. Zero means that no
    /// such leases are held.
    /// </summary>
    public TimeSpan LinkDownTimeout { get; init; }

    /// <summary>
    /// The bound on clock drift, as a divisor: the clock rates of two nodes differ by at most 1/5. Nodes wait for a remote lease that
    /// fraction longer. (chrony slews a clock by at most 1/12, so two clocks slewed in opposite directions differ by 18 %.)
    /// </summary>
    public const int ClockDriftDivisor = 5;

    public WitnessAlgorithm Witness { get; init; }

    /// <summary>The witness's votes. Unless configured, 1 for ffsplit and the number of voters minus one for lms.</summary>
    public ulong WitnessVotes { get; init; }

    /// <summary>Identifies the witness. A grant counts only under a configuration that names the same witness.</summary>
    public string WitnessName { get; init; } = "";
}
