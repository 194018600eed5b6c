namespace Membership.Failover.Fencing;

/// <summary>The action that the cluster needs from a node's fence devices.</summary>
internal enum FencingNeed : byte
{
    Nothing,

    /// <summary>The power status. Something is waiting for the node, but does not justify powering it off.</summary>
    Status,

    /// <summary>That the node is powered off.</summary>
    Off,

    /// <summary>That the node is powered on again.</summary>
    On,
}
