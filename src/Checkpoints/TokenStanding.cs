namespace Membership.Checkpoints;

/// <summary>What the node that sent a change knew about its token (C10). The values are part of the wire format.</summary>
public enum TokenStanding : byte
{
    /// <summary>The change is subject to the rules of protocol version 7, which keep no token of a deleted checkpoint.</summary>
    Unchecked,

    /// <summary>The token is not known to have a holder.</summary>
    Unheld,

    /// <summary>The token belongs to the present holder of another lock, or of a resource.</summary>
    HoldsOther,

    /// <summary>The token belongs to a present holder of the lock that has the checkpoint's name.</summary>
    HoldsName,
}
