using Membership.Quorum;

namespace Membership.Virtual;

/// <summary>An event that voids a guarantee. docs/reference/guarantees.md has a sentence for each, under its name.</summary>
public enum Exemption
{
    /// <summary>A node in two-node mode is quorate alone: I29, I30, I45, I49, I57, and the order of opposite commands.</summary>
    TwoNodePartition,

    /// <summary>The votes or the tie-breaker have changed, which an excluded node may not have noticed: I29, I30, I57.</summary>
    VotesChanged,

    /// <summary>A quorum relies on the witness, which may vote for others while it is paused: I29, I30.</summary>
    WitnessDecided,

    /// <summary>A node or the witness has lost its state directory: I43, I45 and I88, and leases if the votes have changed.</summary>
    StateLost,

    /// <summary>An operator has forced a quorum, or the only record of the voters is lost: all that rests on quorum.</summary>
    QuorumForced,
}

/// <summary>Suspends each check from the event that voids its promise. Until then, it is active in every quorum mode.</summary>
public sealed class Exemptions(SimulatedCluster world)
{
    private readonly HashSet<Exemption> _begun = [];
    private QuorumState? _firstQuorum;
    private bool _watchesQuorum;

    internal bool VoidsCommandDurability => Has(Exemption.StateLost) || Has(Exemption.QuorumForced);

    /// <summary>Two partitions may hold leases at once, so nothing that rests on a lease is exclusive.</summary>
    internal bool VoidsLeases => Has(Exemption.QuorumForced) || (Has(Exemption.StateLost) && Has(Exemption.VotesChanged));

    internal bool VoidsTokenOrder => Has(Exemption.TwoNodePartition) || Has(Exemption.StateLost) || Has(Exemption.QuorumForced);

    /// <summary>Enables all checks, and from now on recognizes the events that void them.</summary>
    public void EnableAllChecks()
    {
        _watchesQuorum = world.ChecksStartsBeforeFencing = true;
        world.EnableOperatorCommandCheck();
    }

    public bool Has(Exemption exemption) => _begun.Contains(exemption);

    public void Begin(Exemption exemption)
    {
        if (!_begun.Add(exemption)) return;
        world.TraceSink?.Invoke($"---- exemption {exemption} begins");
        if (exemption is Exemption.TwoNodePartition or Exemption.VotesChanged or Exemption.QuorumForced)
            world.History.RequiresSingleQuoratePartition = world.ChecksStartsBeforeFencing = false;
        if (exemption == Exemption.WitnessDecided) world.History.RequiresSingleQuoratePartition = false;
        if (VoidsLeases) world.History.ChecksExclusiveIntervals = false;
    }

    internal void OnStateLost()
    {
        if (_watchesQuorum) Begin(Exemption.StateLost);
    }

    /// <summary>Must be called before the history checks the state.</summary>
    internal void OnQuorumState(QuorumState state)
    {
        if (!_watchesQuorum || !state.IsQuorate) return;
        var first = _firstQuorum ??= state;
        if (state.IsTwoNode && state.Members.Any(static member => !member.IsPresent)) Begin(Exemption.TwoNodePartition);
        if (state.WitnessGranted && state.Votes - state.WitnessVotes < state.Needed) Begin(Exemption.WitnessDecided);
        if ((state.Needed, state.Expected, state.TieBreakerNode) != (first.Needed, first.Expected, first.TieBreakerNode)
            || !state.Members.Select(GetVoter).SequenceEqual(first.Members.Select(GetVoter)))
            Begin(Exemption.VotesChanged);

        static Voter GetVoter(QuorumMember member) => new(member.Node, member.Votes);
    }
}
