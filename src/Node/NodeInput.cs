using Membership.Links;

namespace Membership.Node;

/// <summary>
/// The kinds of ordered deliveries that occurred while one input was processed. The ring's own protocol packets do not count.
/// </summary>
[Flags]
public enum DeliveryKinds
{
    /// <summary>Nothing was delivered.</summary>
    Nothing = 0,

    /// <summary>Quorum reports or quorum changes were delivered.</summary>
    Quorum = 1,

    /// <summary>Process group messages or membership changes were delivered.</summary>
    Groups = 2,

    /// <summary>Resource operations were delivered.</summary>
    Resources = 4,

    /// <summary>Lock operations were delivered.</summary>
    Locks = 8,

    /// <summary>A view was delivered.</summary>
    View = 16,
}

/// <summary>Describes one input of a node, for hosts that measure processing time.</summary>
/// <param name="At">The time that was passed with the input.</param>
/// <param name="MethodName">The name of the <see cref="MembershipNode"/> method that was called.</param>
/// <param name="Delivered">The kinds of deliveries that the input caused.</param>
public readonly record struct NodeInput(Instant At, string MethodName, DeliveryKinds Delivered);
