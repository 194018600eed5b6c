using Grpc.Core;
using Membership.Daemon.Streams;
using Proto = Membership.V1;

namespace Membership.Daemon.Views;

/// <summary>
/// Binds <see cref="MembershipApi"/> like the generated gRPC code, except that the message streams use pre-serialized responses.
/// </summary>
internal static class MembershipApiBinding
{
    /// <summary>Registers the service methods. gRPC finds this method by name through <see cref="BindServiceMethodAttribute"/>.</summary>
    public static void BindService(ServiceBinderBase binder, MembershipApi? service) =>
        Proto.MembershipService.BindService(new EncodedStreamBinder(binder, service), service);

    private sealed class EncodedStreamBinder(ServiceBinderBase inner, MembershipApi? service) : ForwardingBinder(inner)
    {
        public override void AddMethod<TRequest, TResponse>(
            Method<TRequest, TResponse> method, ServerStreamingServerMethod<TRequest, TResponse>? handler)
        {
            if (method is Method<Proto.SubscribeRequest, Proto.SubscribeResponse> subscribe)
                Inner.AddMethod(
                    WithEncodedResponses(subscribe),
                    service is null ? null : new ServerStreamingServerMethod<Proto.SubscribeRequest, EncodedResponse>(service.Subscribe));
            else base.AddMethod(method, handler);
        }

        public override void AddMethod<TRequest, TResponse>(
            Method<TRequest, TResponse> method, DuplexStreamingServerMethod<TRequest, TResponse>? handler)
        {
            if (method is Method<Proto.MulticastRequest, Proto.MulticastResponse> multicast)
                Inner.AddMethod(
                    WithEncodedResponses(multicast),
                    service is null ? null : new DuplexStreamingServerMethod<Proto.MulticastRequest, EncodedResponse>(service.Multicast));
            else base.AddMethod(method, handler);
        }
    }
}
