namespace Membership.Failover;

/// <summary>What a daemon passes on to the next one on its host. The values are stored, so they are never renumbered.</summary>
[Flags]
public enum Inheritance : byte
{
    None = 0,

    /// <summary>The daemon has been quorate and has not begun to leave, so the next one need not wait for all nodes.</summary>
    Quorum = 1,

    /// <summary>In its last primary view, the daemon knew that no absent node had a newer in-sync record.</summary>
    CurrentRecords = 2,
}
