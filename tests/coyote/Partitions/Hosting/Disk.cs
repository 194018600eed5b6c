namespace Membership.Partitions.Hosting;

/// <summary>The state directory of a node, with its records in the product's encoding.</summary>
internal sealed class Disk
{
    public ulong RingSequence { get; set; }

    public byte[]? Quorum { get; set; }

    public byte[]? Tables { get; set; }

    public byte[]? Checkpoints { get; set; }
}
