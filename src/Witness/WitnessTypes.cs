using Membership.Links;
using Membership.Quorum;
using Membership.Totem;

namespace Membership.Witness;

/// <summary>The result of a node's heuristics commands, which check the health of its environment.</summary>
public enum HeuristicsResult
{
    /// <summary>No heuristics are configured.</summary>
    None,

    /// <summary>The commands are running, and there is no result for this view yet.</summary>
    Running,

    /// <summary>All commands exited with code 0 in time.</summary>
    Passed,

    /// <summary>At least one command failed or timed out.</summary>
    Failed,
}

/// <summary>Selects the winning partition when all other criteria are equal.</summary>
/// <param name="Kind">Whether the lowest node id, the highest node id or a list decides.</param>
/// <param name="Nodes">For a list, the nodes in order of preference.</param>
public sealed record WitnessTieBreaker(TieBreakerKind Kind, IReadOnlyList<NodeId> Nodes)
{
    /// <summary>The tie-breaker that prefers the partition with the lowest node id.</summary>
    public static readonly WitnessTieBreaker Lowest = new(TieBreakerKind.Lowest, []);

    /// <summary>No tie-breaker is configured, so the nodes report their ranks. Among equal ranks, the lowest node id wins.</summary>
    public static readonly WitnessTieBreaker None = new(TieBreakerKind.None, []);
}

/// <summary>A member of a view, with its votes.</summary>
public readonly record struct WeightedMember(NodeId Node, ulong Incarnation, ulong Votes)
{
    /// <summary>The node id and its incarnation. A restarted node counts as a different member.</summary>
    public ViewMember Identity => new(Node, Incarnation);
}

/// <summary>The latest report of a node that has a session with the witness.</summary>
/// <param name="Node">The reporting node.</param>
/// <param name="Incarnation">The incarnation of its daemon.</param>
/// <param name="Ring">The ring of its regular view.</param>
/// <param name="Members">The members of that view, in ascending order.</param>
/// <param name="TotalVotes">The sum of the votes of all configured nodes.</param>
/// <param name="WasQuorate">True if the node was quorate in its previous view.</param>
/// <param name="PrimaryEpoch">The epoch of the last primary view that the node was in.</param>
/// <param name="Heuristics">The heuristics result for this view.</param>
/// <param name="Since">The time at which this node first reported this ring.</param>
public sealed record WitnessNodeReport(
    NodeId Node,
    ulong Incarnation,
    RingId Ring,
    IReadOnlyList<WeightedMember> Members,
    ulong TotalVotes,
    bool WasQuorate,
    ulong PrimaryEpoch,
    HeuristicsResult Heuristics,
    Instant Since)
{
    /// <summary>The highest era of the replicated tables that the node knows; 0 if none.</summary>
    public ulong Era { get; init; }

    /// <summary>The highest voting configuration number that the node has persisted; 0 if nothing has ever been changed.</summary>
    public ulong VotingNumber { get; init; }

    /// <summary>True if the node's token is late, and it asks for a promise to extend its lease.</summary>
    public bool WantsPromise { get; init; }

    /// <summary>The node's rank. A node states none if a tie-breaker is configured.</summary>
    public NodeRank Rank { get; init; }

    /// <summary>True if the node's resources rely on the grant that it has had alone, across a restart of its daemon.</summary>
    public bool KeepsGrant { get; init; }
}

/// <summary>The witness's latest grant of its votes to a ring.</summary>
/// <param name="Ring">The ring's id.</param>
/// <param name="Members">The ring's members.</param>
/// <param name="Epoch">The grant number.</param>
/// <param name="Era">The lowest era that the ring's replicated tables may use.</param>
public sealed record WitnessVoteGrant(RingId Ring, IReadOnlyList<ViewMember> Members, ulong Epoch, ulong Era);

/// <summary>A grant that was sent to a node and that may still be relied on.</summary>
/// <param name="Node">The node that received the grant.</param>
/// <param name="Ring">The ring that the grant is for.</param>
/// <param name="Members">The ring's members; empty if they are unknown.</param>
/// <param name="Until">The time after which no member of the ring relies on the grant.</param>
public sealed record OutstandingGrant(NodeId Node, RingId Ring, IReadOnlyList<ViewMember> Members, Instant Until)
{
    /// <summary>
    /// The grant is kept for a restart of its only member's daemon. A larger ring has to wait even if it contains that daemon, because a
    /// restarted witness would know only the larger ring, and could give the votes to another part of it.
    /// </summary>
    public bool IsKept { get; init; }
}

/// <summary>The complete input of a witness decision.</summary>
public sealed record WitnessDecisionInput
{
    /// <summary>The algorithm that chooses among the partitions.</summary>
    public required WitnessAlgorithm Algorithm { get; init; }

    /// <summary>The tie-breaker for partitions that are otherwise equal.</summary>
    public WitnessTieBreaker TieBreaker { get; init; } = WitnessTieBreaker.Lowest;

    /// <summary>The failure detection time, within which the members of a view detect a failed member.</summary>
    public required TimeSpan FailureDetectionTime { get; init; }

    /// <summary>
    /// How long to wait for the remaining members of a dead ring to report. A live node reports within this time after the others. A host
    /// that lost power neither reports nor closes its connection.
    /// </summary>
    public required TimeSpan ReportTimeout { get; init; }

    /// <summary>The latest report of each node that has a session and has reported, in ascending node order.</summary>
    public required IReadOnlyList<WitnessNodeReport> Reports { get; init; }

    /// <summary>The current or most recent grant; null if none is known.</summary>
    public WitnessVoteGrant? LatestGrant { get; init; }

    /// <summary>The grants that nodes may still rely on.</summary>
    public IReadOnlyList<OutstandingGrant> OutstandingGrants { get; init; } = [];

    /// <summary>Until this time, nodes may rely on grants that a rollback of the witness's disk has erased; null if none can.</summary>
    public Instant? ErasedGrantsUntil { get; init; }

    /// <summary>
    /// The rings in which a member has the highest voting configuration number known to the witness. Only these are eligible. Null if the
    /// configuration has never changed.
    /// </summary>
    public IReadOnlySet<RingId>? UpToDateRings { get; init; }
}

/// <summary>The result of <see cref="WitnessVoteRule"/>: which ring gets the votes.</summary>
/// <param name="Ring">The ring that is granted the votes now; null if none is.</param>
/// <param name="WaitingRing">
/// The ring that would get the votes but must wait until <paramref name="RecheckAt"/>. Its members keep any current grant until then.
/// </param>
/// <param name="IsAwaitingReports">True if reports are still missing, so no ring is refused yet.</param>
/// <param name="RecheckAt">The time at which the decision may change without new input.</param>
/// <param name="Reason">A sentence that explains the decision.</param>
public sealed record WitnessDecision(RingId? Ring, RingId? WaitingRing, bool IsAwaitingReports, Instant RecheckAt, string Reason);
