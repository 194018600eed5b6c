namespace Membership.Import.Pacemaker.Resources;

/// <summary>The values of <see cref="PlacementDifference.Cause"/>. They appear in the JSON output and in the manual.</summary>
internal static class PlacementCauses
{
    /// <summary>No constraint ranks the nodes, and the two products balance the load differently.</summary>
    public const string Tie = "tie";

    /// <summary>A constraint is not imported.</summary>
    public const string Constraint = "constraint";

    /// <summary>A rule depends on a node attribute that an agent sets at run time.</summary>
    public const string Attribute = "attribute";

    /// <summary>Stickiness outweighs some preferences but not others.</summary>
    public const string Stickiness = "stickiness";

    /// <summary>The resource shares its node with more resources than before, or avoids one that is placed without regard to it.</summary>
    public const string Colocation = "colocation";

    /// <summary>The resource keeps running when one that it starts after stops.</summary>
    public const string Order = "order";

    /// <summary>Capacity can run short, and is then shared out differently.</summary>
    public const string Capacity = "capacity";

    /// <summary>A clone has fewer copies than nodes, and a copy does not move.</summary>
    public const string Copies = "copies";

    /// <summary>A resource that influenced the placement is not imported.</summary>
    public const string Omitted = "omitted";
}
