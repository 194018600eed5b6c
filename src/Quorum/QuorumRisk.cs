namespace Membership.Quorum;

/// <summary>Why <see cref="QuorumValidator"/> warns of valid options.</summary>
public enum QuorumRisk
{
    /// <summary>An option changes nothing.</summary>
    NoEffect,

    /// <summary>The cluster tolerates fewer failures than its operator probably expects.</summary>
    NoSpareVote,

    /// <summary>Two partitions can be quorate at once.</summary>
    TwoQuorums,
}
