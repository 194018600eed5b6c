using System.Buffers.Binary;
using System.Diagnostics.CodeAnalysis;
using System.Security.Cryptography;
using System.Text;

namespace Membership.Daemon.State;

/// <summary>
/// The format of a state file: an 8-byte magic string, a 64-bit little-endian generation, the content, and the SHA-256 of all preceding
/// bytes.
/// </summary>
/// <param name="magic">The eight ASCII characters that identify the file type.</param>
/// <param name="write">Serializes the content.</param>
/// <param name="read">Parses the content; returns null if it is malformed.</param>
internal sealed class StateFileFormat<T>(string magic, Func<T, byte[]> write, Func<ReadOnlySpan<byte>, T?> read)
    where T : class
{
    /// <summary>The maximum file size in bytes.</summary>
    public int BytesMax { get; init; } = 128 * 1024;

    private const int HeaderBytes = 16;

    private readonly byte[] _magic = Encoding.ASCII.GetBytes(magic);

    /// <summary>Encodes a complete file, including its header and checksum.</summary>
    public byte[] Encode(ulong generation, T content)
    {
        var body = write(content);
        var bytes = new byte[HeaderBytes + body.Length + SHA256.HashSizeInBytes];
        _magic.CopyTo(bytes, 0);
        BinaryPrimitives.WriteUInt64LittleEndian(bytes.AsSpan(8), generation);
        body.CopyTo(bytes, HeaderBytes);
        SHA256.HashData(bytes.AsSpan(0, HeaderBytes + body.Length), bytes.AsSpan(HeaderBytes + body.Length));
        return bytes;
    }

    /// <summary>Decodes a file. Returns false if its size, magic string, checksum or content is invalid.</summary>
    public bool TryDecode(ReadOnlySpan<byte> bytes, out ulong generation, [NotNullWhen(true)] out T? content)
    {
        (generation, content) = (0, null);
        if (bytes.Length < HeaderBytes + SHA256.HashSizeInBytes || bytes.Length > BytesMax || !bytes.StartsWith(_magic)) return false;
        Span<byte> checksum = stackalloc byte[SHA256.HashSizeInBytes];
        SHA256.HashData(bytes[..^SHA256.HashSizeInBytes], checksum);
        if (!checksum.SequenceEqual(bytes[^SHA256.HashSizeInBytes..])) return false;
        generation = BinaryPrimitives.ReadUInt64LittleEndian(bytes[8..]);
        content = read(bytes[HeaderBytes..^SHA256.HashSizeInBytes]);
        return content is not null;
    }
}
