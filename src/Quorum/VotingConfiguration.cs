using Membership.Links;

namespace Membership.Quorum;

/// <summary>
/// An immutable, numbered voting configuration: whose votes count and how many are expected, including changes made at run time. When
/// partitions merge, the higher number wins.
/// </summary>
/// <param name="Number">The configuration number; 0 if nothing has ever been changed.</param>
/// <param name="Votes">Votes overridden by an operator, in ascending node order. Other nodes have their configured votes.</param>
/// <param name="Excluded">
/// The nodes whose votes do not count until they rejoin a quorate view, in ascending order. They left cleanly (allow-downscale), were
/// dropped (last-man-standing), or were absent when an operator lowered the expected votes.
/// </param>
/// <param name="Expected">The expected votes set by an operator, excluding the witness; 0 to use the configured value.</param>
/// <param name="LastPrimaryMembers">
/// The members of the last primary view, in ascending order. Stored only if a tie-breaker is configured, which picks one of them.
/// </param>
public sealed record VotingConfiguration(
    ulong Number, IReadOnlyList<Voter> Votes, IReadOnlyList<NodeId> Excluded, ulong Expected, IReadOnlyList<NodeId> LastPrimaryMembers)
{
    /// <summary>
    /// The number of low bits of <see cref="Number"/> that count changes within one witness grant. The higher bits hold the grant number.
    /// </summary>
    public const int GrantNumberShift = 20;

    /// <summary>The initial configuration, with no run-time changes.</summary>
    public static readonly VotingConfiguration Initial = new(0, [], [], 0, []);

    /// <summary>
    /// The voters and quorum options. Null means that the configuration files apply, which is the case before the first primary view and in
    /// records of state format 1.
    /// </summary>
    public VoterSet? VoterSet { get; init; }

    /// <summary>
    /// The cluster protocol version; see <see cref="QuorumState.ProtocolVersion"/>. Until the first primary view it is 0, or the stored
    /// version, which may be below the oldest supported one.
    /// </summary>
    public uint ProtocolVersion { get; init; }

    /// <summary>
    /// The nodes that could be quorate alone under an earlier configuration and have not acknowledged a newer one in a primary view, in
    /// ascending order.
    /// </summary>
    public IReadOnlyList<NodeId> AbsentNodesQuorateAlone { get; init; } = [];

    /// <summary>The desired version of the managed configuration; null if none was ever applied.</summary>
    public DesiredVersion? Desired { get; init; }

    /// <summary>Returns a node's votes with any operator override applied, even if the node is currently excluded.</summary>
    public ulong GetAssignedVotes(Voter voter)
    {
        foreach (var changed in Votes)
        {
            if (changed.Node == voter.Node) return changed.Votes;
        }

        return voter.Votes;
    }

    /// <summary>Returns the votes that count for a node: 0 if it is excluded.</summary>
    public ulong GetEffectiveVotes(Voter voter) => Excluded.Contains(voter.Node) ? 0 : GetAssignedVotes(voter);

    /// <summary>
    /// Returns this configuration with a different voter set. Vote overrides and exclusions are kept for nodes on which the old and new
    /// voter sets agree.
    /// </summary>
    /// <param name="file">The new voter set.</param>
    /// <param name="currentOptions">The options of the current voter set.</param>
    /// <param name="present">The members of the view that makes the change.</param>
    public VotingConfiguration WithVoterSet(VoterSet file, QuorumOptions currentOptions, IReadOnlyList<NodeId> present)
    {
        ArgumentNullException.ThrowIfNull(file);
        ArgumentNullException.ThrowIfNull(currentOptions);
        var isSameSum = file.Options.Voters.SequenceEqual(currentOptions.Voters)
            && file.Options.ExpectedVotes == currentOptions.ExpectedVotes;
        return new VotingConfiguration(
            Number,
            [
                .. Votes.Where(
                    changed => currentOptions.Voters.Any(voter => voter.Node == changed.Node && file.Options.Voters.Contains(voter))),
            ],
            [.. Excluded.Where(node => file.Options.Voters.Any(voter => voter.Node == node) && !present.Contains(node))],
            isSameSum ? Expected : 0,
            file.Options.TieBreaker == TieBreakerKind.None ? [] : present)
        {
            VoterSet = file,
            ProtocolVersion = ProtocolVersion,
            Desired = Desired,
        };
    }

    /// <summary>Compares the content of two configurations, ignoring their numbers.</summary>
    public bool HasSameContentAs(VotingConfiguration other) =>
        VoterSet == other.VoterSet && ProtocolVersion == other.ProtocolVersion && Expected == other.Expected && Desired == other.Desired
        && Votes.SequenceEqual(other.Votes) && Excluded.SequenceEqual(other.Excluded)
        && LastPrimaryMembers.SequenceEqual(other.LastPrimaryMembers)
        && AbsentNodesQuorateAlone.SequenceEqual(other.AbsentNodesQuorateAlone);

    /// <summary>Compares both the number and the content of two configurations.</summary>
    public bool IsSame(VotingConfiguration other) => Number == other.Number && HasSameContentAs(other);

    /// <summary>
    /// Orders configurations by number. Equal numbers can result from operator changes in two partitions and are ordered by content: by
    /// voter set, then with the higher expected votes winning.
    /// </summary>
    public static int Compare(VotingConfiguration left, VotingConfiguration right)
    {
        var order = left.Number.CompareTo(right.Number);
        if (order == 0) order = VoterSet.Compare(left.VoterSet, right.VoterSet);
        if (order == 0) order = left.Expected.CompareTo(right.Expected);
        if (order == 0) order = right.Excluded.Count.CompareTo(left.Excluded.Count);
        if (order == 0) order = Compare([.. left.Excluded.Select(n => (ulong)n.Value)], [.. right.Excluded.Select(n => (ulong)n.Value)]);
        if (order == 0)
            order = Compare(
                [.. left.Votes.SelectMany(v => new[] { v.Node.Value, v.Votes })],
                [.. right.Votes.SelectMany(v => new[] { v.Node.Value, v.Votes })]);
        if (order == 0)
            order = Compare(
                [.. left.LastPrimaryMembers.Select(n => (ulong)n.Value)], [.. right.LastPrimaryMembers.Select(n => (ulong)n.Value)]);
        if (order == 0) order = DesiredVersion.Compare(left.Desired, right.Desired);
        return order != 0
            ? order
            : Compare(
                [.. left.AbsentNodesQuorateAlone.Select(n => (ulong)n.Value)],
                [.. right.AbsentNodesQuorateAlone.Select(n => (ulong)n.Value)]);
    }

    private static int Compare(ReadOnlySpan<ulong> left, ReadOnlySpan<ulong> right) => left.SequenceCompareTo(right);
}

/// <summary>
/// The durations of the two kinds of lease: the quorum lease, and the <see cref="QuorumOptions.LinkDownTimeout"/> time from which resource
/// and lock leases are derived.
/// </summary>
public readonly record struct LeaseDurations(TimeSpan Lease, TimeSpan LinkDown)
{
    /// <summary>Returns the durations set in the given options.</summary>
    public static LeaseDurations From(QuorumOptions currentOptions) => new(currentOptions.LeaseDuration, currentOptions.LinkDownTimeout);

    /// <summary>Returns the longer value of each duration.</summary>
    public LeaseDurations Longer(LeaseDurations other) =>
        new(Lease > other.Lease ? Lease : other.Lease, LinkDown > other.LinkDown ? LinkDown : other.LinkDown);

    /// <summary>Returns the shorter value of each duration.</summary>
    public LeaseDurations Shorter(LeaseDurations other) =>
        new(Lease < other.Lease ? Lease : other.Lease, LinkDown < other.LinkDown ? LinkDown : other.LinkDown);
}

/// <summary>The quorum state that a node persists across restarts.</summary>
/// <param name="Epoch">The number of the last primary view that the node was in; 0 if there was none.</param>
/// <param name="Members">The members of that view, in ascending order.</param>
/// <param name="Voting">The committed voting configuration.</param>
/// <param name="Pending">
/// Configurations that were agreed but are not known to be committed. A partition needs quorum under these too (joint consensus). In
/// ascending order, numbered above <paramref name="Voting"/>, or equal to it for a conflicting voter set.
/// </param>
/// <param name="HighestExpected">The highest expected votes ever seen (expected-votes-tracking), excluding the witness.</param>
public sealed record QuorumRecord(
    ulong Epoch,
    IReadOnlyList<NodeId> Members,
    VotingConfiguration Voting,
    IReadOnlyList<VotingConfiguration> Pending,
    ulong HighestExpected)
{
    /// <summary>The maximum number of pending configurations. Further changes are rejected at this limit.</summary>
    public const int PendingConfigurationsMax = 32;

    /// <summary>
    /// Longer lease durations from earlier configurations, which a node outside the view may still be using; zero once those leases have
    /// expired.
    /// </summary>
    public LeaseDurations EarlierLeaseDurations { get; init; }

    /// <summary>
    /// The number of the latest witness grant to a primary view that included this node, or a node that it later met in a primary view. 0
    /// if there was none, or if the record was written under an earlier protocol version.
    /// </summary>
    public uint WitnessGrantNumber { get; init; }

    /// <summary>
    /// The nodes that may have been in a primary view before <see cref="WitnessGrantNumber"/> that this node knows nothing about, because
    /// the two views shared only the witness. In ascending order.
    /// </summary>
    public IReadOnlyList<NodeId> UnaccountedNodes { get; init; } = [];

    /// <summary>The number of the newest voting configuration, committed or pending.</summary>
    public ulong NewestVotingNumber => Pending.Count > 0 ? Pending[^1].Number : Voting.Number;

    /// <summary>
    /// The highest protocol version among the committed and pending configurations. A node that does not support it takes part in no
    /// decision.
    /// </summary>
    internal uint HighestProtocolVersion =>
        Pending.Aggregate(Voting.ProtocolVersion, static (highest, voting) => Math.Max(highest, voting.ProtocolVersion));

    /// <summary>
    /// The desired version that the next committed configuration must have: a pending one, because an absent node may have committed it, or
    /// else the committed one.
    /// </summary>
    internal DesiredVersion? NewestDesired =>
        Pending.Count > 0 && DesiredVersion.FindNewest(Pending) is { } pending && pending.Version > (Voting.Desired?.Version ?? 0)
            ? pending
            : Voting.Desired;

    /// <summary>The record of a node on its first start.</summary>
    public static readonly QuorumRecord Empty = new(0, [], VotingConfiguration.Initial, [], 0);

    /// <summary>Serializes the record for the state directory. A report has the same bytes.</summary>
    public byte[] Encode()
    {
        var writer = new StateWriter();
        writer.WriteQuorumRecord(this);
        writer.WriteVoterSets(this, null);
        return writer.ToArray();
    }

    /// <summary>
    /// Parses the output of <see cref="Encode"/>, or a record of state format 1. Returns null if the input is malformed.
    /// </summary>
    public static QuorumRecord? Decode(ReadOnlySpan<byte> bytes)
    {
        var reader = new StateReader(bytes);
        var record = reader.ReadQuorumRecord();
        if (record is null || reader.IsComplete) return record;
        record = reader.ReadVoterSets(record, out _);
        return reader.IsComplete ? record : null;
    }
}
