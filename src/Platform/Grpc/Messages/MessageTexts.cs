using System.Buffers;
using System.Text;
using Google.Protobuf;
using Google.Protobuf.Reflection;

namespace Membership.Grpc.Messages;

/// <summary>Rewrites every string of a protobuf message, at any depth. Works on the wire format, so that it needs no reflection.</summary>
public static class MessageTexts
{
    private const ulong LengthDelimitedWireType = 2;

    /// <summary>Returns a copy of the message in which a function has replaced each string. The message itself is not changed.</summary>
    public static T Rewrite<T>(T message, Func<string, string> rewrite)
        where T : IMessage
    {
        ArgumentNullException.ThrowIfNull(message);
        ArgumentNullException.ThrowIfNull(rewrite);
        return (T)message.Descriptor.Parser.ParseFrom(Rewrite(message.ToByteArray(), message.Descriptor, rewrite));
    }

    private static ReadOnlySpan<byte> Rewrite(ReadOnlySpan<byte> message, MessageDescriptor type, Func<string, string> rewrite)
    {
        var (output, start) = (new ArrayBufferWriter<byte>(message.Length + 1), 0);
        for (var reader = new WireReader(message); reader.Next(); start = message.Length - reader.Left)
        {
            var field = reader.IsBytes ? type.FindFieldByNumber(reader.Field) : null;
            if (field?.FieldType == FieldType.String)
                WriteField(output, reader.Field, Encoding.UTF8.GetBytes(rewrite(Encoding.UTF8.GetString(reader.Bytes))));
            else if (field?.FieldType == FieldType.Message)
                WriteField(output, reader.Field, Rewrite(reader.Bytes, field.MessageType, rewrite));
            else output.Write(message[start..^reader.Left]);
        }

        return output.WrittenSpan;
    }

    private static void WriteField(ArrayBufferWriter<byte> output, int number, ReadOnlySpan<byte> value)
    {
        output.Advance(Varint.Write(output.GetSpan(Varint.BytesMax), ((ulong)number << 3) | LengthDelimitedWireType));
        output.Advance(Varint.Write(output.GetSpan(Varint.BytesMax), (ulong)value.Length));
        output.Write(value);
    }
}
