using System.Buffers.Binary;
using System.Security.Cryptography;

namespace Membership.Client.Replicas;

/// <summary>The first byte of a command. The first four are <see cref="DictionaryCommand"/>s.</summary>
internal enum DictionaryAction : byte { Set = 1, Add, Update, Remove, Batch, Expire }

/// <summary>A change of one key: the action, the lengths of the fingerprint and the key, the fingerprint, the key and the value.</summary>
internal readonly ref struct DictionaryCommand(ReadOnlySpan<byte> bytes)
{
    /// <summary>The limit for a key and its value together.</summary>
    public const int EntryBytesMax = 63 * 1024;
    private const int HeaderBytes = 4;

    private readonly ReadOnlySpan<byte> _bytes = bytes;

    public DictionaryAction Action => (DictionaryAction)_bytes[0];

    /// <summary>The fingerprint of the value that an update replaces.</summary>
    public ReadOnlySpan<byte> Expected => _bytes[HeaderBytes..KeyOffset];

    public ReadOnlySpan<byte> Key => _bytes[KeyOffset..ValueOffset];

    public ReadOnlySpan<byte> Value => _bytes[ValueOffset..];

    private int KeyOffset => HeaderBytes + _bytes[1];

    private int ValueOffset => KeyOffset + BinaryPrimitives.ReadUInt16LittleEndian(_bytes[2..]);

    /// <summary>Returns the size of a key and its value.</summary>
    /// <exception cref="ReplicatedWriteException">The entry is too large.</exception>
    public static int MeasureEntry(string key, ReadOnlySpan<byte> value)
    {
        long size = (long)ValueCodec.StrictUtf8.GetByteCount(key) + value.Length;
        return size <= EntryBytesMax ? (int)size : throw ReplicatedWriteException.NotApplied(
            MembershipReason.LimitReached, $"The key and its value have {size} bytes together; the limit is {EntryBytesMax}.");
    }

    /// <exception cref="ReplicatedWriteException">The entry is too large.</exception>
    public static byte[] Encode(DictionaryAction action, string key, ReadOnlySpan<byte> value, ReadOnlySpan<byte> expected)
    {
        int keyBytes = MeasureEntry(key, value) - value.Length;
        byte[] command = new byte[HeaderBytes + expected.Length + keyBytes + value.Length];
        (command[0], command[1]) = ((byte)action, (byte)expected.Length);
        BinaryPrimitives.WriteUInt16LittleEndian(command.AsSpan(2), (ushort)keyBytes);
        expected.CopyTo(command.AsSpan(HeaderBytes));
        ValueCodec.StrictUtf8.GetBytes(key, command.AsSpan(HeaderBytes + expected.Length));
        value.CopyTo(command.AsSpan(command.Length - value.Length));
        return command;
    }

    /// <summary>Stands for a value in a comparison, so that an update of the largest value fits into a command.</summary>
    public static byte[] GetFingerprint(byte[] value) => value.Length < SHA256.HashSizeInBytes ? value : SHA256.HashData(value);
}
