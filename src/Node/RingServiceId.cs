namespace Membership.Node;

/// <summary>The ids that route each ring message to its layer.</summary>
public static class RingServiceId
{
    /// <summary>Raw ring messages, used by tools and tests.</summary>
    public const byte Raw = 0;

    /// <summary>Quorum and four other protocols. <see cref="Membership.Quorum.QuorumServiceRanges"/> lists them.</summary>
    public const byte Quorum = 1;

    /// <summary>Process groups.</summary>
    public const byte Groups = 2;

    /// <summary>The problem reports that the members' hosts exchange.</summary>
    public const byte ProblemReports = 3;

    /// <summary>Requests that a member's daemon exit. See <see cref="Expulsion"/>.</summary>
    public const byte Expulsions = 4;

    /// <summary>Requests that the daemons of all members stop in order. The payload is ignored.</summary>
    public const byte ClusterStop = 5;

    /// <summary>Messages between the members' hosts that change no replicated state.</summary>
    /// <remarks>
    /// From protocol version 7 on, each holds one MemberMessage of problems.proto: a question for a resource's recent output, which a
    /// client has asked for, its answer, or an action of the web page for the other members' histories. They are never repeated.
    /// </remarks>
    public const byte HostMessages = 6;

    /// <summary>Reports that the sender's lock table may still lack clients after an outage. The payload is ignored.</summary>
    public const byte LockRecovery = 7;
}
