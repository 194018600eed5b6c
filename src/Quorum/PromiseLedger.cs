using Membership.Links;
using Membership.Totem;

namespace Membership.Quorum;

/// <summary>
/// Decides to whom a voter (a node or the witness) gives a promise, and remembers when it last did. A promise lets its receiver extend its
/// lease, so a view without the receiver must wait until that lease has expired (docs/internals/protocol/leases.md).
/// </summary>
/// <param name="startedAt">The time until which an earlier run of this voter may have promised. Nothing is persisted.</param>
public sealed class PromiseLedger(Instant startedAt)
{
    private readonly SortedDictionary<NodeId, Companion> _companions = [];
    private Instant _lastVotingChangeAt = startedAt;

    /// <summary>A daemon that has been in every view of this voter since a primary one.</summary>
    /// <param name="VotingNumber">The newest voting configuration that this voter can have acknowledged without that daemon.</param>
    private readonly record struct Companion(ulong Incarnation, ulong VotingNumber, Instant? LastPromiseAt);

    /// <summary>The latest time from which promises can have extended the lease of a node outside the current view.</summary>
    public Instant LastPromiseOutsideView { get; private set; } = startedAt;

    /// <summary>
    /// Gives a promise and returns its voting number, which the requester must have committed for the promise to count. Returns null if
    /// the requester may not get a promise.
    /// </summary>
    public ulong? Promise(Instant now, ViewMember requester)
    {
        if (!_companions.TryGetValue(requester.Node, out var companion) || companion.Incarnation != requester.Incarnation) return null;
        _companions[requester.Node] = companion with { LastPromiseAt = now };
        return companion.VotingNumber;
    }

    /// <summary>Ends the promises to all daemons outside a new view. For the witness, that is the view that gets its votes.</summary>
    public void OnView(IReadOnlyList<ViewMember> members)
    {
        RaiseLastPromiseOutsideView(_lastVotingChangeAt);
        foreach (var (node, companion) in _companions.ToArray())
        {
            if (members.Contains(new ViewMember(node, companion.Incarnation))) continue;
            if (companion.LastPromiseAt is { } promisedAt) RaiseLastPromiseOutsideView(promisedAt);
            _companions.Remove(node);
        }
    }

    /// <summary>Begins the promises to the members of the current view, which has become primary.</summary>
    /// <param name="members">The members of the view.</param>
    /// <param name="votingNumber">The number of the newest voting configuration that this voter knows, committed or pending.</param>
    public void OnViewBecamePrimary(IReadOnlyList<ViewMember> members, ulong votingNumber)
    {
        foreach (var member in members) _companions.TryAdd(member.Node, new Companion(member.Incarnation, votingNumber, null));
    }

    /// <summary>
    /// Records that a voting configuration was committed. A later quorum need not share a voter with a quorum that promised under the
    /// previous configuration, but those promises all precede the commit.
    /// </summary>
    internal void OnVotingChanged(Instant now) => _lastVotingChangeAt = now;

    private void RaiseLastPromiseOutsideView(Instant time)
    {
        if (time > LastPromiseOutsideView) LastPromiseOutsideView = time;
    }
}
