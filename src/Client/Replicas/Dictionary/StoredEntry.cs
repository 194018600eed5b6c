using System.Buffers.Binary;
using System.Security.Cryptography;

namespace Membership.Client.Replicas;

/// <summary>A serialized value of a replicated dictionary.</summary>
/// <param name="Stamp">Identifies the write. 0 if it preceded the first <see cref="BatchCommand"/> of the state.</param>
internal readonly record struct StoredEntry(byte[] Value, long Stamp, Expiry? Expiry)
{
    /// <summary>Includes the value, because a stamp may be 0, and a generation that lacks the latest writes repeats their stamps.</summary>
    public EntryVersion ComputeVersion()
    {
        Span<byte> hash = stackalloc byte[SHA256.HashSizeInBytes];
        SHA256.HashData(Value, hash);
        long version = BinaryPrimitives.ReadInt64LittleEndian(hash) ^ Stamp;
        return new EntryVersion(version == EntryVersion.None.Value ? 1 : version);
    }
}
