namespace Membership.Links;

/// <summary>Limits how often a node of a large cluster repeats a message that all nodes send to each other (deviation D21).</summary>
/// <remarks>
/// The spacing grows with the cluster, so that the rate at which a node receives such messages does not. It is zero for up to eight nodes.
/// </remarks>
/// <param name="Spacing">The time allowed for one round in which every node sends a datagram to every other node.</param>
public readonly record struct BroadcastPacing(TimeSpan Spacing)
{
    private const int UnpacedNodesMax = 8;

    /// <summary>The approximate number of datagrams of one kind that a node receives per link_down at the full rate.</summary>
    private const int DatagramsPerLinkDown = 300;

    /// <summary>True if the cluster is large enough to be paced.</summary>
    public bool IsActive => Spacing > TimeSpan.Zero;

    /// <summary>How much longer than link_down the work of a view may stall an overloaded node.</summary>
    public TimeSpan ToleratedStall => Spacing * 16;

    public static BroadcastPacing For(NodeTable nodes, TimeSpan linkDown) => For(nodes.Count, linkDown);

    public static BroadcastPacing For(int nodes, TimeSpan linkDown) =>
        new(TimeSpan.FromTicks(linkDown.Ticks * Math.Max(0, nodes - UnpacedNodesMax) / DatagramsPerLinkDown));

    /// <summary>Returns the interval, or the time for the given number of rounds if that is longer.</summary>
    public TimeSpan Stretch(TimeSpan interval, int rounds) => TimeSpan.FromTicks(Math.Max(interval.Ticks, Spacing.Ticks * rounds));
}
