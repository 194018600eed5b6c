using Membership.V1;

namespace Membership.Client;

/// <summary>A small named value on the daemons' disks, as it was read or written.</summary>
/// <param name="Name">The name, 1 to 255 bytes of UTF-8.</param>
/// <param name="Value">The value, at most <see cref="ValueBytesMax"/> bytes.</param>
/// <param name="Version">Rises with every write, also across a deletion. Never 0.</param>
/// <param name="Token">The fencing token of the last write.</param>
public sealed record Checkpoint(string Name, ReadOnlyMemory<byte> Value, ulong Version, ulong Token)
{
    /// <summary>The maximum size of a value in bytes.</summary>
    public const int ValueBytesMax = 2048;

    /// <summary>Whether later writes may be lost, because an operator has run <c>mbr checkpoint accept-loss</c> since this one.</summary>
    public bool MayBeStale { get; init; }

    internal static Checkpoint FromProto(CheckpointRecord record) =>
        new(record.Name, record.Value.Memory, record.Version, record.Token) { MayBeStale = record.MayBeStale };
}
