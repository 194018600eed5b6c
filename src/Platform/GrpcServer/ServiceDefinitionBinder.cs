using Grpc.Core;
using Membership.Grpc.Messages;

namespace Membership.Grpc.Server;

/// <summary>Collects the methods that a generated gRPC service binds into a service definition.</summary>
/// <remarks>
/// Methods with a single request are registered with the message type <see cref="object"/>. A native program builds the gRPC package's
/// generic types at startup for each pair of message types, which would take more time than all the rest of the startup.
/// </remarks>
internal sealed class ServiceDefinitionBinder(ServerServiceDefinition.Builder definition) : ServiceBinderBase
{
    // The handler is never null here: generated code passes null only when it describes a service without an instance.
    public override void AddMethod<TRequest, TResponse>(
        Method<TRequest, TResponse> method, UnaryServerMethod<TRequest, TResponse>? handler) =>
        definition.AddMethod(
            EraseTypes(KnownFields.OfRequests(method)),
            new UnaryServerMethod<object, object>(async (request, call) => await handler!((TRequest)request, call).ConfigureAwait(false)));

    public override void AddMethod<TRequest, TResponse>(
        Method<TRequest, TResponse> method, ClientStreamingServerMethod<TRequest, TResponse>? handler) =>
        definition.AddMethod(KnownFields.OfRequests(method), handler!);

    public override void AddMethod<TRequest, TResponse>(
        Method<TRequest, TResponse> method, ServerStreamingServerMethod<TRequest, TResponse>? handler) =>
        definition.AddMethod(
            EraseTypes(KnownFields.OfRequests(method)),
            new ServerStreamingServerMethod<object, object>((request, replies, call) => handler!((TRequest)request, replies, call)));

    public override void AddMethod<TRequest, TResponse>(
        Method<TRequest, TResponse> method, DuplexStreamingServerMethod<TRequest, TResponse>? handler) =>
        definition.AddMethod(KnownFields.OfRequests(method), handler!);

    private static Method<object, object> EraseTypes<TRequest, TResponse>(Method<TRequest, TResponse> method)
        where TRequest : class
        where TResponse : class =>
        new(method.Type, method.ServiceName, method.Name, EraseType(method.RequestMarshaller), EraseType(method.ResponseMarshaller));

    private static Marshaller<object> EraseType<T>(Marshaller<T> marshaller)
        where T : class =>
        new((message, context) => marshaller.ContextualSerializer((T)message, context), marshaller.ContextualDeserializer);
}
