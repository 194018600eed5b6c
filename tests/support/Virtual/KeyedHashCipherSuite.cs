using System.Buffers.Binary;
using System.Runtime.InteropServices;
using Membership.Links;

namespace Membership.Virtual;

/// <summary>
/// A cheap replacement for AES-GCM. The content stays unencrypted, and the tag is a 128-bit keyed hash of the nonce, header and content.
/// </summary>
/// <remarks>
/// The suite provides neither secrecy nor collision resistance. It detects corrupted datagrams and datagrams sealed with another key, at a
/// tenth of the cost.
/// </remarks>
public sealed class KeyedHashCipherSuite : ICipherSuite
{
    public ICipher Create(ReadOnlySpan<byte> key) => new Cipher(key);

    private sealed class Cipher(ReadOnlySpan<byte> key) : ICipher
    {
        private readonly ulong _left = ComputeHash(0x243F6A8885A308D3, key);
        private readonly ulong _right = ComputeHash(0x13198A2E03707344, key);

        public void Seal(ReadOnlySpan<byte> nonce, ReadOnlySpan<byte> associatedData, ReadOnlySpan<byte> plaintext, Span<byte> sealedBytes)
        {
            plaintext.CopyTo(sealedBytes);
            var (left, right) = ComputeTag(nonce, associatedData, sealedBytes[..plaintext.Length]);
            BinaryPrimitives.WriteUInt64LittleEndian(sealedBytes[plaintext.Length..], left);
            BinaryPrimitives.WriteUInt64LittleEndian(sealedBytes[(plaintext.Length + 8)..], right);
        }

        public bool TryOpen(
            ReadOnlySpan<byte> nonce, ReadOnlySpan<byte> associatedData, ReadOnlySpan<byte> sealedBytes, Span<byte> plaintext)
        {
            if (sealedBytes.Length < ICipher.TagBytes) return false;
            var text = sealedBytes[..^ICipher.TagBytes];
            var (left, right) = ComputeTag(nonce, associatedData, text);
            if (BinaryPrimitives.ReadUInt64LittleEndian(sealedBytes[text.Length..]) != left) return false;
            if (BinaryPrimitives.ReadUInt64LittleEndian(sealedBytes[(text.Length + 8)..]) != right) return false;
            text.CopyTo(plaintext);
            return true;
        }

        public void Dispose()
        {
        }

        private (ulong Left, ulong Right) ComputeTag(ReadOnlySpan<byte> nonce, ReadOnlySpan<byte> associatedData, ReadOnlySpan<byte> text)
        {
            var hash = ComputeHash(ComputeHash(ComputeHash(_left, nonce), associatedData), text);
            return (hash, (hash ^ _right) * 0x9FB21C651E98DF25);
        }
    }

    /// <summary>Computes a 64-bit hash of the bytes and their length. The simulator also uses it to compare payloads.</summary>
    internal static ulong ComputeHash(ulong hash, ReadOnlySpan<byte> bytes)
    {
        hash ^= (ulong)bytes.Length * 0x9E3779B97F4A7C15;
        var words = MemoryMarshal.Cast<byte, ulong>(bytes);
        var tail = bytes[(words.Length * 8)..];
        if (words.Length >= 8)
        {
            // Use four independent accumulators for speed: within one accumulator, each multiplication must wait for the previous one.
            var (second, third, fourth) = (hash + 1, hash + 2, hash + 3);
            for (; words.Length >= 4; words = words[4..])
            {
                hash = Round(hash, words[0]);
                second = Round(second, words[1]);
                third = Round(third, words[2]);
                fourth = Round(fourth, words[3]);
            }
            hash = Round(Round(Round(hash, second), third), fourth);
        }
        foreach (var word in words) hash = Round(hash, word);
        if (tail.Length == 0) return hash;
        var last = 0UL;
        for (var i = 0; i < tail.Length; i++) last |= (ulong)tail[i] << (8 * i);
        return Round(hash, last);
    }

    private static ulong Round(ulong hash, ulong word)
    {
        var high = Math.BigMul(hash ^ word, 0xA0761D6478BD642F, out var low);
        return (high ^ low) + 0xE7037ED1A0B428DB;
    }
}
