using System.Buffers;
using Grpc.Core;

namespace Membership.Daemon.Streams;

/// <summary>A gRPC response that is already serialized.</summary>
internal sealed class EncodedResponse
{
    /// <summary>The gRPC marshaller, which copies the serialized bytes into the call. Supports only serialization.</summary>
    public static readonly Marshaller<EncodedResponse> Marshaller = Marshallers.Create<EncodedResponse>(
        (response, context) =>
        {
            context.SetPayloadLength(response.Bytes.Length);
            context.GetBufferWriter().Write(response.Bytes.Span);
            context.Complete();
        },
        _ => throw new NotSupportedException("encoded responses can only be serialized"));

    /// <summary>The serialized response. The bytes must not change until the write has completed.</summary>
    public ReadOnlyMemory<byte> Bytes { get; set; }
}

/// <summary>
/// A gRPC service binder that forwards every method to another binder. A subclass overrides it to replace individual methods.
/// </summary>
internal abstract class ForwardingBinder(ServiceBinderBase inner) : ServiceBinderBase
{
    /// <summary>The binder to which methods are forwarded.</summary>
    protected ServiceBinderBase Inner { get; } = inner;

    public override void AddMethod<TRequest, TResponse>(
        Method<TRequest, TResponse> method, UnaryServerMethod<TRequest, TResponse>? handler) =>
        Inner.AddMethod(method, handler);

    public override void AddMethod<TRequest, TResponse>(
        Method<TRequest, TResponse> method, ClientStreamingServerMethod<TRequest, TResponse>? handler) =>
        Inner.AddMethod(method, handler);

    public override void AddMethod<TRequest, TResponse>(
        Method<TRequest, TResponse> method, DuplexStreamingServerMethod<TRequest, TResponse>? handler) =>
        Inner.AddMethod(method, handler);

    public override void AddMethod<TRequest, TResponse>(
        Method<TRequest, TResponse> method, ServerStreamingServerMethod<TRequest, TResponse>? handler) =>
        Inner.AddMethod(method, handler);

    /// <summary>Returns a copy of a method definition whose responses are pre-serialized bytes.</summary>
    protected static Method<TRequest, EncodedResponse> WithEncodedResponses<TRequest, TResponse>(Method<TRequest, TResponse> method) =>
        new(method.Type, method.ServiceName, method.Name, method.RequestMarshaller, EncodedResponse.Marshaller);
}
