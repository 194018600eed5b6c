using Google.Protobuf;
using Grpc.Core;
using Membership.V1;

namespace Membership.Client;

/// <summary>
/// The gRPC call for a group session. Responses stay raw bytes, because parsing them into objects would triple the time per message.
/// </summary>
internal static class GroupSessionCall
{
    private static readonly Method<GroupRequest, byte[]> Method = new(
        MethodType.DuplexStreaming,
        GroupService.Descriptor.FullName,
        nameof(GroupService.GroupServiceClient.Session),
        Marshallers.Create(
            static (GroupRequest request, SerializationContext context) =>
            {
                context.SetPayloadLength(request.CalculateSize());
                request.WriteTo(context.GetBufferWriter());
                context.Complete();
            },
            static context => GroupRequest.Parser.ParseFrom(context.PayloadAsReadOnlySequence())),
        Marshallers.Create(static (byte[] response) => response, static response => response));

    public static AsyncDuplexStreamingCall<GroupRequest, byte[]> Begin(CallInvoker calls) =>
        calls.AsyncDuplexStreamingCall(Method, null, default);
}
