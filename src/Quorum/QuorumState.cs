using Membership.Links;
using Membership.Totem;

namespace Membership.Quorum;

/// <summary>A configured node in a quorum state, with the votes that count for it and whether it is in the view.</summary>
public readonly record struct QuorumMember(NodeId Node, ulong Votes, bool IsPresent);

/// <summary>A view and its quorum decision. All members of the view report the same state (invariant I32).</summary>
/// <param name="View">The regular view that the state applies to; null before the first view.</param>
/// <param name="IsQuorate">True if this partition has quorum.</param>
/// <param name="Votes">The votes present, including those granted by the witness.</param>
/// <param name="Needed">The votes required for quorum.</param>
/// <param name="Expected">The expected votes of the whole cluster.</param>
/// <param name="Explanation">A sentence that states which votes counted and which were missing.</param>
/// <param name="Members">All configured nodes, in ascending id order.</param>
/// <param name="Epoch">The number of the last known primary view. It increases by one each time a view becomes quorate.</param>
/// <param name="IsSynchronizing">
/// True while the members' reports are being exchanged. Meanwhile quorum can be kept or lost, but not gained.
/// </param>
/// <param name="WitnessGranted">True if <paramref name="Votes"/> includes the witness's votes.</param>
/// <param name="Conditions">The options and circumstances under which the decision was made.</param>
public sealed record QuorumState(
    View? View,
    bool IsQuorate,
    ulong Votes,
    ulong Needed,
    ulong Expected,
    NodeText Explanation,
    IReadOnlyList<QuorumMember> Members,
    ulong Epoch,
    bool IsSynchronizing,
    bool WitnessGranted,
    QuorumConditions Conditions)
{
    /// <summary><see cref="Explanation"/> with numeric node ids, for logs and traces.</summary>
    public string Reason => Explanation.ToString();

    /// <inheritdoc cref="QuorumConditions.TwoNode"/>
    public bool IsTwoNode => Conditions.HasFlag(QuorumConditions.TwoNode);

    /// <summary>True if no member has ever been in a quorate view. Such a cluster waits for all of its nodes.</summary>
    public bool IsFirstStart => Epoch == 0 && !IsQuorate;

    /// <summary>
    /// The interval in which this view may act exclusively, renewed while it has quorum. Null without quorum, or if the view can never be
    /// exclusive (a single node in two-node mode).
    /// </summary>
    public QuorumLease? Lease { get; init; }

    /// <summary>The members that hold the witness's grant, each through its own session.</summary>
    public IReadOnlyCollection<NodeId> WitnessGrantHolders { get; init; } = [];

    /// <summary>
    /// The number of the witness's grant to this view; 0 if there is none. If two views have consecutive numbers, no other partition had
    /// the votes in between.
    /// </summary>
    public uint WitnessGrantNumber { get; init; }

    /// <summary>
    /// The grant that this node holds itself; null if it holds none. Unlike the quorum decision, it differs between the members.
    /// </summary>
    public WitnessGrantId? OwnWitnessGrant { get; init; }

    /// <summary>The latest grant to a ring without this node. Null unless this node holds a grant and the witness knows that one.</summary>
    public WitnessGrantId? LastWitnessGrantWithoutSelf { get; init; }

    /// <summary>The votes of the witness under the committed configuration, granted or not; 0 if there is no witness.</summary>
    public ulong WitnessVotes { get; init; }

    /// <summary>The node whose partition would win an even split of this view; null without a tie-breaker.</summary>
    public NodeId? TieBreakerNode { get; init; }

    /// <summary>
    /// The lease durations to wait out for other nodes: the longest of any configuration that may still be in use somewhere.
    /// </summary>
    public LeaseDurations LongestLeases { get; init; }

    /// <summary>
    /// The latest time, on this node's clock, from which a promise of this node or of the witness can have extended the lease of a node
    /// outside the view. It differs between the members.
    /// </summary>
    public Instant LastPromiseOutsideView { get; init; }

    /// <summary>When this node installed the view or last decided about its quorum, by its own clock.</summary>
    public Instant DecidedAt { get; init; }

    /// <summary>When this node stops waiting for all nodes, by its own clock; never, unless that wait has a timeout.</summary>
    public Instant WaitForAllEndsAt { get; init; } = Instant.Never;

    /// <summary>
    /// The nodes that can each be quorate alone, under the committed configuration or another one that may be in use elsewhere.
    /// </summary>
    public IReadOnlyCollection<NodeId> NodesQuorateAlone { get; init; } = [];

    /// <summary>
    /// The cluster protocol version, which determines how all members decide about quorum, resources and locks. Members that applied an
    /// operation differently would diverge and could start a resource twice. The version therefore increases at one log position, once
    /// every node supports it, and never decreases. It is never below <see cref="ProtocolVersions.Oldest"/>.
    /// </summary>
    public uint ProtocolVersion { get; init; } = ProtocolVersions.Oldest;

    /// <summary>
    /// True if an earlier view started a protocol upgrade that another partition may have committed. No decisions are made under the old
    /// version until this view has committed the upgrade too.
    /// </summary>
    public bool IsProtocolUpgradePending { get; init; }

    /// <summary>
    /// The members that do not support the cluster's protocol version. They take part in no decision until they are upgraded.
    /// </summary>
    public IReadOnlyCollection<NodeId> OutdatedMembers { get; init; } = [];

    /// <summary>
    /// The members whose older release keeps this node from having quorum (invariant I77). They must be stopped or upgraded.
    /// </summary>
    public IReadOnlyCollection<NodeId> RefusedMembers { get; init; } = [];

    /// <summary>
    /// The nodes that block an upgrade to this node's highest protocol version, because they do not support it or are absent.
    /// Empty if that version is already active, and during the first start.
    /// </summary>
    public IReadOnlyCollection<NodeId> NodesBlockingUpgrade { get; init; } = [];

    /// <summary>
    /// Absent nodes that may have been in a primary view unknown to all members, and so may be running exclusive resources. Determined when
    /// the view becomes primary, identically on all members.
    /// </summary>
    public IReadOnlyCollection<NodeId> PossiblyActiveAbsentNodes { get; init; } = [];

    /// <summary>
    /// The lowest era (epoch of the replicated state) that this view may use, according to the witness; 0 if the witness has not given one.
    /// </summary>
    public uint MinimumEra { get; init; }

    /// <summary>The absent nodes whose daemons this node has seen leave the ring in order. It differs between the members.</summary>
    public IReadOnlyCollection<NodeId> NodesThatAnnouncedLeave { get; init; } = [];

    /// <summary>True if this node has withdrawn from the view. Only its own daemon and clients see such a state.</summary>
    public bool IsWithdrawn { get; private init; }

    /// <summary>Returns the state that a node reports while a hung disk keeps it out of every ring.</summary>
    public QuorumState AsWithdrawn() => this with
    {
        IsWithdrawn = true,
        IsQuorate = false,
        Votes = 0,
        WitnessGranted = false,
        Lease = null,
        Explanation = "this node has withdrawn, because a write to its state directory does not complete",
    };

    /// <summary>Returns true if this view is quorate, but its members other than the given nodes lack the votes for that.</summary>
    public bool WouldLoseQuorumWithout(IReadOnlyCollection<NodeId> nodes)
    {
        var remaining = 0UL;
        foreach (var member in Members)
        {
            if (member.IsPresent && !nodes.Contains(member.Node)) remaining += member.Votes;
        }

        return IsQuorate && remaining < Needed;
    }

    /// <summary>True unless the mode or an earlier configuration lets a partition be quorate with under half of all votes.</summary>
    public bool NeedsMajority { get; init; }

    /// <summary>Returns true if all votes except those of the given nodes, and any further ones, make a quorum.</summary>
    public bool IsQuorumWithout(IReadOnlyCollection<NodeId> nodes, ulong furtherVotes = 0)
    {
        var excluded = furtherVotes;
        foreach (var member in Members)
        {
            if (nodes.Contains(member.Node)) excluded += member.Votes;
        }

        var others = Expected - Math.Min(excluded, Expected);
        return others >= Needed || (Conditions.HasFlag(QuorumConditions.TieBreaker) && others * 2 == Expected);
    }
}

/// <summary>A change requested by an operator. It takes effect at the same log position on all members.</summary>
public abstract record QuorumChange
{
    private QuorumChange()
    {
    }

    /// <summary>Sets the votes of one configured node.</summary>
    public sealed record SetVotes(NodeId Node, ulong Votes) : QuorumChange;

    /// <summary>Sets the cluster's expected votes.</summary>
    public sealed record SetExpectedVotes(ulong Votes) : QuorumChange;

    /// <summary>Ends wait-for-all. The operator confirms that the missing nodes are not running.</summary>
    public sealed record CancelWaitForAll : QuorumChange;

    /// <summary>Commits the next version of the managed configuration. See <see cref="DesiredVersionRule"/>.</summary>
    public sealed record SetDesired(DesiredVersion Version) : QuorumChange;
}

/// <summary>The witness's response to this node about one ring.</summary>
/// <param name="Ring">The ring that this node reported to the witness.</param>
/// <param name="IsGranted">True if the witness's votes count for this partition.</param>
/// <param name="Epoch">The grant number, which increases with each decision of the witness.</param>
/// <param name="Reason">A sentence that explains the witness's decision.</param>
public sealed record WitnessResponse(RingId Ring, bool IsGranted, ulong Epoch, string Reason)
{
    /// <summary>For a grant, an era higher than any that another partition can have used with the witness's votes; 0 if unknown.</summary>
    public ulong Era { get; init; }

    /// <summary>For a grant, its expiry on the clock of the node that holds it.</summary>
    public Instant ExpiresAt { get; init; } = Instant.Never;

    /// <summary>
    /// For a grant, the number of the latest grant to a ring that did not include this node. Null if the witness lost its disk.
    /// </summary>
    public ulong? LastGrantWithoutNode { get; init; }

    /// <summary>For a grant, the history in which its numbers count.</summary>
    public ulong HistoryId { get; init; }

    /// <summary>For a grant, the time since the witness's last promise to a node outside the ring; zero if it did not say.</summary>
    public TimeSpan LastPromiseOutsideRingAge { get; init; }

    /// <summary>
    /// For a grant that the witness keeps for this node's next daemon, how long after <see cref="ExpiresAt"/> no other node gets the votes.
    /// </summary>
    public TimeSpan? KeptAfterExpiry { get; init; }
}

/// <summary>The witness's answer to a request for a promise.</summary>
/// <param name="WitnessName">The <see cref="QuorumOptions.WitnessName"/> of the witness that answered.</param>
/// <param name="Stamp">The time of the request, on the clock of the node that asked.</param>
/// <param name="VotingNumber">The voting configuration that this node must have committed for the promise to count.</param>
public sealed record WitnessPromise(string WitnessName, Instant Stamp, ulong VotingNumber);

/// <summary>The actions that the quorum state machine requests from its host. The host executes them in order.</summary>
public interface IQuorumEffects
{
    /// <summary>
    /// Multicasts a message on the quorum service with agreed ordering. The message is always accepted, and is lost only if this node
    /// fails.
    /// </summary>
    void Submit(ReadOnlySpan<byte> payload);

    /// <summary>Reports that the quorum state or its view has changed.</summary>
    void Changed(QuorumState state);

    /// <summary>
    /// Reports a change in details that only the replicated tables need; the quorum decision is the same. Each node expires earlier lease
    /// durations by its own clock, so members get this call at different times.
    /// </summary>
    void DetailsChanged(QuorumState state)
    {
    }

    /// <summary>Reports that the active cluster configuration or a member's file has changed.</summary>
    void ConfigurationChanged(ClusterConfigurationState state)
    {
    }

    /// <summary>
    /// Asks the host to reload this node's configuration file and then call <see cref="QuorumNode.OnConfigFileReloaded"/>.
    /// </summary>
    void ReadFile()
    {
    }

    /// <summary>
    /// Asks the host to re-form the ring. The other members still count an expired witness grant, and its withdrawal is stuck behind other
    /// messages. A new view makes them recount.
    /// </summary>
    void ReformRing()
    {
    }

    /// <summary>
    /// Asks the host to persist the record and then call <see cref="QuorumNode.OnPersisted"/>. Quorum decisions do not wait for the write,
    /// but changes of votes and expected votes do.
    /// </summary>
    void Persist(QuorumRecord record);

    /// <summary>
    /// Reports the result of the change with this tag. <paramref name="error"/> is null if it took effect, or else the reason for rejecting
    /// it.
    /// </summary>
    void ChangeDone(ulong tag, NodeText? error);
}
