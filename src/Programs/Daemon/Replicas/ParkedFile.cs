using System.Buffers.Binary;
using System.Security.Cryptography;
using Google.Protobuf;
using Membership.Client.Replicas;

namespace Membership.Daemon.Replicas;

/// <summary>The description of a parked copy, which follows the copy in its file.</summary>
/// <remarks>The file ends with the encoded description, its SHA-256, and its length in 4 bytes.</remarks>
/// <param name="State">The name of the state's checkpoint.</param>
/// <param name="Size">The bytes of the copy, with which the file begins.</param>
/// <param name="Sha256">The hash of those bytes.</param>
internal sealed record ParkedFile(string State, ReplicaId Replica, long Size, ByteString Sha256, ParkedTime ParkedAt)
{
    private const int Layout = 1;
    private const int FooterBytes = SHA256.HashSizeInBytes + sizeof(int);
    private const int TrailerBytesMax = 1024;

    /// <exception cref="InvalidDataException">The file does not end with an intact description.</exception>
    public static ParkedFile Read(string path)
    {
        using var file = File.OpenRead(path);
        var end = new byte[Math.Min(file.Length, TrailerBytesMax)];
        file.Position = file.Length - end.Length;
        file.ReadExactly(end);
        if (end.Length < FooterBytes) throw new InvalidDataException("it is too short");
        var length = BinaryPrimitives.ReadInt32LittleEndian(end.AsSpan(^sizeof(int)));
        var described = end.AsSpan(..^FooterBytes)[^Math.Clamp(length, 0, end.Length - FooterBytes)..];
        if (!SHA256.HashData(described).AsSpan().SequenceEqual(end.AsSpan(^FooterBytes..^sizeof(int))))
            throw new InvalidDataException("its description is damaged");
        var source = new ReplicaDecoder(described);
        return source.Number() == Layout
            ? new ParkedFile(
                source.Text(), ReplicaId.Decode(ref source), source.Number(), ByteString.CopyFrom(source.Bytes()),
                new ParkedTime(source.Text(), new TimeSpan(source.Number()), new DateTimeOffset(source.Number(), TimeSpan.Zero)))
            : throw new InvalidDataException("it has an unknown layout");
    }

    public byte[] EncodeTrailer()
    {
        var described = new ReplicaEncoder().Number(Layout).Text(State).Number(Replica.Value).Number(Size).Bytes(Sha256.Span)
            .Text(ParkedAt.Boot).Number(ParkedAt.SinceBoot.Ticks).Number(ParkedAt.Wall.UtcTicks).Written.Span;
        byte[] trailer = [.. described, .. SHA256.HashData(described), .. new byte[sizeof(int)]];
        BinaryPrimitives.WriteInt32LittleEndian(trailer.AsSpan(^sizeof(int)), described.Length);
        return trailer;
    }
}
