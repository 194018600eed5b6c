namespace Membership.Links;

/// <summary>
/// Identifies one of up to eight redundant links between each pair of nodes. Links are named A to H in configuration order.
/// </summary>
public readonly record struct LinkId(byte Index)
{
    /// <summary>The maximum number of links per node.</summary>
    public const int LinksPerNodeMax = 8;

    /// <summary>The link's letter, A to H.</summary>
    public char Name => (char)('A' + Index);

    /// <summary>Returns the link's letter.</summary>
    public override string ToString() => Name.ToString();
}
