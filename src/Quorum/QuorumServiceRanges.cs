namespace Membership.Quorum;

/// <summary>
/// The five protocols that share service 1 of the ring, by the first byte of their messages. Each range ends below the next constant.
/// </summary>
/// <remarks>
/// They share a service because a daemon drops an unknown message of this one, but passes the messages of an unknown service to clients.
/// </remarks>
public static class QuorumServiceRanges
{
    /// <summary>1 to 13: the reports and changes of quorum.</summary>
    public const byte Quorum = 1;

    /// <summary>14: checkpoints. The kind follows the ring id.</summary>
    public const byte Checkpoints = 14;

    /// <summary>15: the distribution of configurations and keys. The kind follows the ring id and a digest.</summary>
    public const byte Distribution = 15;

    /// <summary>16 to 31: the replication of the resource table.</summary>
    public const byte Resources = 16;

    /// <summary>32 to 47: the replication of the lock table. It is separate, so that a member without it blocks only locks.</summary>
    public const byte Locks = Resources + TableRangeLength;

    /// <summary>The number of first bytes that each replicated table owns.</summary>
    public const byte TableRangeLength = 16;
}
