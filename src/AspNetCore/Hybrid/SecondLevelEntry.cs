using System.Buffers;
using System.Buffers.Binary;
using Membership.AspNetCore.Messaging;
using Microsoft.Extensions.Caching.Hybrid;

namespace Membership.AspNetCore.Hybrid;

/// <summary>The header of a value in the second level. It uses the encoding of messages between instances.</summary>
/// <param name="Tokens">The result of <see cref="RemovalTokens.CaptureAsync"/>.</param>
/// <param name="ExpiryTicks">By the wall clock of the writer. It limits the life of local copies.</param>
internal sealed record SecondLevelEntry(string Key, string[] Tags, string[] Tokens, long ExpiryTicks)
{
    private const byte Layout = 1;

    private static ReadOnlySpan<byte> Signature => "MbrCache"u8;

    /// <summary>Returns null for the entries of other programs, such as those of Microsoft's cache.</summary>
    public static SecondLevelEntry? Decode(byte[]? stored, out ReadOnlySequence<byte> value)
    {
        value = default;
        if (stored.AsSpan() is not [_, _, _, _, _, _, _, _, Layout, ..] bytes || !bytes.StartsWith(Signature)) return null;
        var reader = new InstanceMessageReader(stored);
        var (key, tags, tokens, expiry) = (reader.ReadString(), reader.ReadStrings(), reader.ReadStrings(), reader.ReadBytes());
        value = new ReadOnlySequence<byte>(reader.ReadBytes());
        return new SecondLevelEntry(key, tags, tokens, BinaryPrimitives.ReadInt64LittleEndian(expiry.Span));
    }

    /// <exception cref="InvalidOperationException">The serialized value is larger than the limit.</exception>
    public byte[] Encode<T>(T value, IHybridCacheSerializer<T> serializer, long valueBytesMax)
    {
        using var writer = InstanceMessageWriter.Begin(Layout);
        Signature.CopyTo(writer.Written.Span);
        writer.WriteString(Key);
        writer.WriteStrings(Tags);
        writer.WriteStrings(Tokens);
        int start = writer.BeginBytes();
        BinaryPrimitives.WriteInt64LittleEndian(writer.GetSpan(sizeof(long)), ExpiryTicks);
        writer.Advance(sizeof(long));
        writer.EndBytes(start);
        start = writer.BeginBytes();
        serializer.Serialize(value, writer);
        writer.EndBytes(start);
        return writer.Written.Length - start is var size && size <= valueBytesMax
            ? writer.Written.ToArray()
            : throw new InvalidOperationException($"The value has {size} bytes, and MaximumPayloadBytes is {valueBytesMax}.");
    }
}
