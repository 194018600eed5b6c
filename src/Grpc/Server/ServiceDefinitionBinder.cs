using Grpc.Core;
using Membership.Grpc.Messages;

namespace Membership.Grpc.Server;

/// <summary>Collects the methods that a generated gRPC service binds into a service definition.</summary>
internal sealed class ServiceDefinitionBinder(ServerServiceDefinition.Builder definition) : ServiceBinderBase
{
    // The handler is never null here: generated code passes null only when it describes a service without an instance.
    public override void AddMethod<TRequest, TResponse>(
        Method<TRequest, TResponse> method, UnaryServerMethod<TRequest, TResponse>? handler) =>
        definition.AddMethod(KnownFields.OfRequests(method), handler!);

    public override void AddMethod<TRequest, TResponse>(
        Method<TRequest, TResponse> method, ClientStreamingServerMethod<TRequest, TResponse>? handler) =>
        definition.AddMethod(KnownFields.OfRequests(method), handler!);

    public override void AddMethod<TRequest, TResponse>(
        Method<TRequest, TResponse> method, ServerStreamingServerMethod<TRequest, TResponse>? handler) =>
        definition.AddMethod(KnownFields.OfRequests(method), handler!);

    public override void AddMethod<TRequest, TResponse>(
        Method<TRequest, TResponse> method, DuplexStreamingServerMethod<TRequest, TResponse>? handler) =>
        definition.AddMethod(KnownFields.OfRequests(method), handler!);
}
