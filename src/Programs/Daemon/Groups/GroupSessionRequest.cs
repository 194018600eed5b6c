using System.Buffers;
using Google.Protobuf;
using Grpc.Core;
using Membership.Daemon.Streams.FastPath;
using Membership.Grpc.Messages;
using Proto = Membership.V1;

namespace Membership.Daemon.Groups;

/// <summary>A received group session request: either a parsed protobuf message, or a send whose payloads are still serialized.</summary>
/// <remarks>
/// If payloads were parsed into objects, a busy sender would cause most of the daemon's allocations, and every garbage collection pauses
/// the ring.
/// </remarks>
internal sealed class GroupSessionRequest
{
    /// <summary>The gRPC marshaller for session requests. Supports only deserialization.</summary>
    public static readonly Marshaller<GroupSessionRequest> Marshaller = Marshallers.Create<GroupSessionRequest>(
        static (_, _) => throw new NotSupportedException("session requests can only be deserialized"),
        static context => Parse(context.PayloadAsReadOnlySequence()));

    /// <summary>
    /// The parser for requests on the local fast-path socket. Sends and credits are handled directly on the ring thread, without a thread
    /// switch.
    /// </summary>
    public static readonly FastPathRequestFormat<GroupSessionRequest> FastPathParser =
        new(Parse, static request => request.SendBatch is not null || request.Message?.Credit is not null);

    private static readonly MessageParser Parser = KnownFields.ParserOf(new Proto.GroupRequest());

    private GroupSessionRequest(Proto.GroupRequest? message, SendBatch? send) => (Message, SendBatch) = (message, send);

    /// <summary>The parsed request. Null for a plain send, which is in <see cref="SendBatch"/> instead.</summary>
    public Proto.GroupRequest? Message { get; }

    /// <summary>The payloads of a send request, or null for other requests. The consumer must dispose the batch.</summary>
    public SendBatch? SendBatch { get; }

    /// <summary>Wraps a parsed protobuf request.</summary>
    public static GroupSessionRequest From(Proto.GroupRequest message) => new(message, null);

    /// <summary>Parses a serialized request with exactly the same result as the protobuf parser.</summary>
    /// <exception cref="InvalidDataException">The bytes are not a valid request.</exception>
    /// <exception cref="InvalidProtocolBufferException">The bytes are not a valid protobuf message.</exception>
    public static GroupSessionRequest Parse(in ReadOnlySequence<byte> bytes)
    {
        if (SendBatch.TryParse(bytes) is { } send) return new GroupSessionRequest(null, send);
        return From((Proto.GroupRequest)Parser.ParseFrom(bytes));
    }
}
