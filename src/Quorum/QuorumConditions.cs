namespace Membership.Quorum;

/// <summary>The options and circumstances under which a quorum decision was made.</summary>
[Flags]
public enum QuorumConditions
{
    None = 0,

    /// <summary>Each of two nodes has quorum alone, so quorum does not exclude the peer.</summary>
    TwoNode = 1 << 0,

    LastManStanding = 1 << 1,

    /// <summary>The option <c>wait_for_all</c> is set, whether or not the members are waiting.</summary>
    WaitForAll = 1 << 2,

    TieBreaker = 1 << 3,

    AllowDownscale = 1 << 4,

    ExpectedVotesTracking = 1 << 5,

    Witness = 1 << 6,

    WitnessGranted = 1 << 7,

    /// <summary>An operator has changed the votes of a node.</summary>
    VotesChanged = 1 << 8,

    /// <summary>The expected votes were changed at run time.</summary>
    ExpectedVotesChanged = 1 << 9,

    /// <summary>The partition has exactly half of the votes, and wins the tie.</summary>
    TieBroken = 1 << 10,

    /// <summary>The votes of members without a quorum record do not count.</summary>
    NoRecord = 1 << 11,

    /// <summary>Only <c>wait_for_all</c> prevents quorum.</summary>
    WaitingForAll = 1 << 12,
}
