using Google.Protobuf;
using Membership.Grpc.Messages;
using Xunit;

namespace Membership.Grpc.Tests;

/// <summary>
/// Checks that varints are written and read as Google's protobuf library does it, however much buffer space follows them.
/// </summary>
public sealed class VarintTests
{
    /// <summary>Test values around every power of two, which cover each encoded length and each bit.</summary>
    private static IEnumerable<ulong> Numbers =>
        Enumerable.Range(0, 64)
            .Select(static bit => 1UL << bit)
            .SelectMany(static power => new[] { power - 1, power, power + 1, power | (power >> 3), 0UL - power });

    [Fact]
    public void Numbers_are_written_and_read_as_protobuf_does()
    {
        foreach (var number in Numbers)
        {
            var expected = EncodeWithProtobuf(number);
            foreach (var bufferLength in new[] { expected.Length, expected.Length + 3, 20 })
            {
                var bytes = Enumerable.Repeat((byte)0xff, bufferLength).ToArray();
                Assert.Equal((expected.Length, expected.Length), (Varint.Length(number), Varint.Write(bytes, number)));
                Assert.Equal(expected, bytes[..expected.Length]);
                Assert.Equal((number, expected.Length), (Varint.Read(bytes, out var length), length));
            }
        }
    }

    [Theory]
    [InlineData("")]
    [InlineData("80")]
    [InlineData("80808080808080")]
    [InlineData("8080808080808080808080")]
    public void Unterminated_varint_is_read_with_length_zero(string bytes)
    {
        Varint.Read(Convert.FromHexString(bytes), out var length);

        Assert.Equal(0, length);
    }

    [Fact]
    public void Varint_with_redundant_continuation_bytes_is_accepted()
    {
        Assert.Equal(5UL, Varint.Read([0x85, 0x80, 0x80, 0x00, 0xff, 0xff, 0xff, 0xff], out var length));
        Assert.Equal(4, length);
    }

    private static byte[] EncodeWithProtobuf(ulong number)
    {
        using var stream = new MemoryStream();
        using (var output = new CodedOutputStream(stream, leaveOpen: true)) output.WriteUInt64(number);
        return stream.ToArray();
    }
}
