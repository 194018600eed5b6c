using System.Buffers.Binary;
using System.Security.Cryptography;
using System.Text;

namespace Membership.Client;

/// <summary>One part of sharded work.</summary>
/// <param name="Index">The shard's number, from 0 to <paramref name="Count"/> - 1.</param>
/// <param name="Count">The number of shards.</param>
/// <param name="Lock">The shard's lock, <c>@shard/NAME/INDEX-of-COUNT</c>, with its fencing token, loss signal and checkpoint.</param>
public sealed record Shard(int Index, int Count, HeldLock Lock)
{
    /// <summary>The maximum number of shards of one name.</summary>
    public const int CountMax = 512;

    /// <summary>Returns the shard of a key: the first four bytes of its SHA-256 as a big-endian number, modulo the count.</summary>
    public static int GetIndex(string key, int count)
    {
        ArgumentNullException.ThrowIfNull(key);
        ArgumentOutOfRangeException.ThrowIfLessThan(count, 1);
        return (int)(BinaryPrimitives.ReadUInt32BigEndian(SHA256.HashData(Encoding.UTF8.GetBytes(key))) % count);
    }

    /// <summary>Returns whether <see cref="GetIndex"/> maps a key to this shard.</summary>
    public bool Contains(string key) => GetIndex(key, Count) == Index;
}
